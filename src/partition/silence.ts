/**
 * A leader's failure detector. A node is declared dead after enough consecutive looks, one a
 * second, with no message and no log entry from it. Looks are counted rather than time, so a stall
 * of the leader counts once. A new leader counts anew.
 *
 * A gateway has no writer in the log, but its clients hold work. It is watched as a writer with the
 * number 0.
 */
import type { Silent } from "./writers.ts";

/** How a node knows of the others. */
export interface NodeWatch {
  /** Whether another node was heard of lately, by whatever way. */
  heard(node: number): boolean;
  /** Whether it has said that it stops: then nobody waits for it. */
  hasStopped?(node: number): boolean;
  /** Whether the roster gives a node a replica of the partition. Absent: every node has one. */
  hasReplica?(node: number, partition: number): boolean;
  /** Looks without a word after which it is taken for dead. */
  readonly deadAfterLooks: number;
}

interface Watched {
  readonly number: number;
  readonly sequence: number;
  readonly looks: number;
}

export class Silence {
  readonly #watch: NodeWatch;
  readonly #own: number;
  /** By node. */
  #silent = new Map<number, Watched>();

  /** `own`: the node that looks. */
  constructor(watch: NodeWatch, own: number) {
    this.#watch = watch;
    this.#own = own;
  }

  /** Called every second. Returns timed-out writers, and again after each further timeout. */
  look(writers: readonly Silent[], holdingNodes: readonly number[] = []): Silent[] {
    const gateways = holdingNodes.filter((node) => !writers.some((each) => each.node === node));
    const living = [...writers, ...gateways.map((node) => ({ number: 0, node, sequence: 0 }))];
    const silent = new Map<number, Watched>();
    const dead: Silent[] = [];
    for (const { number, node, sequence } of living) {
      if (node === this.#own || this.#watch.heard(node)) continue;
      const before = this.#silent.get(node);
      const looks =
        before?.number === number && before.sequence === sequence ? before.looks + 1 : 1;
      silent.set(node, { number, sequence, looks });
      if (looks % this.#watch.deadAfterLooks === 0 || this.#watch.hasStopped?.(node) === true)
        dead.push({ number, node, sequence });
    }
    this.#silent = silent;
    return dead;
  }
}
