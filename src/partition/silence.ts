/**
 * A leader's failure detector. A node is declared dead after enough consecutive looks, one a
 * second, with no message and no log entry from it. Looks are counted rather than time, so a stall
 * of the leader counts once. A new leader counts anew.
 */
import type { Silent, Writer } from "./writers.ts";

/** How a node knows of the others. */
export interface NodeWatch {
  /** Whether another node was heard of lately, by whatever way. */
  heard(node: number): boolean;
  /** Whether it has said that it stops: then nobody waits for it. */
  hasStopped?(node: number): boolean;
  /** Looks without a word after which it is taken for dead. */
  readonly deadAfterLooks: number;
}

interface Watched {
  readonly sequence: number;
  readonly looks: number;
}

export class Silence {
  readonly #watch: NodeWatch;
  readonly #own: number;
  /** By the number of the writer. */
  #silent = new Map<number, Watched>();

  /** `own`: the node that looks. */
  constructor(watch: NodeWatch, own: number) {
    this.#watch = watch;
    this.#own = own;
  }

  /** Called every second. Returns timed-out writers, and again after each further timeout. */
  look(living: Iterable<Writer>): Silent[] {
    const silent = new Map<number, Watched>();
    const dead: Silent[] = [];
    for (const { number, node, sequence } of living) {
      if (node === this.#own || this.#watch.heard(node)) continue;
      const before = this.#silent.get(number);
      const looks = before?.sequence === sequence ? before.looks + 1 : 1;
      silent.set(number, { sequence, looks });
      if (looks % this.#watch.deadAfterLooks === 0 || this.#watch.hasStopped?.(node) === true)
        dead.push({ number, node, sequence });
    }
    this.#silent = silent;
    return dead;
  }
}
