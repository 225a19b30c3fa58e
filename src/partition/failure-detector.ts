/**
 * A leader's failure detector. A node is declared dead after enough consecutive ticks, one per
 * second, without a message or a log entry from it. It counts ticks instead of elapsed time, so a
 * pause of the leader is not mistaken for a silent node. A new leader starts counting from zero.
 *
 * A gateway has no writer in the log, but its clients hold work. It is tracked as a writer with the
 * number 0.
 */
import type { WriterProgress } from "./writers.ts";

/** A node's knowledge of the liveness of other nodes. */
export interface NodeWatch {
  /** Whether another node was heard from recently, over any transport. */
  heard(node: number): boolean;
  /** Whether the node has announced its shutdown. If so, it is declared dead without a timeout. */
  hasStopped?(node: number): boolean;
  /**
   * Whether the roster assigns a node a replica of the partition. If absent, every node has one.
   */
  hasReplica?(node: number, partition: number): boolean;
  /** The number of silent ticks after which a node is declared dead. */
  readonly deadAfterTicks: number;
}

interface Watched {
  readonly number: number;
  readonly sequence: number;
  readonly ticks: number;
}

export class FailureDetector {
  readonly #watch: NodeWatch;
  readonly #own: number;
  /** The currently silent writers, by node. */
  #silent = new Map<number, Watched>();

  /** `own` is the id of this node. */
  constructor(watch: NodeWatch, own: number) {
    this.#watch = watch;
    this.#own = own;
  }

  /** How long a result of {@link tick} stays valid: half the timeout. */
  get validMs(): number {
    return (this.#watch.deadAfterTicks * 1_000) / 2;
  }

  /**
   * Called every second. Returns the writers that timed out. A writer that stays silent is returned
   * again after each further timeout.
   */
  tick(writers: readonly WriterProgress[], holdingNodes: readonly number[] = []): WriterProgress[] {
    const gateways = holdingNodes.filter((node) => !writers.some((each) => each.node === node));
    const living = [...writers, ...gateways.map((node) => ({ number: 0, node, sequence: 0 }))];
    const silent = new Map<number, Watched>();
    const dead: WriterProgress[] = [];
    for (const { number, node, sequence } of living) {
      if (node === this.#own || this.#watch.heard(node)) continue;
      const before = this.#silent.get(node);
      const ticks =
        before?.number === number && before.sequence === sequence ? before.ticks + 1 : 1;
      silent.set(node, { number, sequence, ticks });
      if (ticks % this.#watch.deadAfterTicks === 0 || this.#watch.hasStopped?.(node) === true)
        dead.push({ number, node, sequence });
    }
    this.#silent = silent;
    return dead;
  }
}
