/**
 * Decides how long checkpointed entries are kept for a member that lacks them.
 *
 * An ordinary member may lag by as many segments as make a checkpoint round due. Beyond that, it
 * gets a checkpoint. It then needs every entry written since that checkpoint, or it would get the
 * next one, and so on forever. So no count of segments limits the log during a transfer, nor
 * afterwards while the member's lag keeps shrinking. Only free disk space does, and damage to a
 * segment with those entries.
 */
import { limits } from "../../base/limits.ts";
import type { ClusterNode } from "../cluster-parts.ts";
import type { LocalReplicas } from "../local-replicas.ts";
import { isReplicaCaughtUp } from "../roster/reconciler.ts";
import type { Member, PartitionReplica } from "../roster/roster.ts";

interface RetentionParts {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
}

/** A replica that is receiving a checkpoint, or the entries after it. */
interface CatchUp extends PartitionReplica {
  isTransferring: boolean;
  /** The fewest entries that the replica has lacked since the transfer. */
  leastLag: number;
  /** The time since `leastLag` fell, summed over ticks. */
  stalledMs: number;
}

export class LogRetention {
  readonly #parts: RetentionParts;
  readonly #catchUps = new Set<CatchUp>();

  constructor(parts: RetentionParts) {
    this.#parts = parts;
  }

  /** Whether to keep the partition's entries from `index` on, although they are checkpointed. */
  keeps(partition: number, index: number): boolean {
    const { node, local } = this.#parts;
    const { wal, condition, checkpoints } = node;
    if (local.isAlone || condition === "diskfull") return false;
    const segments = wal.segmentsFrom(partition, index);
    if (wal.activeSegment - segments < (wal.damagedSegment ?? 0)) return false;
    if (segments <= checkpoints.segmentsCount) return true;
    return wal.spareBytes > wal.segmentBytes && this.awaitedMember(partition) !== undefined;
  }

  /** A member whose replica of the partition is catching up from a checkpoint of this node. */
  awaitedMember(partition: number): Member | undefined {
    const found = [...this.#catchUps].find((each) => each.partition === partition);
    return found && this.#parts.local.holderOf(partition, found.replica);
  }

  /** Keeps the log during a checkpoint transfer and, if that succeeds, for the catch-up. */
  async during(target: PartitionReplica, transfer: () => Promise<void>): Promise<void> {
    const catchUp = { ...target, isTransferring: true, leastLag: Infinity, stalledMs: 0 };
    this.#catchUps.add(catchUp);
    try {
      await transfer();
      catchUp.isTransferring = false;
    } catch (error) {
      this.#catchUps.delete(catchUp);
      throw error;
    }
  }

  /** Called on every tick. */
  advanceTime(passedMs: number): void {
    for (const catchUp of this.#catchUps) {
      if (catchUp.isTransferring) continue;
      const lag = this.#lagOf(catchUp);
      catchUp.stalledMs = lag < catchUp.leastLag ? 0 : catchUp.stalledMs + passedMs;
      catchUp.leastLag = Math.min(catchUp.leastLag, lag);
      if (lag === 0 || catchUp.stalledMs > limits.catchUpStallMaxMs) this.#catchUps.delete(catchUp);
    }
  }

  /** 0 if the replica has caught up or left, or if this node no longer leads the partition. */
  #lagOf({ partition, replica }: PartitionReplica): number {
    const status = this.#parts.local.raftGroup(partition)?.status();
    const progress = status?.progress.get(replica);
    if (status === undefined || progress === undefined) return 0;
    return isReplicaCaughtUp(status, replica) ? 0 : status.hard.commit - progress.match;
  }
}
