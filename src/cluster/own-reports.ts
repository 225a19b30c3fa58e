/** Describes this node's replicas and capacity, for its status and for its own planner. */
import { must } from "../base/assert.ts";
import type { RaftGroup } from "../log/raft/raft-group.ts";
import { type ReplicaId, roles } from "../raft/vocabulary.ts";
import type { Checkpoints } from "./transfer/checkpoints.ts";
import type { ClusterNode } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import { isReplicaCaughtUp } from "./roster/reconciler.ts";
import { totalsOf } from "./partition-totals.ts";
import type { ReplicaReport } from "./links/replica-report.ts";
import type { LocalReplicas } from "./local-replicas.ts";

interface ReportParts {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
  readonly directory: Directory;
  readonly checkpoints: Checkpoints;
}

export class OwnReports {
  readonly #parts: ReportParts;

  constructor(parts: ReportParts) {
    this.#parts = parts;
  }

  /** The size of the rows that fit in this node's memory and disk; 0 if it rejects new data. */
  get spareBytes(): number {
    const { memory, wal, condition } = this.#parts.node;
    if (condition === "diskfull" || memory.report?.isFull === true) return 0;
    // The disk must fit two checkpoints, because a new one is written before the old is deleted.
    const bytes = Math.min(memory.spareBytes, wal.spareBytes / 2, Number.MAX_SAFE_INTEGER);
    return Math.max(1, Math.floor(bytes));
  }

  /** The disk space that new data may use. */
  get spareDiskBytes(): number {
    return Math.min(this.#parts.node.wal.spareBytes, Number.MAX_SAFE_INTEGER);
  }

  all(): ReplicaReport[] {
    return this.#parts.node.partitions.flatMap(({ id }) => this.of(id) ?? []);
  }

  /** `undefined` unless the replica that the roster assigns to this node is running here. */
  of(partition: number): ReplicaReport | undefined {
    const { node, local } = this.#parts;
    const group = local.raftGroup(partition);
    if (group?.replica !== local.replicaOf(local.facts.node, partition)) return undefined;
    const localPartition = must(node.partitions[partition]);
    const { term, role, configuration } = group.raft;
    const lead =
      role === roles.leader && localPartition.hasState
        ? { learners: this.#learners(partition, group), totals: totalsOf(localPartition) }
        : undefined;
    const service = this.#service(partition);
    return {
      partition,
      term,
      bytes: localPartition.state.usedBytes,
      valueBytes: localPartition.hasState ? localPartition.stack.values.liveBytes : 0,
      service,
      voters: configuration.voters,
      lead,
    };
  }

  /** The report of the partition's leader, local or remote, or else the next best report. */
  best(partition: number): ReplicaReport | undefined {
    const { local, directory } = this.#parts;
    const isOwn = directory.leaderOf(partition) === local.facts.node;
    return isOwn ? this.of(partition) : directory.bestReport(partition);
  }

  #service(partition: number): ReplicaReport["service"] {
    const { node, directory } = this.#parts;
    const { serves, idle, isReading } = must(node.partitions[partition]);
    if (node.routes[partition]?.local !== undefined) return serves ? "serving" : "readable";
    return idle && !isReading && !directory.keeps(partition) ? "released" : "loading";
  }

  #learners(partition: number, group: RaftGroup): Map<ReplicaId, number> {
    const { learners } = group.raft.configuration;
    if (learners.length === 0) return new Map();
    const status = group.status();
    const percentOf = (replica: ReplicaId): number => {
      if (isReplicaCaughtUp(status, replica)) return 100;
      const logged = (status.progress.get(replica)?.match ?? 0) / Math.max(1, status.hard.commit);
      const share = this.#parts.checkpoints.sentShare(partition, replica) ?? logged;
      return Math.min(99, Math.floor(100 * share));
    };
    return new Map(learners.map((replica) => [replica, percentOf(replica)]));
  }
}
