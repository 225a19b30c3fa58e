/** How many tasks a worker without `prefetch` holds beyond its handlers, judged by their durations. */
import { limits } from "../../base/limits.ts";

/** The mean duration follows about this many handlers. */
const meanCount = 16;

export class PrefetchWindow {
  /** The handlers that have ended since the last slow one. */
  #quickCount = 0;
  #meanMs = 0;

  handlerEnded(durationMs: number): void {
    if (durationMs > limits.prefetchWaitMaxMs) return this.reset();
    this.#meanMs += (durationMs - this.#meanMs) / Math.min(++this.#quickCount, meanCount);
  }

  /** The handlers must prove quick again. */
  reset(): void {
    this.#quickCount = 0;
  }

  count(concurrency: number): number {
    if (this.#quickCount < limits.prefetchProofCount || this.#meanMs > limits.prefetchWorkMs)
      return 0;
    return Math.min(
      Math.floor((concurrency * limits.prefetchWorkMs) / this.#meanMs),
      // So a mix of quick and slow tasks returns at most two tasks for each one that it finishes.
      2 * this.#quickCount,
      Math.max(0, limits.prefetchMaxCount - concurrency),
    );
  }
}
