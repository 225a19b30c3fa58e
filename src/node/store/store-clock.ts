/** A clock whose wall time is the store's, so that a wrong clock of one machine changes nothing. */
import type { Clock, Timer } from "../../base/time/clock.ts";

export class StoreClock implements Clock {
  readonly #clock: Clock;
  #offsetMs = 0;

  constructor(clock: Clock, wallMs: number) {
    this.#clock = clock;
    this.set(wallMs);
  }

  /** The store has said this time. The answer took a while, so this clock is never ahead of it. */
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
