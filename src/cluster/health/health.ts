/**
 * The one definition of health, for status, readiness, removals and the planner. A replica is
 * healthy if its node is running, can write, has a direct link to the leader, and is not behind.
 *
 * Every node sends its {@link HealthReport} to all others, so all judge the same reports. No safety
 * rule depends on them.
 */
import { addressText } from "../../base/network/addresses.ts";
import type { ReplicaProblem } from "../../protocol/cluster-status.ts";
import type { MemberProblem } from "../cluster-view.ts";
import { namesText, partitionsText } from "../roster/list-text.ts";
import type { HealthReport } from "../links/messages.ts";
import { OwnHealth, type OwnHealthParts } from "./own-health.ts";
import { type Member, memberOf } from "../roster/roster.ts";
import type { Statuses } from "../statuses.ts";

interface HealthParts extends OwnHealthParts {
  readonly statuses: Statuses;
}

export class Health {
  readonly #parts: HealthParts;
  readonly #own: OwnHealth;
  /** By partition: the nodes that its last leader found behind. Kept through an election. */
  readonly #behind = new Map<number, Set<number>>();
  #cached: ReadonlyMap<number, HealthReport> | undefined;

  constructor(parts: HealthParts) {
    this.#parts = parts;
    this.#own = new OwnHealth(parts);
  }

  get ownReport(): HealthReport {
    return this.#own.report;
  }

  /** Called on every tick. */
  advance(passedMs: number): void {
    this.#own.advance(passedMs, (node, partition) => this.#isBehind(node, partition));
    this.invalidate();
    const reports = [...this.#reports.values()];
    for (const { leads } of reports) for (const partition of leads) this.#behind.delete(partition);
    for (const { node, partitions } of reports.flatMap(({ behind }) => behind))
      for (const partition of partitions)
        this.#behind.getOrInsertComputed(partition, () => new Set()).add(node);
  }

  /** Called when a status has arrived, or a link has ended. */
  invalidate(): void {
    this.#cached = undefined;
  }

  /** Whether both nodes are running, but have no direct link to each other. */
  isCut(one: number, other: number): boolean {
    const reports = this.#reports;
    const lacks = (from: number, to: number): boolean =>
      reports.get(from)?.unlinked.includes(to) === true;
    // Both must agree, because one side's report may predate a restart of the other.
    return lacks(one, other) && lacks(other, one);
  }

  /** Why the member's replica is not healthy, if it is not. */
  problemOf(node: number, partition: number): ReplicaProblem | undefined {
    // A standalone node does not tick, and reports its disk through its condition.
    if (this.#parts.local.isAlone) return undefined;
    const report = this.#reports.get(node);
    if (report === undefined) return "down";
    if (report.isDiskFull || report.stuck !== undefined) return "disk-full";
    return this.#replicationProblem(node, partition, report);
  }

  /** Whether the replica is healthy, except that its disk may be below the reserve. */
  replicates(node: number, partition: number): boolean {
    const report = this.#reports.get(node);
    return report !== undefined && this.#replicationProblem(node, partition, report) === undefined;
  }

  /** Whether the member is too full to catch up. */
  isStuck(node: number): boolean {
    return this.#reports.get(node)?.stuck !== undefined;
  }

  #replicationProblem(
    node: number,
    partition: number,
    report: HealthReport,
  ): ReplicaProblem | undefined {
    if (report.isDiskStalled) return "disk-stalled";
    if (report.damaged?.includes(partition) === true) return "damaged";
    if (this.isCut(node, this.#parts.directory.leaderOf(partition) ?? 0)) return "disconnected";
    return this.#isBehind(node, partition) ? "behind" : undefined;
  }

  /** Whether the member's disk and address allow it to receive a checkpoint. */
  canReceive(node: number): boolean {
    const report = this.#reports.get(node);
    return (
      report?.isDiskFull === false && !report.isDiskStalled && this.#failedDials(node).length === 0
    );
  }

  /** See `ClusterHealth.problemOf`. Causes come before their effects. */
  memberProblem(node: number): MemberProblem | undefined {
    const { local } = this.#parts;
    const member = memberOf(local.roster, node);
    if (member === undefined || local.isAlone) return undefined;
    const report = this.#reports.get(node);
    if (report === undefined) return down;
    if (report.isDiskStalled && !report.isDiskFull) return diskStalled;
    if (report.damaged !== undefined) return damagedIn(report.damaged);
    if (report.stuck !== undefined) return stuckUntil(report.stuck.awaited);
    if (report.isDiskFull) return diskFull;
    const problem =
      this.#linkProblem(member) ?? this.#addressProblem(member) ?? this.#lagProblem(member);
    return problem ?? (report.isMemoryFull ? memoryFull : undefined);
  }

  #linkProblem({ node }: Member): MemberProblem | undefined {
    const others = this.#parts.local.roster.members.filter((other) => this.isCut(node, other.node));
    if (others.length === 0) return undefined;
    const text = `has no direct link to ${namesText(others)}`;
    return { kind: "disconnected", text, remedy: "check the network between them" };
  }

  #addressProblem({ node, address }: Member): MemberProblem | undefined {
    const failed = this.#failedDials(node);
    if (failed[0] === undefined) return undefined;
    const text = `cannot be dialed at ${addressText(address)} from ${namesText(failed)} (${failed[0].why})`;
    return { kind: "undialable", text, remedy: "check its --advertise and the firewall" };
  }

  #lagProblem({ node, replicas }: Member): MemberProblem | undefined {
    const { directory } = this.#parts;
    // In a spread cluster a learner is part of a move, which shows its own progress.
    const counts = (partition: number): boolean =>
      !directory.forwards || directory.votersOf(partition).includes(replicas[partition] ?? 0);
    const partitions = [...this.#behind.keys()].filter(
      (at) => this.#isBehind(node, at) && counts(at),
    );
    if (partitions.length === 0) return undefined;
    const text = `is behind in ${partitionsText(partitions.toSorted((a, b) => a - b))}`;
    return {
      kind: "behind",
      text,
      remedy: "if its lag does not shrink, check its disk and network",
    };
  }

