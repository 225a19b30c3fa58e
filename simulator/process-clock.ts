/**
 * The clock of one simulated process. It shares the time line of a {@link SimulatedClock} with the
 * other processes and has a wall clock of its own. Its tasks and timers die with it.
 */
import type { Clock, Timer } from "../src/base/time/clock.ts";
import { DriftingWall } from "./drifting-wall.ts";

export class ProcessClock implements Clock {
  readonly #time: Clock;
  readonly #wall: DriftingWall;
  #state: "running" | "paused" | "suspended" | "dead" = "running";
  /** Tasks that came due during a pause, in order. Later tasks queue behind them. */
  #held: (() => void)[] = [];
  /** The time that the monotonic clock has missed. See {@link maybeSuspend}. */
  #asleepMs = 0;

  constructor(time: Clock, options: { wallOffsetMs?: number } = {}) {
    this.#time = time;
    this.#wall = new DriftingWall(time.wallMs() + (options.wallOffsetMs ?? 0), time.monotonicMs());
  }

  wallMs(): number {
    return this.#wall.at(this.#time.monotonicMs());
  }

  monotonicMs(): number {
    return this.#time.monotonicMs() - this.#asleepMs;
  }

  after(delayMs: number, task: () => void): Timer {
    let cancelled = false;
    const dueMs = this.monotonicMs() + delayMs;
    const asleepMs = this.#asleepMs;
    const guarded = (): void => {
      if (cancelled) return;
      if (this.#asleepMs === asleepMs) task();
      else timer = this.after(Math.max(0, dueMs - this.monotonicMs()), task);
    };
    let timer = this.#time.after(delayMs, () => this.#run(guarded));
    return {
      cancel: () => {
        cancelled = true;
        timer.cancel();
      },
    };
  }

  soon(task: () => void): void {
    this.#time.soon(() => this.#run(task));
  }

  jumpWall(ms: number): void {
    this.#wall.jump(ms);
  }

  driftWall(ratio: number): void {
    this.#wall.drift(ratio, this.#time.monotonicMs());
  }

  /** Like SIGSTOP: time passes, but nothing runs until `resume`. */
  pause(): void {
    if (this.#state === "running") this.#state = "paused";
  }

  /** Like a laptop's sleep: a pause of `ms` that only the wall clock shows. It must be running. */
  maybeSuspend(ms: number): boolean {
    if (this.#state !== "running") return false;
    this.#state = "suspended";
    this.#time.after(ms, () => {
      if (this.#state === "dead") return;
      this.#asleepMs += ms;
      this.#state = "paused";
      this.resume();
    });
    return true;
  }

  resume(): void {
    if (this.#state !== "paused") return;
    this.#state = "running";
    this.#time.soon(() => this.#runHeld());
  }

  /** Like SIGKILL: no task of this process runs again. */
  kill(): void {
    this.#state = "dead";
    this.#held = [];
  }

  #run(task: () => void): void {
    if (this.#state === "running" && this.#held.length === 0) task();
    else if (this.#state !== "dead") this.#held.push(task);
  }

  #runHeld(): void {
    while (this.#state === "running") {
      const task = this.#held.shift();
      if (task === undefined) return;
      task();
    }
  }
}
