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
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { PlaceParts } from "./places.ts";

type DamageParts = Pick<PlaceParts, "node" | "local" | "statuses" | "health">;

export class DamagedReplicas {
  readonly #parts: DamageParts;
  /** By partition: the position of the first leader that this process has heard from. */
  readonly #awaited = new Map<number, number>();

  constructor(parts: DamageParts) {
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
        node.deleteRetiredFiles(partition).catch(() => {});
  }

  /**
   * A leader alone proves too little: it may not have noticed yet that its majority is damaged, or
   * have committed its last entries with this replica only.
   */
  #commitsElsewhere(partition: number): boolean {
    const leader = this.#leaderOf(partition);
    if (leader === undefined) return false;
    const { statuses } = this.#parts;
    const position = this.#awaited.get(partition) ?? leader.position;
    this.#awaited.set(partition, position);
    const complete = this.#othersAmong(partition, leader.voters).filter(
      (node) => statuses.isUp(node) && (statuses.last(node)?.applied[partition] ?? 0) >= position,
    );
    return 2 * complete.length > leader.voters.length;
  }

  /** The roster takes a replica from a member only once other members have replaced it. */
  #isReplaced(partition: number): boolean {
    const { node, local } = this.#parts;
    if (local.replicaOf(local.facts.node, partition) === 0) return true;
    return local.group(partition) !== undefined && must(node.partitions[partition]).serves;
  }

  #mustMakeRoom(partition: number): boolean {
    const { node, health } = this.#parts;
    // A transfer fails below this.
    if (node.wal.spareBytes >= node.wal.segmentBytes + limits.valueBlockBytes) return false;
    const others = this.#othersAmong(partition, this.#leaderOf(partition)?.voters ?? []);
    const areHealthy = others.every((other) => health.problemOf(other, partition) === undefined);
    return areHealthy && this.#commitsElsewhere(partition);
  }

  /** A leader names its voters only after it has committed an entry of its own term. */
  #leaderOf(partition: number): { voters: readonly ReplicaId[]; position: number } | undefined {
    for (const status of this.#parts.statuses.current) {
      const voters = status.voters?.[partition];
      if (voters) return { voters, position: status.applied[partition] ?? Infinity };
    }
    return undefined;
  }

  /** The other nodes that hold these replicas. */
  #othersAmong(partition: number, replicas: readonly ReplicaId[]): number[] {
    const { local } = this.#parts;
    return replicas
      .flatMap((replica) => local.holderOf(partition, replica)?.node ?? [])
      .filter((node) => node !== local.facts.node);
  }
}
