/**
 * Applies backpressure to buffered and uncommitted operations. At capacity, callers wait in arrival
 * order and their connections are not read, so a burst is slowed instead of rejected. No client can
 * hold on to capacity, because pending operations are always either committed or failed.
 *
 * A partition without a majority keeps its operations for some seconds before it fails them.
 * Meanwhile the callers of other partitions pass its callers, and use a reserve of the same size.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { PipelineLoad } from "../../partition/batch-builder.ts";

/** The partition that a caller writes to. */
export interface Destination {
  /** Whether its pending operations are not completing. */
  readonly isStuck: boolean;
}

export class Backpressure {
  readonly #load: PipelineLoad;
  readonly #refuses: () => boolean;
  readonly #maxBytes: number;
  readonly #destinations: readonly Destination[];
  readonly #waiting = new Map<() => void, Destination | undefined>();
  /** The number of waiting callers of each destination. */
  readonly #counts = new Map<Destination | undefined, number>();
  #serving = false;

  /**
   * `refuses` returns whether operations are being rejected anyway, in which case no caller waits.
   */
  constructor(
    load: PipelineLoad,
    refuses: () => boolean,
    maxBytes: number = limits.pipelineMaxBytes,
    destinations: readonly Destination[] = [],
  ) {
    this.#destinations = destinations;
    this.#maxBytes = maxBytes;
    this.#load = load;
    this.#refuses = refuses;
  }

  /** The number of waiting callers. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** Whether callers must check {@link admits}. */
  get isTight(): boolean {
    return this.#waiting.size > 0 || this.#isOverLimit();
  }

  /** Whether an operation may be submitted. If not, `resume` is queued and later called once. */
  admits(resume: () => void, destination?: Destination): boolean {
    if ((this.#serving || this.#waiting.size === 0) && this.#mayProceed()) return true;
    const count = this.#counts.get(destination) ?? 0;
    const isNext = this.#serving || count === 0;
    if (isNext && destination?.isStuck === false && this.#hasReserve()) return true;
    if (this.#waiting.has(resume)) return false;
    this.#waiting.set(resume, destination);
    this.#counts.set(destination, count + 1);
    return false;
  }

  /** Removes a waiting caller. */
  leave(resume: () => void): void {
    const destination = this.#waiting.get(resume);
    if (this.#waiting.delete(resume))
      this.#counts.set(destination, must(this.#counts.get(destination)) - 1);
  }

  /** Resumes callers while there is capacity. Called after each turn, and when rejections begin. */
  serve(): void {
    if (this.#serving || this.#waiting.size === 0) return;
    this.#serving = true;
    for (const resume of this.#waiting.keys()) {
      if (!this.#mayProceed()) break;
      this.leave(resume);
      resume();
    }
    for (const [resume, destination] of this.#waiting) {
      if (!this.#hasReserve()) break;
      if (destination?.isStuck !== false) continue;
      this.leave(resume);
      resume();
    }
    this.#serving = false;
  }

  #mayProceed(): boolean {
    return !this.#isOverLimit() || this.#refuses();
  }

  #hasReserve(): boolean {
    return !this.#isOverLimit(2) && this.#destinations.some(({ isStuck }) => isStuck);
  }

  #isOverLimit(factor = 1): boolean {
    const { bytes, operations } = this.#load;
    return bytes > factor * this.#maxBytes || operations > factor * limits.pipelineMaxOperations;
  }
}
