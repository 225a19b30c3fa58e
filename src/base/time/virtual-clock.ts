/**
 * A manual clock for tests of programs that use Truba. Hours of delays, leases, expiries and
 * repeats pass instantly, and nothing falls due by accident.
 *
 *     const clock = new VirtualClock();
 *     await using db = await open({ memory: true, clock });
 *     ...
 *     await clock.advance("1h");
 *
 * A node checks its disk, its memory and the wall clock every second. In virtual time these change
 * only through an event: a call of `advance` or `shiftWall`, or an ordinary timer. So periodic
 * checks run on time for a few seconds after each event, and are then postponed until the next one.
 */
import { guardMethods } from "../surplus-arguments.ts";
import type { Clock, Timer } from "./clock.ts";
import { durationExamples, durationSuggestion, readDuration } from "./duration.ts";
import { TrubaError } from "../errors.ts";
import { shown } from "../shown-value.ts";

interface PendingTimer {
  readonly setAt: number;
  readonly at: number;
  /** Later than `at` only for a periodic check, which may be postponed. */
  readonly latestAt: number;
  readonly task: () => void;
}

/** After this many idle event loop turns, all pending work is considered finished. */
const quietTurns = 3;

/** Checks scheduled this soon after an event run on time, since one may start work for another. */
const settleMs = 2_000;

/** A clock for tests that moves only through {@link VirtualClock.advance}. */
export class VirtualClock implements Clock {
  static {
    guardMethods(this, "clock", { only: ["advance", "shiftWall"] });
  }

  readonly #startMs: number;
  #elapsedMs = 0;
  #shiftMs = 0;
  /** The monotonic time of the last event. */
  #eventMs = 0;
  #soon = 0;
  readonly #timers = new Set<PendingTimer>();

  /** `startMs`: the initial wall time, in milliseconds since 1970. */
  constructor(startMs = Date.UTC(2026, 0, 1)) {
    this.#startMs = startMs;
  }

  /**
   * The wall time, in milliseconds since 1970.
   * @example const now = new Date(clock.wallMs());
   */
  wallMs(): number {
    return Math.floor(this.#startMs + this.#shiftMs + this.#elapsedMs);
  }

  /**
   * The total time by which the clock has been advanced, in milliseconds.
   * @example const elapsedMs = clock.monotonicMs();
   */
  monotonicMs(): number {
    return this.#elapsedMs;
  }

  /**
   * Runs `task` once, when the clock has advanced by `delayMs`.
   * @example const timer = clock.after(60_000, () => console.log("a minute has passed"));
   */
  after(delayMs: number, task: () => void): Timer {
    return this.#set(delayMs, task, delayMs);
  }

  /**
   * Like {@link after}, but `task` may be postponed during idle time, up to `latestMs` from now.
   * @example clock.afterOrLater(1000, () => console.log("still idle"), 60_000);
   */
  afterOrLater(delayMs: number, task: () => void, latestMs: number): Timer {
    return latestMs > delayMs ? this.#set(delayMs, task, latestMs) : this.after(delayMs, task);
  }

  /**
   * Runs `task` in the next event loop turn, without advancing the clock.
   * @example await new Promise<void>((resolve) => clock.soon(resolve));
   */
  soon(task: () => void): void {
    this.#soon++;
    setImmediate(() => {
      this.#soon--;
      task();
    });
  }

  /**
   * Advances the clock by a number of milliseconds, or by a duration such as `"3d"`. Runs each due
   * timer at its scheduled time, and waits for the work that it starts. Rejects with TrubaError
   * BADVALUE for an invalid duration.
   * @example await clock.advance("3d");
   */
  async advance(duration: number | string): Promise<void> {
    const end = this.#elapsedMs + advanceMs(duration);
    this.#eventMs = this.#elapsedMs;
    await this.#untilIdle();
    for (let next = this.#first(end); next !== undefined; next = this.#first(end)) {
      this.#elapsedMs = Math.max(this.#elapsedMs, this.#runsAt(next, end));
      if (this.#elapsedMs >= next.latestAt) this.#eventMs = this.#elapsedMs;
      this.#timers.delete(next);
      next.task();
      await this.#untilIdle();
    }
    this.#elapsedMs = end;
    await this.#untilIdle();
  }

  /**
   * Shifts only the wall time by `ms`, like a system clock change. Nothing runs until `advance`.
   * @example clock.shiftWall(-3_600_000); // the system clock is set back by an hour
   */
  shiftWall(ms: number): void {
    this.#shiftMs += ms;
    this.#eventMs = this.#elapsedMs;
  }

  #set(delayMs: number, task: () => void, latestMs: number): Timer {
    const setAt = this.#elapsedMs;
    const at = setAt + Math.max(0, delayMs);
    const timer = { setAt, at, latestAt: Math.max(at, setAt + latestMs), task };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  /** The next timer to run up to `end`. A tie goes to the timer that was set first. */
  #first(end: number): PendingTimer | undefined {
    let first: PendingTimer | undefined;
    let firstAt = Infinity;
    for (const each of this.#timers) {
      const at = this.#runsAt(each, end);
      if (each.at > end || at >= firstAt) continue;
      first = each;
      firstAt = at;
    }
    return first;
  }

  /** When a timer runs. A postponed check waits for `end`, unless a new event makes it overdue. */
  #runsAt({ setAt, at, latestAt }: PendingTimer, end: number): number {
    return setAt > this.#eventMs + settleMs ? Math.min(latestAt, end) : at;
  }

  async #untilIdle(): Promise<void> {
    for (let quiet = 0; quiet < quietTurns; quiet = this.#soon === 0 ? quiet + 1 : 0)
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
  }
}

/** Unlike other durations, a number is not rounded, because monotonic time is fractional. */
function advanceMs(duration: number | string): number {
  const isText = typeof duration === "string";
  const ms = isText ? readDuration(duration) : duration;
  if (ms !== undefined && Number.isFinite(ms) && ms >= 0) return ms;
  throw new TrubaError(
    "BADVALUE",
    `the time to advance is ${shown(duration)}; it must be a non-negative number of milliseconds, or a duration such as ${durationExamples}${isText ? durationSuggestion(duration) : ""}`,
  );
}
