/**
 * A timer over `setTimeout`, which may fire a little early, and fires at once beyond 2^31 - 1 ms.
 * After a stall (SIGSTOP, a paused machine) a late task waits one more turn. Otherwise an idle
 * timeout would fire before the sockets were read.
 */
import { type Timer, standstillMs } from "./clock.ts";

const stepMaxMs = 2 ** 31 - 1;

/** The clock functions that its timers use. */
export interface TimerHost {
  monotonicMs(): number;
  soon(task: () => void): void;
  /** `setTimeout` of the platform. */
  start(stepMs: number, ring: () => void, keepsAlive: boolean): NodeJS.Timeout;
}

export class ExactTimer implements Timer {
  readonly #host: TimerHost;
  readonly #dueMs: number;
  readonly #task: () => void;
  readonly #keepsAlive: boolean;
  readonly #ring = (): void => this.#look();
  #step: NodeJS.Timeout;
  #over = false;

  constructor(host: TimerHost, delayMs: number, task: () => void, keepsAlive = false) {
    this.#host = host;
    this.#task = task;
    this.#keepsAlive = keepsAlive;
    this.#dueMs = host.monotonicMs() + Math.max(0, delayMs);
    this.#step = host.start(stepOf(delayMs), this.#ring, keepsAlive);
  }

  cancel(): void {
    this.#over = true;
    clearTimeout(this.#step);
  }

  #look(): void {
    const leftMs = this.#dueMs - this.#host.monotonicMs();
    if (leftMs > 0) this.#step = this.#host.start(stepOf(leftMs), this.#ring, this.#keepsAlive);
    else if (leftMs < -standstillMs) this.#host.soon(() => this.#run());
    else this.#run();
  }

  #run(): void {
    if (this.#over) return;
    this.#over = true;
    this.#task();
  }
}

/** Whole, so that it is not cut to less. */
function stepOf(leftMs: number): number {
  return Math.min(Math.ceil(Math.max(0, leftMs)), stepMaxMs);
}
