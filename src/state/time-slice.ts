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
    await nextTurn(this.#clock);
    this.restart();
  }

  /** Starts a new slice. Call it after an await that already yielded to the event loop. */
  restart(): void {
    this.#endMs = this.#clock.monotonicMs() + limits.backgroundSliceMs;
  }
}
