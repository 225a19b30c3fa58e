/**
 * Backpressure on gathered and uncommitted operations. Without room, callers wait first come first
 * served, and their connections are not read: a burst is slowed, not refused. Room never depends on
 * a client, since pending operations are either committed or given up.
 */
import { limits } from "../base/limits.ts";
import type { PipelineLoad } from "../partition/gather.ts";

export class Room {
  readonly #load: PipelineLoad;
  readonly #refuses: () => boolean;
  readonly #maxBytes: number;
  readonly #waiting = new Set<() => void>();
  #serving = false;

  /** `refuses`: whether operations are refused anyway; then no caller waits. */
  constructor(
    load: PipelineLoad,
    refuses: () => boolean,
    maxBytes: number = limits.pipelineMaxBytes,
  ) {
    this.#maxBytes = maxBytes;
    this.#load = load;
    this.#refuses = refuses;
  }

  /** Callers that wait. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** Whether {@link admits} has to be asked. */
  get isTight(): boolean {
    return this.#waiting.size > 0 || this.#isOver();
  }

  /** Whether an operation may come now. If not, `goOn` is queued and called once, to retry. */
  admits(goOn: () => void): boolean {
    if ((this.#serving || this.#waiting.size === 0) && this.#isFree()) return true;
    this.#waiting.add(goOn);
    return false;
  }

  /** The caller waits no more. */
  leave(goOn: () => void): void {
    this.#waiting.delete(goOn);
  }

  /** Resumes callers while there is room. Called after each turn, and when refusals begin. */
  serve(): void {
    if (this.#serving || this.#waiting.size === 0) return;
    this.#serving = true;
    for (const goOn of this.#waiting) {
      if (!this.#isFree()) break;
      this.#waiting.delete(goOn);
      goOn();
    }
    this.#serving = false;
  }

  #isFree(): boolean {
    return !this.#isOver() || this.#refuses();
  }

  #isOver(): boolean {
    const { bytes, operations } = this.#load;
    return bytes > this.#maxBytes || operations > limits.pipelineMaxOperations;
  }
}
