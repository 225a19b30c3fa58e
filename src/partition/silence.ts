/**
 * Which nodes the leader of a partition takes for dead: those of which nothing was heard in so many looks in a row, one a second, and nothing came into the log. Looks are counted,
 * not time: a leader that stood still has looked once. A new leader counts anew.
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

  /** Called once a second. Returns those whose time is over; who is still there comes again when it is over another time. */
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
