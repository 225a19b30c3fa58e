/**
 * Decides when this node gives up a damaged replica, which may be the last copy of its data (P7).
 *
 *     state     the replica                         the state ends when
 *     damaged   is out of service, and untouched    a majority has the leader's log without it
 *     lost      is reported to the other members    the roster has a new id for it
 *     retired   has left the log; its files stay    its replacement has caught up
 *
 * A replica that is found at run time to have lost entries is retired at once (local-replicas.ts).
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { OtherVoters, type VoterParts } from "./other-voters.ts";

export class DamagedReplicas {
  readonly #parts: VoterParts;
  /** By partition: the position of the first leader that this process has heard from. */
  readonly #awaited = new Map<number, number>();

  constructor(parts: VoterParts) {
    this.#parts = parts;
  }

  /** Called on every tick. */
  advance(): void {
    const { node, local } = this.#parts;
    for (const { partition, replica } of node.damaged.values())
      if (this.#commitsElsewhere(partition)) local.reportLost({ partition, replica });
    for (const partition of node.retiredFiles)
      if (this.#isReplaced(partition) || this.#mustMakeRoom(partition))
        // A failure has stopped the node.
        node.replicaChanges.deleteRetiredFiles(partition).catch(() => {});
  }

  /**
   * A leader alone proves too little: it may not have noticed yet that its majority is damaged, or
   * have committed its last entries with this replica only.
   */
  #commitsElsewhere(partition: number): boolean {
    const others = new OtherVoters(this.#parts, partition);
    if (!others.haveLeader) return false;
    const position = this.#awaited.getOrInsert(partition, others.position);
    return others.haveApplied(position);
  }

  /** The roster takes a replica from a member only once other members have replaced it. */
  #isReplaced(partition: number): boolean {
    const { node, local } = this.#parts;
    if (local.replicaOf(local.facts.node, partition) === 0) return true;
    return local.raftGroup(partition) !== undefined && must(node.partitions[partition]).serves;
  }

  #mustMakeRoom(partition: number): boolean {
    const { node } = this.#parts;
    // A transfer fails below this.
    if (node.wal.spareBytes >= node.wal.segmentBytes + limits.valueBlockBytes) return false;
    return new OtherVoters(this.#parts, partition).areHealthy && this.#commitsElsewhere(partition);
  }
}
