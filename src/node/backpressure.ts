/**
 * Applies backpressure to buffered and uncommitted operations. At capacity, callers wait in arrival
 * order and their connections are not read, so a burst is slowed instead of rejected. No client can
 * hold on to capacity, because pending operations are always either committed or failed.
 */
import { limits } from "../base/limits.ts";
import type { PipelineLoad } from "../partition/batch-builder.ts";

export class Backpressure {
  readonly #load: PipelineLoad;
  readonly #refuses: () => boolean;
  readonly #maxBytes: number;
  readonly #waiting = new Set<() => void>();
  #serving = false;

  /**
   * `refuses` returns whether operations are being rejected anyway, in which case no caller waits.
   */
  constructor(
    load: PipelineLoad,
    refuses: () => boolean,
    maxBytes: number = limits.pipelineMaxBytes,
  ) {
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
  admits(resume: () => void): boolean {
    if ((this.#serving || this.#waiting.size === 0) && this.#mayProceed()) return true;
    this.#waiting.add(resume);
    return false;
  }

  /** Removes a waiting caller. */
  leave(resume: () => void): void {
    this.#waiting.delete(resume);
  }

  /** Resumes callers while there is capacity. Called after each turn, and when rejections begin. */
  serve(): void {
    if (this.#serving || this.#waiting.size === 0) return;
    this.#serving = true;
    for (const resume of this.#waiting) {
      if (!this.#mayProceed()) break;
      this.#waiting.delete(resume);
      resume();
    }
    this.#serving = false;
  }

  #mayProceed(): boolean {
    return !this.#isOverLimit() || this.#refuses();
  }

  #isOverLimit(): boolean {
    const { bytes, operations } = this.#load;
    return bytes > this.#maxBytes || operations > limits.pipelineMaxOperations;
  }
}
