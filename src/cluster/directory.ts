/**
 * This node's knowledge of where each partition is. Holders come from the roster; leaders and
 * voters come from the local replicas and the statuses of peers. If two nodes claim to lead, the
 * higher term wins. Any answer may be stale, so no safety decision may depend on it alone.
 */
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { ReplicaReport } from "./links/replica-report.ts";
import { isLeaving, memberOf } from "./roster/roster.ts";
import type { LocalReplicas } from "./local-replicas.ts";
import type { Statuses } from "./statuses.ts";

export class Directory {
  readonly #local: LocalReplicas;
  readonly #statuses: Statuses;

  constructor(local: LocalReplicas, statuses: Statuses) {
    this.#local = local;
    this.#statuses = statuses;
  }

  /** Whether the cluster is or ever was spread. If not, local replicas serve every request. */
  get forwards(): boolean {
    return !this.#local.isAlone && this.#local.roster.placement !== undefined;
  }

  /** According to the roster. An unlisted node may be joining, and counts as having a replica. */
  hasReplica(node: number, partition: number): boolean {
    return memberOf(this.#local.roster, node)?.replicas[partition] !== 0;
  }

  /** Whether this node has a replica that should serve. A departing one serves while it votes. */
  keeps(partition: number): boolean {
    return this.#isKept(this.#local.facts.node, partition);
  }

  /** The leader's node id, if the leader is this node or a connected peer. */
  leaderOf(partition: number): number | undefined {
    const own = this.#local.leaderOf(partition)?.node;
    let leader = own !== undefined && this.isReachable(own) ? own : undefined;
    let term = leader === undefined ? 0 : (this.#local.raftGroup(partition)?.raft.term ?? 0);
    for (const { node } of this.#local.holdersOf(partition)) {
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
    // Otherwise two `readable` replicas would forward their requests to each other.
    const acceptsReadable = !this.keeps(partition);
    const ranked = this.#local.holdersOf(partition).flatMap(({ node, replicas }) => {
      if (!this.#statuses.isUp(node) || !this.#isKept(node, partition)) return [];
      const service = this.#statuses.report(node, partition)?.service;
      if (service === "readable" && acceptsReadable) return [{ node, rank: 3 }];
      if (service !== "serving") return [];
      return [
        { node, rank: node === leader ? 0 : voters.includes(replicas[partition] ?? 0) ? 1 : 2 },
      ];
    });
    return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
  }

  /** The partition's voters; empty if no replica has reported yet. */
  votersOf(partition: number): readonly ReplicaId[] {
    const raft = this.#local.raftGroup(partition)?.raft;
    const report = this.bestReport(partition);
    // A replica that is catching up knows the leader's term, but only an old configuration.
    const isOwn = raft !== undefined && (report === undefined || raft.leader === raft.id);
    return isOwn ? raft.configuration.voters : (report?.voters ?? []);
  }

  /** The most authoritative report of the other holders: the latest leader's, if there is one. */
  bestReport(partition: number): ReplicaReport | undefined {
    let best: ReplicaReport | undefined;
    for (const { node } of this.#local.holdersOf(partition)) {
      const report = this.#statuses.report(node, partition);
      if (report === undefined || (report.lead === undefined && report.service === "loading"))
        continue;
      if (best === undefined || rankOf(report) > rankOf(best)) best = report;
    }
    return best;
  }

  /** Whether the member's replica is draining, or the member itself is being removed. */
  isDeparting(node: number, partition: number): boolean {
    const local = this.#local;
    const replica = local.replicaOf(node, partition);
    return (
      isLeaving(local.roster, node) || (replica !== 0 && replica === local.drainingOf(partition))
    );
  }

  isReachable(node: number): boolean {
    return node === this.#local.facts.node || this.#statuses.isUp(node);
  }

  #isKept(node: number, partition: number): boolean {
    const replica = this.#local.replicaOf(node, partition);
    if (replica === 0) return false;
    return !this.isDeparting(node, partition) || this.votersOf(partition).includes(replica);
  }
}

/** Ranks reports by term. Within a term, the leader's report ranks highest. */
function rankOf({ term, lead, service }: ReplicaReport): number {
  if (lead !== undefined) return 2 * term + 1;
  return service === "readable" ? 0 : 2 * term;
}
