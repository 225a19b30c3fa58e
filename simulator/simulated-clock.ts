/**
 * Virtual time. It advances only when a test advances it, so hours of simulation take milliseconds
 * and the same calls give the same task order.
 *
 * `soon` tasks run first, in FIFO order. Timers follow by due time and creation, each followed by
 * the `soon` tasks that it caused. Promises are settled by the real event loop, which the async
 * methods yield to once between steps to drain all microtasks. Code that awaits only simulated
 * operations is therefore deterministic.
 */
import { assert } from "../src/base/assert.ts";
import type { Clock, Timer } from "../src/base/time/clock.ts";
import { DriftingWall } from "./drifting-wall.ts";
import { TimerQueue } from "./timer-queue.ts";

/** This many tasks at one instant indicate an endless loop. */
const tasksPerInstantMax = 10_000_000;

export interface SimulatedClockOptions {
  /** Wall time at the start, in milliseconds since 1970. */
  readonly wallMs?: number;
}

export class SimulatedClock implements Clock {
  readonly #wall: DriftingWall;
  readonly #timers = new TimerQueue();
  #nowMs = 0;
  #soon: (() => void)[] = [];
  /** The index of the next task to run in `#soon`. */
  #soonRun = 0;

  constructor(options: SimulatedClockOptions = {}) {
    this.#wall = new DriftingWall(options.wallMs ?? Date.UTC(2026, 0, 1), 0);
  }

  wallMs(): number {
    return this.#wall.at(this.#nowMs);
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, task: () => void): Timer {
    return this.#timers.add(this.#nowMs + Math.max(0, delayMs), task);
  }

  soon(task: () => void): void {
    this.#soon.push(task);
  }

  /** The number of pending timers, excluding cancelled ones. */
  get timerCount(): number {
    return this.#timers.size;
  }

  /** Moves the wall clock alone by `ms`, either way. */
  jumpWall(ms: number): void {
    this.#wall.jump(ms);
  }

  /**
   * From now on the wall clock gains `ratio` of the time that passes: 0.001 is 1 ms per second,
   * negative is slow.
   */
  driftWall(ratio: number): void {
    this.#wall.drift(ratio, this.#nowMs);
  }

  /**
   * Time passes and nothing runs, as during a call that blocks. Timers that fall due meanwhile run
   * late.
   */
  elapse(ms: number): void {
    assert(ms >= 0, "time does not go back");
    this.#nowMs += ms;
  }

  /** Runs ready tasks, and the tasks that they cause, until none is left. Returns their number. */
  runReady(): number {
    let count = 0;
    while (this.#runOne()) {
      count++;
      assert(count < tasksPerInstantMax, "the simulated clock runs without end at one instant");
    }
    return count;
  }

  /** Lets `ms` milliseconds pass and runs all that falls due. */
  advance(ms: number): void {
    const end = this.#nowMs + ms;
    this.runReady();
    while (this.#moveToNextTimer(end)) this.runReady();
    this.#nowMs = Math.max(this.#nowMs, end);
  }

  /**
   * Runs until neither tasks nor timers are left, at most `maxMs` of virtual time; says whether
   * none are left.
   */
  runUntilIdle(options: { maxMs: number }): boolean {
    const end = this.#nowMs + options.maxMs;
    this.runReady();
    while (this.#moveToNextTimer(end)) this.runReady();
    return this.#timers.size === 0;
  }

  /** Like `runReady`, but lets promises settle before, between and after the tasks. */
  async settle(): Promise<void> {
    await yieldToEventLoop();
    while (this.runReady() > 0) await yieldToEventLoop();
  }

  /** Like `advance`, but lets promises settle after every instant. */
  async advanceSettled(ms: number): Promise<void> {
    const end = this.#nowMs + ms;
    await this.settle();
    while (this.#moveToNextTimer(end)) await this.settle();
    this.#nowMs = Math.max(this.#nowMs, end);
  }

  /**
   * Runs until the promise settles and returns its result. Throws if it is still pending when
   * nothing is left to run, or after `maxMs` of virtual time (default one hour).
   */
  async drive<T>(promise: Promise<T>, options: { maxMs?: number } = {}): Promise<T> {
    const end = this.#nowMs + (options.maxMs ?? 3_600_000);
    const state = { settled: false };
    const note = (): void => {
      state.settled = true;
    };
    promise.then(note, note);
    await this.settle();
    while (!state.settled && this.#moveToNextTimer(end)) await this.settle();
    if (!state.settled) {
      throw new Error(
        this.#timers.size === 0
          ? `the promise is open at ${this.#nowMs} ms and nothing is left to run`
          : `the promise is open at ${this.#nowMs} ms, and the next timer is after the limit of ${end} ms`,
      );
    }
    return promise;
  }

  #runOne(): boolean {
    const task = this.#takeSoon() ?? this.#timers.takeDue(this.#nowMs);
    if (task === undefined) return false;
    task();
    return true;
  }

  #takeSoon(): (() => void) | undefined {
    const task = this.#soon[this.#soonRun];
    if (task === undefined) return undefined;
    this.#soonRun++;
    if (this.#soonRun === this.#soon.length) {
      this.#soon = [];
      this.#soonRun = 0;
    }
    return task;
  }

  /**
   * Advances to the next timer due by `endMs`, and returns whether there is one. A timer made late
   * by `elapse` runs now.
   */
  #moveToNextTimer(endMs: number): boolean {
    const due = this.#timers.nextDueMs();
    if (due === undefined || due > endMs) return false;
    this.#nowMs = Math.max(this.#nowMs, due);
    return true;
  }
}

function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}
