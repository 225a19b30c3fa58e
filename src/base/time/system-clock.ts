import type { Clock, Timer } from "./clock.ts";
import { ExactTimer, type TimerHost } from "./exact-timer.ts";

/** The system clock in Node.js. */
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

  start(stepMs: number, callback: () => void, keepsAlive: boolean): NodeJS.Timeout {
    const step = setTimeout(callback, stepMs);
    if (!keepsAlive) step.unref();
    return step;
  }

  soon(task: () => void): void {
    setImmediate(task);
  }
}
