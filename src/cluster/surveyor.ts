/**
 * Collects the planner's input. Every node runs the timers, so that a new leader of partition 0
 * does not have to restart the waits.
 */
import { limits } from "../base/limits.ts";
import type { ClusterOptions } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import type { Health } from "./health/health.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { OwnReports } from "./own-reports.ts";
import type { NodeHealth, PartitionHealth, Survey } from "./roster/planner.ts";
import { caughtUpOf } from "./links/replica-report.ts";
import { type Member, stayingMembers } from "./roster/roster.ts";
import type { LocalReplicas } from "./local-replicas.ts";
import type { Statuses } from "./statuses.ts";

interface SurveyorParts {
  readonly partitions: number;
  readonly local: LocalReplicas;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly reports: OwnReports;
  readonly health: Health;
  readonly changes: MemberChanges;
}

export class Surveyor {
  readonly #parts: SurveyorParts;
  readonly #options: ClusterOptions;
  /** For each node, how long neither this node nor any of its peers has had a link to it. */
  readonly #silentMs = new Map<number, number>();
  /** Nodes whose replicas are being rebuilt. They stay lost after the spare gets its first one. */
  readonly #lost = new Set<number>();
  /** For each node, how long it has been up. */
  readonly #upMs = new Map<number, number>();

  constructor(options: ClusterOptions, parts: SurveyorParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Called on every tick. Summing `passedMs` keeps a pause of this process out of the timers. */
  advanceTime(passedMs: number): void {
    const { local, statuses, directory } = this.#parts;
    const { deadAfterMs, rebuildAfterMs = limits.rebuildAfterMs } = this.#options;
    for (const { node } of local.roster.members) {
      const isUp = directory.isReachable(node);
      const upMs = this.#upMs.get(node);
      if (isUp) this.#upMs.set(node, upMs === undefined ? 0 : upMs + passedMs);
      else this.#upMs.delete(node);
      // A peer's link counts too, so that one broken connection does not trigger a rebuild.
      const isHeard =
        isUp || statuses.current.some(({ linked }) => linked?.some((peer) => peer.node === node));
      const silentMs = isHeard ? 0 : (this.#silentMs.get(node) ?? 0) + passedMs;
      this.#silentMs.set(node, silentMs);
      if (isHeard) this.#lost.delete(node);
      else if (silentMs >= rebuildAfterMs || (silentMs >= deadAfterMs && this.#hasSpare))
        this.#lost.add(node);
    }
  }

  get survey(): Survey {
    const { local, partitions } = this.#parts;
    const { rebalanceAfterMs = limits.rebalanceAfterMs } = this.#options;
    const nodes = new Map(local.roster.members.map(({ node }) => [node, this.#nodeHealth(node)]));
    const isStable = ({ node, replicas }: Member): boolean => {
      const state = this.#stateOf(node);
      if (state === "up") return (this.#upMs.get(node) ?? -1) >= rebalanceAfterMs;
      return state !== "silent" && replicas.every((id) => id === 0);
    };
    return {
      nodes,
      partitions: Array.from({ length: partitions }, (_, at) => this.#partitionHealth(at)),
      isStable: local.roster.members.every(isStable),
    };
  }

  /** Whether some running member holds no replica. */
  get #hasSpare(): boolean {
    const { local, directory } = this.#parts;
    return stayingMembers(local.roster).some(
      ({ node, replicas }) => directory.isReachable(node) && replicas.every((id) => id === 0),
    );
  }

  #stateOf(node: number): NodeHealth["state"] {
    if (this.#parts.directory.isReachable(node)) return "up";
    if (this.#lost.has(node)) return "lost";
    return (this.#silentMs.get(node) ?? 0) < this.#options.deadAfterMs ? "silent" : "dead";
  }

  #nodeHealth(node: number): NodeHealth {
    const { local, statuses, reports, health } = this.#parts;
    const { spareBytes = -1, spareDiskBytes } =
      node === local.facts.node ? reports : (statuses.last(node) ?? {});
    const state = this.#stateOf(node);
    const isImpaired = state === "up" && !health.canReceive(node);
    return { state, spareBytes, spareDiskBytes, isFull: spareBytes === 0, isImpaired };
  }

  #partitionHealth(partition: number): PartitionHealth {
    const { local, statuses, directory, reports, health } = this.#parts;
    const node = directory.leaderOf(partition) ?? 0;
    const report =
      node === local.facts.node ? reports.of(partition) : statuses.report(node, partition);
    return {
      leader: report?.lead === undefined ? 0 : local.replicaOf(node, partition),
      voters: directory.votersOf(partition),
      caughtUp: caughtUpOf(report?.lead),
      unhealthy: local
        .holdersOf(partition)
        .filter((holder) => health.problemOf(holder.node, partition) !== undefined)
        .map(({ replicas }) => replicas[partition] ?? 0),
      bytes: report?.bytes ?? 0,
      valueBytes: report?.valueBytes,
      isDrained: this.#isDrained(partition),
    };
  }

  #isDrained(partition: number): boolean {
    const { local, statuses, reports, changes } = this.#parts;
    const replica = local.drainingOf(partition);
    const node = local.holderOf(partition, replica)?.node;
    // A replica may be deleted only once the settled voters exclude it. Its demotion then survives
    // a restart of all nodes, and no later leader promotes it again.
    if (node === undefined || changes.settledVoters(partition)?.includes(replica) !== false)
      return false;
    // It must also have answered its last request, or that client would not learn the outcome. A
    // dead node cannot report that and is not awaited.
    const state = this.#stateOf(node);
    if (state !== "up") return state !== "silent";
    const isSelf = node === local.facts.node;
    if (!isSelf && statuses.last(node)?.roster !== local.roster.version) return false;
    const report = isSelf ? reports.of(partition) : statuses.report(node, partition);
    return report === undefined || report.service === "released";
  }
}
