/**
 * The clock of the process on one host of a cluster. Beyond {@link ProcessClock}: a call that
 * blocks, as a synchronous fdatasync does, takes the time of this process alone. The task's later
 * timers and messages are delayed by the call's remaining time.
 */
import type { Clock, Timer } from "../../src/base/time/clock.ts";
import { ProcessClock } from "../process-clock.ts";

export class HostClock implements Clock {
  readonly #time: Clock;
  readonly #process: ProcessClock;
  readonly #onTask: () => void;
  /** The delay before a task that is to run soon, as if others ran before it. */
  readonly #turnMs: number;
  /** The time until which this process is blocked in a call. */
  #busyUntilMs = 0;
  /** Likewise for {@link block}. */
  #blockedUntilMs = 0;
  #waiting: (() => void)[] = [];
  /** The latest wall time that the process was shown, as of {@link #shownAtMs}. */
  #shownMs = -Infinity;
  #shownAtMs = 0;

  /** `onTask` is called after each task of the process. */
  constructor(time: Clock, options: { wallOffsetMs: number; onTask: () => void; turnMs?: number }) {
    this.#time = time;
    this.#process = new ProcessClock(time, options);
    this.#onTask = options.onTask;
    this.#turnMs = options.turnMs ?? 0;
  }

  wallMs(): number {
    const blockedMs = Math.max(0, this.#blockedUntilMs - this.#time.monotonicMs());
    const wallMs = this.#process.wallMs() + blockedMs;
    this.#shownMs = Math.max(wallMs, this.latestMs);
    this.#shownAtMs = this.monotonicMs();
    return wallMs;
  }

  /** An upper bound of log time: the latest wall time shown, plus the time elapsed since. */
  get latestMs(): number {
    return this.#shownMs + this.monotonicMs() - this.#shownAtMs;
  }

  monotonicMs(): number {
    return this.#process.monotonicMs() + this.lagMs;
  }

  /** How far the process is ahead of simulated time. It resumes once that much time has passed. */
  get lagMs(): number {
    return Math.max(0, this.#busyUntilMs - this.#time.monotonicMs());
  }

  after(delayMs: number, task: () => void): Timer {
    let cancelled = false;
    const timer = this.#process.after(Math.max(0, delayMs) + this.lagMs, () =>
      this.#run(() => {
        if (!cancelled) task();
      }),
    );
    return {
      cancel: () => {
        cancelled = true;
        timer.cancel();
      },
    };
  }

  soon(task: () => void): void {
    const waitMs = this.lagMs + this.#turnMs;
    if (waitMs > 0) this.#process.after(waitMs, () => this.#run(task));
    else this.#process.soon(() => this.#run(task));
  }

  /** Blocks this process for `ms`. */
  elapse(ms: number): void {
    this.#busyUntilMs = this.#time.monotonicMs() + this.lagMs + ms;
  }

  /** Like {@link elapse}, for a call that is long enough to show on the wall clock. */
  block(ms: number): void {
    this.elapse(ms);
    this.#blockedUntilMs = this.#busyUntilMs;
  }

  jumpWall(ms: number): void {
    this.#process.jumpWall(ms);
  }

  driftWall(ratio: number): void {
    this.#process.driftWall(ratio);
  }

  pause(): void {
    this.#process.pause();
  }

  /** See {@link ProcessClock.maybeSuspend}. A blocking call goes on afterwards. */
  suspend(ms: number): void {
    if (!this.#process.maybeSuspend(ms)) return;
    this.#busyUntilMs += ms;
    this.#blockedUntilMs += ms;
  }

  resume(): void {
    this.#process.resume();
  }

  /** Cancels all current and future tasks of this process. */
  kill(): void {
    this.#process.kill();
    this.#waiting = [];
  }

  #run(task: () => void): void {
    const { lagMs } = this;
    if (lagMs === 0 && this.#waiting.length === 0) {
      task();
      this.#onTask();
      return;
    }
    this.#waiting.push(task);
    if (this.#waiting.length === 1) this.#process.after(lagMs, () => this.#runWaiting());
  }

  #runWaiting(): void {
    for (;;) {
      const { lagMs } = this;
      if (lagMs > 0) {
        this.#process.after(lagMs, () => this.#runWaiting());
        return;
      }
      // The task stays queued while it runs, so that new tasks cannot overtake the waiting ones.
      const task = this.#waiting[0];
      if (task === undefined) return;
      task();
      this.#waiting.shift();
      this.#onTask();
    }
  }
}
