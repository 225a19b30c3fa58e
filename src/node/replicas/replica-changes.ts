/** Adds, removes and copies the replicas of a running node, as its cluster directs. */
import { TrubaError, asError } from "../../base/errors.ts";
import type { Removal } from "../../cluster/cluster-parts.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import type { Message } from "../../raft/vocabulary.ts";
import type { CheckpointReceiver, ReceivedCheckpoint } from "../../state/checkpoint-transfer.ts";
import type { DiskReplicas } from "./disk-replicas.ts";
import type { NodeLifecycle } from "../lifecycle.ts";
import type { Replicas } from "./replicas.ts";
import type { ReplicaPlan } from "./replication.ts";

interface ReplicaChangesParts {
  readonly replicas: Replicas;
  readonly disk: DiskReplicas;
  readonly lifecycle: Pick<NodeLifecycle, "hasEnded">;
  readonly beforeRemoval: (partition: number) => void;
  readonly fail: (error: Error) => void;
  readonly wake: () => void;
}

export class ReplicaChanges {
  readonly #parts: ReplicaChangesParts;

  constructor(parts: ReplicaChangesParts) {
    this.#parts = parts;
  }

  /**
   * Exports the newest checkpoint, creating one if there is none or it is below `minPosition`.
   * Throws TrubaError NOTLEADER if there is no local replica, or STOPPED.
   */
  async exportCheckpoint(partition: number, minPosition = 0): Promise<ExportedPartition> {
    return this.#parts.replicas.exportCheckpoint(partition, minPosition);
  }

  /** Returns a receiver that stores the sorted files of a peer's checkpoint. */
  receiveCheckpoint(partition: number): CheckpointReceiver {
    return this.#parts.disk.store(partition).receive();
  }

  /**
   * Replaces a replica's state with a fetched checkpoint, which the snapshot `message` announced.
   * If the message is stale, changes nothing and resolves with `false`. Pending writes that the
   * checkpoint may contain get an unknown outcome. During the installation, the replica neither
   * applies entries nor writes checkpoints.
   */
  installCheckpoint(
    partition: number,
    received: ReceivedCheckpoint,
    message: Message,
  ): Promise<boolean> {
    return this.#complete(this.#parts.replicas.install(partition, received, message));
  }

  /**
   * Adds a replica to the running node, as a learner with a new id. The leader then makes it a
   * member with `RaftGroup.propose`. The replica starts from a peer's `checkpoint`, or else
   * receives everything from the leader. Throws TrubaError BADCHANGE if the partition already has a
   * local replica.
   */
  add(partition: number, plan: ReplicaPlan, checkpoint?: ReceivedCheckpoint): Promise<void> {
    return this.#complete(this.#parts.replicas.add(partition, plan, checkpoint));
  }

  /**
   * Permanently ends a running or damaged replica. With `keep`, it becomes one of
   * `Node.retiredFiles`. Throws TrubaError BADCHANGE if there is none.
   */
  remove(partition: number, files: Removal = "delete"): Promise<void> {
    this.#parts.beforeRemoval(partition);
    return this.#complete(this.#parts.replicas.remove(partition, files));
  }

  deleteRetiredFiles(partition: number): Promise<void> {
    return this.#complete(this.#parts.replicas.deleteRetiredFiles(partition));
  }

  /**
   * Awaits a replica change. Any failure other than BADCHANGE stops the node, because the change
   * may be incomplete. The next start detects that.
   */
  async #complete<T>(change: Promise<T>): Promise<T> {
    const { lifecycle, fail, wake } = this.#parts;
    try {
      return await change;
    } catch (error) {
      const refused = error instanceof TrubaError && error.code === "BADCHANGE";
      if (!refused && !lifecycle.hasEnded) fail(asError(error));
      throw error;
    } finally {
      wake();
    }
  }
}
