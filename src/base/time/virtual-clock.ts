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
 * only by an event: a call of `advance` or `shiftWall`, or a timer that cannot wait. So checks run
 * on time for a few seconds after each event, and are then postponed until the next one.
 */
import type { Clock, Timer } from "./clock.ts";
import { durationExamples, meantDuration, readDuration } from "./duration.ts";
import { TrubaError } from "../errors.ts";
import { shown } from "../shown-value.ts";

interface PendingTimer {
  readonly setAt: number;
  readonly at: number;
  /** Later than `at` only for a check. */
  readonly latestAt: number;
  readonly task: () => void;
}

/** After so many idle turns of the event loop, all work counts as finished. */
const quietTurns = 3;

/** Checks set within this time after an event run on time: one may start work for the next. */
const settleMs = 2_000;

/** A clock for tests, which moves by {@link VirtualClock.advance} only. */
export class VirtualClock implements Clock {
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

  /** The wall time, in milliseconds since 1970. */
  wallMs(): number {
    return Math.floor(this.#startMs + this.#shiftMs + this.#elapsedMs);
  }

  /** Milliseconds by which it was advanced so far. */
  monotonicMs(): number {
    return this.#elapsedMs;
  }

  /** Runs `task` once when it has been advanced so far. */
  after(delayMs: number, task: () => void): Timer {
    return this.#set(delayMs, task, delayMs);
  }

  /** As {@link after}, but idle time may postpone `task`, until `latestMs` from now. */
  afterOrLater(delayMs: number, task: () => void, latestMs: number): Timer {
    return latestMs > delayMs ? this.#set(delayMs, task, latestMs) : this.after(delayMs, task);
  }

  /** Runs `task` one turn of the event loop later, whatever the time. */
  soon(task: () => void): void {
    this.#soon++;
    setImmediate(() => {
      this.#soon--;
      task();
    });
  }

  /**
   * Advances by milliseconds, or by text with units such as `"3d"`. Runs each due timer at its
   * time, and waits for the work that it starts. Rejects with TrubaError BADVALUE.
   */
  async advance(duration: number | string): Promise<void> {
    const end = this.#elapsedMs + advanceMs(duration);
    this.#eventMs = this.#elapsedMs;
    await this.#rest();
    for (let next = this.#first(end); next !== undefined; next = this.#first(end)) {
      this.#elapsedMs = Math.max(this.#elapsedMs, this.#runsAt(next, end));
      if (this.#elapsedMs >= next.latestAt) this.#eventMs = this.#elapsedMs;
      this.#timers.delete(next);
      next.task();
      await this.#rest();
    }
    this.#elapsedMs = end;
    await this.#rest();
  }

  /** Shifts only the wall time, as sleep or a clock change does. Nothing runs until `advance`. */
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

  /** The next timer to run up to `end`. Of those with one time, the one that was set first. */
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

  /** An event before `end` makes a postponed check overdue, so that it runs right after it. */
  #runsAt({ setAt, at, latestAt }: PendingTimer, end: number): number {
    return setAt > this.#eventMs + settleMs ? Math.min(latestAt, end) : at;
  }

  async #rest(): Promise<void> {
    for (let quiet = 0; quiet < quietTurns; quiet = this.#soon === 0 ? quiet + 1 : 0)
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
  }
}

/** Unlike other durations, a number keeps its fraction, as monotonic time has one. */
function advanceMs(duration: number | string): number {
  const isText = typeof duration === "string";
  const ms = isText ? readDuration(duration) : duration;
  if (ms !== undefined && Number.isFinite(ms) && ms >= 0) return ms;
  throw new TrubaError(
    "BADVALUE",
    `the time to advance is ${shown(duration)}; it must be a number of milliseconds from 0 on, or text with units such as ${durationExamples}${isText ? meantDuration(duration) : ""}`,
  );
}
