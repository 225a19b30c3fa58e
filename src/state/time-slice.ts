import { nextTurn } from "../base/time/clock.ts";
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/**
 * Splits long work into time slices, between which the event loop serves requests. A checkpoint of
 * any size therefore adds at most one slice to a request's latency.
 */
export class TimeSlice {
  readonly #clock: Clock;
  #endMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.monotonicMs() + limits.backgroundSliceMs;
  }

  isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** Resolves in a later turn of the event loop, at the start of a new slice. */
  async yieldToEventLoop(): Promise<void> {
    const resumeAtMs = this.#endMs + limits.backgroundSliceMs;
    let turnsCount = 0;
    let nowMs: number;
    do {
      await nextTurn(this.#clock);
      nowMs = this.#clock.monotonicMs();
    } while (nowMs < resumeAtMs && ++turnsCount < limits.backgroundYieldMaxTurns);
    this.#endMs = nowMs + limits.backgroundSliceMs;
  }

  /** Starts a new slice. Call it after an await that already yielded to the event loop. */
  restart(): void {
    this.#endMs = this.#clock.monotonicMs() + limits.backgroundSliceMs;
  }
}
