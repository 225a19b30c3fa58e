/**
 * Chooses where the log's writes and syncs run, based on their measured duration. On a fast disk
 * they are synchronous, which saves the hop to the thread pool. On a slow disk, or for large
 * batches, they use the pool, so that the event loop is not blocked.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/** The weight of the newest measurement in the moving average. */
const averageWeight = 1 / 8;

export class SyncMode {
  current: "sync" | "pool" = "sync";
  /** Moving average of the time for a write and its sync. */
  averageMs = 0;
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The monotonic time until which the disk is treated as slow after a stall. */
  #slowUntilMs = 0;
  #pooledSinceMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Records that a write and its sync took `ms`, and switches the mode if needed. */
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
    // A pooled duration includes two waits for the event loop. Under load the average therefore
    // stays high even on a fast disk, and only the fastest writes show the disk's real speed.
    const isRetry = nowMs >= this.#pooledSinceMs + limits.walSyncRetryMs;
    const fastestMs = isRetry ? Math.min(ms, this.averageMs) : this.averageMs;
    if (fastestMs >= limits.walSyncFastMs || nowMs < this.#slowUntilMs) return;
    this.current = "sync";
    this.averageMs = fastestMs;
  }
}
