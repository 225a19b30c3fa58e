/** A clock that advances with each reading, and lets a test act between slices of work. */
import type { Clock, Timer } from "../../src/base/time/clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";

export class RestlessClock implements Clock {
  readonly #timers = new SimulatedClock();
  readonly #stepMs: number;
  #nowMs = 0;
  /** The number of clock readings since the last turn. `mostLooks` is its maximum so far. */
  looks = 0;
  mostLooks = 0;
  turns = 0;
  onTurn: () => void = () => {};

  /** `stepMs` is the time that passes with each reading. */
  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    this.#nowMs += this.#stepMs;
    this.looks++;
    this.mostLooks = Math.max(this.mostLooks, this.looks);
    return this.#nowMs;
  }

  after(delayMs: number, task: () => void): Timer {
    return this.#timers.after(delayMs, task);
  }

  soon(task: () => void): void {
    this.turns++;
    this.looks = 0;
    this.onTurn();
    queueMicrotask(task);
  }
}
