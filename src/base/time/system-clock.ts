import type { Clock, Timer } from "./clock.ts";
import { ExactTimer, type TimerHost } from "./exact-timer.ts";

/** The clock of the machine. */
export class SystemClock implements Clock, TimerHost {
  readonly #keepsAlive: boolean;

  /** `keepsAlive`: pending timers keep the process alive, as a reconnecting client needs. */
  constructor(options: { readonly keepsAlive?: boolean } = {}) {
    this.#keepsAlive = options.keepsAlive ?? false;
  }

  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  after(delayMs: number, task: () => void, keepsAlive = this.#keepsAlive): Timer {
    return new ExactTimer(this, delayMs, task, keepsAlive);
  }

  start(stepMs: number, ring: () => void, keepsAlive: boolean): NodeJS.Timeout {
    const step = setTimeout(ring, stepMs);
    if (!keepsAlive) step.unref();
    return step;
  }

  soon(task: () => void): void {
    setImmediate(task);
  }
}
