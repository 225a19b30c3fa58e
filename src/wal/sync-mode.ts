/**
 * Decides by their times where the log's writes and syncs run. On a fast disk they are synchronous,
 * which saves the hop to the thread pool. On a slow disk, or for large batches, they use the pool,
 * so that the event loop goes on meanwhile.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/** Part of the newest measurement in the average. */
const averageWeight = 1 / 8;

export class SyncMode {
  current: "sync" | "pool" = "sync";
  /** Moving average of the time for a write and its sync. */
  averageMs = 0;
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Until then (monotonic) the disk is not trusted to be fast. */
  #slowUntilMs = 0;
  #pooledSinceMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** A write and its sync took `ms`. */
  measured(ms: number): void {
    this.averageMs += (ms - this.averageMs) * averageWeight;
    if (this.current === "sync" && this.averageMs <= limits.walSyncSlowMs) return;
    const nowMs = this.#clock.monotonicMs();
    if (ms >= limits.walSyncStallMs) this.#slowUntilMs = nowMs + limits.walSyncWaryMs;
    if (this.current === "sync") {
      this.current = "pool";
      this.#pooledSinceMs = nowMs;
      return;
    }
    // A pooled time includes two waits for the event loop. Under load the average therefore stays
    // high on a fast disk too, and only the fastest writes show the disk's own speed.
    const isRetry = nowMs >= this.#pooledSinceMs + limits.walSyncRetryMs;
    const fastestMs = isRetry ? Math.min(ms, this.averageMs) : this.averageMs;
    if (fastestMs >= limits.walSyncFastMs || nowMs < this.#slowUntilMs) return;
    this.current = "sync";
    this.averageMs = fastestMs;
  }
}
