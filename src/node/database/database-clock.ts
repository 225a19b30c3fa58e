/**
 * A clock that takes its wall time from the database, so that a wrong local clock has no effect.
 */
import type { Clock, Timer } from "../../base/time/clock.ts";

export class DatabaseClock implements Clock {
  readonly #clock: Clock;
  #offsetMs = 0;

  constructor(clock: Clock, wallMs: number) {
    this.#clock = clock;
    this.set(wallMs);
  }

  /**
   * Sets the time reported by the database. Response latency means this clock is never ahead of it.
   */
  set(wallMs: number): void {
    this.#offsetMs = wallMs - this.#clock.monotonicMs();
  }

  wallMs(): number {
    return Math.floor(this.#clock.monotonicMs() + this.#offsetMs);
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  after(delayMs: number, task: () => void, keepsAlive?: boolean): Timer {
    return this.#clock.after(delayMs, task, keepsAlive);
  }

  soon(task: () => void): void {
    this.#clock.soon(task);
  }
}
