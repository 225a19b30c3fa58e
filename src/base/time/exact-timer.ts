/**
 * Wraps `setTimeout`, which may fire slightly early, and fires immediately for delays beyond 2^31 -
 * 1 ms. After a stall (SIGSTOP, a paused machine) an overdue task waits one more event loop turn.
 * Otherwise an idle timeout would fire before the sockets were read.
 */
import { type Timer, processStallMs } from "./clock.ts";

const stepMaxMs = 2 ** 31 - 1;

/** The clock functions that a timer needs. */
export interface TimerHost {
  monotonicMs(): number;
  soon(task: () => void): void;
  /** The platform's `setTimeout`. */
  start(stepMs: number, callback: () => void, keepsAlive: boolean): NodeJS.Timeout;
}

export class ExactTimer implements Timer {
  readonly #host: TimerHost;
  readonly #dueMs: number;
  readonly #task: () => void;
  readonly #keepsAlive: boolean;
  readonly #onTimeout = (): void => this.#check();
  #step: NodeJS.Timeout;
  #isDone = false;

  constructor(host: TimerHost, delayMs: number, task: () => void, keepsAlive = false) {
    this.#host = host;
    this.#task = task;
    this.#keepsAlive = keepsAlive;
    this.#dueMs = host.monotonicMs() + Math.max(0, delayMs);
    this.#step = host.start(stepOf(delayMs), this.#onTimeout, keepsAlive);
  }

  cancel(): void {
    this.#isDone = true;
    clearTimeout(this.#step);
  }

  #check(): void {
    const leftMs = this.#dueMs - this.#host.monotonicMs();
    if (leftMs > 0)
      this.#step = this.#host.start(stepOf(leftMs), this.#onTimeout, this.#keepsAlive);
    else if (leftMs < -processStallMs) this.#host.soon(() => this.#run());
    else this.#run();
  }

  #run(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#task();
  }
}

/** Rounds up, because `setTimeout` would truncate a fractional delay. */
function stepOf(leftMs: number): number {
  return Math.min(Math.ceil(Math.max(0, leftMs)), stepMaxMs);
}