  #isBehind(node: number, partition: number): boolean {
    return this.#behind.get(partition)?.has(node) === true;
  }

  /** The members that cannot dial the node, in join order. */
  #failedDials(node: number): { name: string; why: string }[] {
    return this.#parts.local.roster.members.flatMap(({ node: dialer, name }) => {
      const failure = this.#reports.get(dialer)?.undialable.find((each) => each.node === node);
      return failure === undefined ? [] : [{ name, why: failure.why }];
    });
  }

  /** The reports of all running nodes, by node id. */
  get #reports(): ReadonlyMap<number, HealthReport> {
    if (this.#cached !== undefined) return this.#cached;
    const { local, statuses } = this.#parts;
    const reports = new Map([[local.facts.node, this.#own.report]]);
    for (const status of statuses.current) reports.set(status.facts.node, status.health);
    return (this.#cached = reports);
  }
}

const down: MemberProblem = {
  kind: "down",
  text: "is down",
  remedy: "start it, or remove it if it is lost",
};
const diskFull: MemberProblem = {
  kind: "disk-full",
  text: "has a full disk",
  remedy: "free space on it, or enlarge the volume",
};
const diskStalled: MemberProblem = {
  kind: "disk-stalled",
  text: "has a disk that does not finish its writes",
  remedy: "check the device",
};
const memoryFull: MemberProblem = {
  kind: "memory-full",
  text: "is at its memory limit",
  remedy: "delete data, or raise its --max-memory",
};

function stuckUntil(awaited: string): MemberProblem {
  return {
    kind: "disk-full",
    text: `has a full disk, and will replace its replicas once ${awaited}`,
    remedy: "purge or delete data, or enlarge the volume",
  };
}

function damagedIn(partitions: readonly number[]): MemberProblem {
  return {
    kind: "damaged",
    text: `has damaged files of ${partitionsText(partitions)}`,
    remedy:
      'start any member that is down; if that gives no majority, put the files back and restart it, or run the "truba recover" command in its log',
  };
}
