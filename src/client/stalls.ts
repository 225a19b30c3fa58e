/**
 * Remembers that the event loop stood still for long enough to endanger a lease. The usual cause is
 * a handler that works synchronously, and a bare LEASELOST would never point to it.
 */
import { TrubaError } from "../base/errors.ts";
import type { Clock } from "../base/time/clock.ts";

/** For how long after a stall it is taken as the cause of a loss. */
const recentMs = 10_000;
/** The time that the node gets to say whether work has outlasted a stall. */
const answerMs = 1_000;

export class Stalls {
  readonly #clock: Clock;
  #lengthMs = 0;
  #endedMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Notes a stall if a periodic check, due at the monotonic time `dueMs`, is late by half a lease.
   * Returns whether one has just ended. A node in this process has then stalled too, and may not
   * have ended the leases yet, so the client must not give them up by itself.
   */
  noteCheck(dueMs: number, leaseMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - dueMs >= leaseMs / 2) {
      this.#lengthMs = Math.round(nowMs - dueMs);
      this.#endedMs = nowMs;
    }
    return nowMs - this.#endedMs < answerMs;
  }

  /** Adds the stall to an error that reports lost work. Returns other errors unchanged. */
  explained(error: unknown): unknown {
    const isRecent = this.#clock.monotonicMs() - this.#endedMs < recentMs;
    if (!(error instanceof TrubaError) || !isRecent) return error;
    if (error.code !== "LEASELOST" && error.code !== "FENCED" && error.code !== "REPEATLIMIT")
      return error;
    const setting = error.code === "LEASELOST" ? "lease" : "silence";
    const text = `${error.message}; the event loop was blocked for at least ${this.#lengthMs} ms, so move synchronous work to a worker thread, or set a longer ${setting}`;
    return new TrubaError(error.code, text, { cause: error });
  }
}
