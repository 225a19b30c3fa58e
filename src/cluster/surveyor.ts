/**
 * Gathers the planner's facts. Every node keeps the times, so that a new leader of the first
 * partition need not begin to wait again.
 */
import { limits } from "../base/limits.ts";
import type { ClusterOptions } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { OwnReports } from "./own-reports.ts";
import type { NodeHealth, PartitionHealth, Survey } from "./planner.ts";
import { caughtUpOf } from "./replica-report.ts";
import { stayingMembers } from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

interface SurveyorParts {
  readonly partitions: number;
  readonly seats: Seats;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly reports: OwnReports;
  readonly changes: MemberChanges;
}

export class Surveyor {
  readonly #parts: SurveyorParts;
  readonly #options: ClusterOptions;
  /** By node: for how long neither this node nor any of its peers has had a link to it. */
  readonly #silentMs = new Map<number, number>();
  /** Nodes whose replicas are rebuilt. They stay here when the spare member has got its first. */
  readonly #lost = new Set<number>();
  /** For how long the same members have all been up. */
  #calmMs = 0;

  constructor(options: ClusterOptions, parts: SurveyorParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Called regularly, `passedMs` apart, so the times stand still with the process. */
  pass(passedMs: number): void {
    const { seats, statuses, directory } = this.#parts;
    const { deadAfterMs, rebuildAfterMs = limits.rebuildAfterMs } = this.#options;
    this.#calmMs += passedMs;
    for (const { node } of seats.roster.members) {
      const isUp = directory.isReachable(node);
      if (!isUp || !this.#silentMs.has(node)) this.#calmMs = 0;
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
    const { seats, partitions } = this.#parts;
    const { rebalanceAfterMs = limits.rebalanceAfterMs } = this.#options;
    const nodes = new Map(seats.roster.members.map(({ node }) => [node, this.#nodeHealth(node)]));
    const isKnown = seats.roster.members.every(({ node }) => this.#silentMs.has(node));
    const areUp = [...nodes.values()].every(({ state }) => state === "up");
    return {
      nodes,
      partitions: Array.from({ length: partitions }, (_, at) => this.#partitionHealth(at)),
      isCalm: isKnown && areUp && this.#calmMs >= rebalanceAfterMs,
    };
  }

  /** A running member holds no replica. */
  get #hasSpare(): boolean {
    const { seats, directory } = this.#parts;
    return stayingMembers(seats.roster).some(
      ({ node, replicas }) => directory.isReachable(node) && replicas.every((id) => id === 0),
    );
  }

  #stateOf(node: number): NodeHealth["state"] {
    if (this.#parts.directory.isReachable(node)) return "up";
    if (this.#lost.has(node)) return "lost";
    return (this.#silentMs.get(node) ?? 0) < this.#options.deadAfterMs ? "silent" : "dead";
  }

  #nodeHealth(node: number): NodeHealth {
    const { seats, statuses, reports } = this.#parts;
    const spareBytes =
      node === seats.facts.node ? reports.spareBytes : statuses.last(node)?.spareBytes;
    return { state: this.#stateOf(node), spareBytes: spareBytes ?? -1, isFull: spareBytes === 0 };
  }

  #partitionHealth(partition: number): PartitionHealth {
    const { seats, statuses, directory, reports } = this.#parts;
    const node = directory.leaderOf(partition) ?? 0;
    const report =
      node === seats.facts.node ? reports.of(partition) : statuses.report(node, partition);
    return {
      leader: report?.lead === undefined ? 0 : seats.replicaOf(node, partition),
      voters: directory.votersOf(partition),
      caughtUp: caughtUpOf(report?.lead),
      bytes: report?.bytes ?? 0,
      isDrained: this.#isDrained(partition),
    };
  }

  #isDrained(partition: number): boolean {
    const { seats, statuses, reports, changes } = this.#parts;
    const replica = seats.drainingOf(partition);
    const node = seats.holderOf(partition, replica)?.node;
    // Settled voters survive a restart of all nodes, and no later leader promotes the replica.
    if (node === undefined || changes.settledVoters(partition)?.includes(replica) !== false)
      return false;
    const state = this.#stateOf(node);
    if (state !== "up") return state !== "silent";
    const isSelf = node === seats.facts.node;
    if (!isSelf && statuses.last(node)?.roster !== seats.roster.version) return false;
    const report = isSelf ? reports.of(partition) : statuses.report(node, partition);
    return report === undefined || report.service === "released";
  }
}
