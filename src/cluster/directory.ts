/**
 * Where the partitions are, as this node knows it: holders by the roster, and leaders and voters by
 * its own replicas and the statuses of the others. Of two leaders the one with the higher term
 * counts. Any answer may be outdated, so nothing but the choice of a route may depend on it.
 */
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { ReplicaReport } from "./replica-report.ts";
import { isLeaving, memberOf } from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

export class Directory {
  readonly #seats: Seats;
  readonly #statuses: Statuses;

  constructor(seats: Seats, statuses: Statuses) {
    this.#seats = seats;
    this.#statuses = statuses;
  }

  /** The cluster is spread, or has been. Otherwise every request is served by a local replica. */
  get forwards(): boolean {
    return !this.#seats.isAlone && this.#seats.roster.placement !== undefined;
  }

  /** By the roster. A node that it does not list may be joining, and counts as having one. */
  hasReplica(node: number, partition: number): boolean {
    return memberOf(this.#seats.roster, node)?.replicas[partition] !== 0;
  }

  /** Whether this node has a replica that is to serve. One that goes serves while it votes. */
  keeps(partition: number): boolean {
    return this.#isKept(this.#seats.facts.node, partition);
  }

  /** The node id of the leader, if it is this node or has a link to it. */
  leaderOf(partition: number): number | undefined {
    const own = this.#seats.leaderOf(partition)?.node;
    let leader = own !== undefined && this.isReachable(own) ? own : undefined;
    let term = leader === undefined ? 0 : (this.#seats.group(partition)?.raft.term ?? 0);
    for (const { node } of this.#seats.holdersOf(partition)) {
      const report = this.#statuses.report(node, partition);
      if (report?.lead === undefined || report.term <= term || !this.isReachable(node)) continue;
      leader = node;
      term = report.term;
    }
    return leader;
  }

  /** Other nodes that accept requests for the partition: the leader, then voters, then learners. */
  hostsOf(partition: number): number[] {
    const leader = this.leaderOf(partition);
    const voters = this.votersOf(partition);
    // Two replicas that are only readable would otherwise send their requests to each other.
    const takesReadable = !this.keeps(partition);
    const ranked = this.#seats.holdersOf(partition).flatMap(({ node, replicas }) => {
      if (!this.#statuses.isUp(node) || !this.#isKept(node, partition)) return [];
      const service = this.#statuses.report(node, partition)?.service;
      if (service === "readable" && takesReadable) return [{ node, rank: 3 }];
      if (service !== "serving") return [];
      return [
        { node, rank: node === leader ? 0 : voters.includes(replicas[partition] ?? 0) ? 1 : 2 },
      ];
    });
    return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
  }

  /** Empty if no replica has been heard of. */
  votersOf(partition: number): readonly ReplicaId[] {
    const raft = this.#seats.group(partition)?.raft;
    const report = this.bestReport(partition);
    // A replica that is catching up knows the leader's term, but only an old configuration.
    const isOwn = raft !== undefined && (report === undefined || raft.leader === raft.id);
    return isOwn ? raft.configuration.voters : (report?.voters ?? []);
  }

  /** Of the other holders' last reports: the latest leader's, or else one that serves. */
  bestReport(partition: number): ReplicaReport | undefined {
    let best: ReplicaReport | undefined;
    for (const { node } of this.#seats.holdersOf(partition)) {
      const report = this.#statuses.report(node, partition);
      if (report === undefined || (report.lead === undefined && report.service === "loading"))
        continue;
      if (best === undefined || rankOf(report) > rankOf(best)) best = report;
    }
    return best;
  }

  /** Whether the member's replica is draining, or goes with the member. */
  isGoing(node: number, partition: number): boolean {
    const seats = this.#seats;
    const replica = seats.replicaOf(node, partition);
    return (
      isLeaving(seats.roster, node) || (replica !== 0 && replica === seats.drainingOf(partition))
    );
  }

  isReachable(node: number): boolean {
    return node === this.#seats.facts.node || this.#statuses.isUp(node);
  }

  #isKept(node: number, partition: number): boolean {
    const replica = this.#seats.replicaOf(node, partition);
    if (replica === 0) return false;
    return !this.isGoing(node, partition) || this.votersOf(partition).includes(replica);
  }
}

/** Within one term the leader knows best. */
function rankOf({ term, lead, service }: ReplicaReport): number {
  if (lead !== undefined) return 2 * term + 1;
  return service === "readable" ? 0 : 2 * term;
}
