/**
 * A manual clock for tests of programs that use Truba. Hours of delays, leases, expiries and
 * repeats pass instantly, and nothing falls due by accident.
 *
 *     const clock = new VirtualClock();
 *     await using db = await open({ memory: true, clock });
 *     ...
 *     await clock.advance("1h");
 *     const result = await clock.until(orders.result(id));
 *
 * A node checks its disk, its memory and the wall clock every second. In virtual time these change
 * only through an event: a call of `advance` or `shiftWall`, or an ordinary timer. So periodic
 * checks run on time for a few seconds after each event, and are then postponed until the next one.
 */
import { limits } from "../limits.ts";
import { guardMethods } from "../surplus-arguments.ts";
import { type Clock, type ClockUser, type Timer } from "./clock.ts";
import { durationExamples, durationSuggestion, readDuration } from "./duration.ts";
import { SystemClock } from "./system-clock.ts";
import {
  epochMsOf,
  type TemporalDuration,
  temporalDurationMs,
  type TemporalTime,
} from "./temporal.ts";
import { TrubaError } from "../errors.ts";
import { shown } from "../shown-value.ts";

interface PendingTimer {
  readonly setAt: number;
  readonly at: number;
  /** Later than `at` only for a periodic check, which may be postponed. */
  readonly latestAt: number;
  readonly task: () => void;
}

/** Options of {@link VirtualClock.until}. */
export interface UntilOptions {
  /** The limit in real time: milliseconds, or a duration such as `"1m"`. Default 20 s. */
  readonly timeout?: number | string | TemporalDuration | undefined;
}

/** After this many idle event loop turns, all pending work is considered finished. */
const quietTurns = 3;

/** Checks scheduled this soon after an event run on time, since one may start work for another. */
const settleMs = 2_000;

/** A run without a deadline is stored with the longest delay, which is not a real due time. */
const horizonMs = limits.delayMaxMs / 2;

/** A clock for tests that moves only through {@link VirtualClock.advance} and `until`. */
export class VirtualClock implements Clock {
  static {
    guardMethods(this, "clock", { only: ["advance", "until", "shiftWall"] });
  }

  readonly #startMs: number;
  #elapsedMs = 0;
  #shiftMs = 0;
  /** The monotonic time of the last event. */
  #eventMs = 0;
  #soon = 0;
  readonly #timers = new Set<PendingTimer>();
  readonly #users = new Set<ClockUser>();
  /** The timers that the program has set while a handler was running, as a fake service does. */
  readonly #handlerTimers = new Set<PendingTimer>();
  #isCalledByDatabase = false;

  /** `start`: the initial wall time, as a `Time` or in milliseconds since 1970. */
  constructor(start: number | Date | TemporalTime = Date.UTC(2026, 0, 1)) {
    this.#startMs = epochMsOf(start, "the start of VirtualClock") ?? (start as number);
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
   * Runs `task` once, when the clock has advanced by `delayMs`, which is milliseconds or a duration.
   * @example const timer = clock.after(60_000, () => console.log("a minute has passed"));
   */
  after(delayMs: number | string | TemporalDuration, task: () => void): Timer {
    if (typeof task !== "function")
      throw new TrubaError(
        "BADVALUE",
        `the task of after is ${shown(task)}; it must be a function`,
      );
    const ms = typeof delayMs === "number" ? delayMs : exactMs(delayMs, "the delay of after");
    return this.#set(ms, task, ms);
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
  async advance(duration: number | string | TemporalDuration): Promise<void> {
    const end = this.#elapsedMs + exactMs(duration, "the time to advance");
    this.#eventMs = this.#elapsedMs;
    await this.#untilIdle();
    for (let next = this.#first(end); next !== undefined; next = this.#first(end)) {
      this.#fire(next, end);
      await this.#untilIdle();
    }
    this.#elapsedMs = end;
    await this.#untilIdle();
  }

  /**
   * Advances the clock until `promise` settles, and settles like it. Time stands still while a step
   * or handler is running, unless that waits for a timer of this clock. If nothing is left that
   * could settle the promise, it rejects with an Error that says what the runs wait for.
   * @example const parcel = await clock.until(orders.result("order-7"));
   */
  async until<T>(promise: PromiseLike<T>, options?: UntilOptions): Promise<T> {
    const timeoutMs = untilTimeoutMs(promise, options);
    const real = new SystemClock();
    const startMs = real.monotonicMs();
    let isSettled = false;
    const settle = (): boolean => (isSettled = true);
    promise.then(settle, settle);
    this.#eventMs = this.#elapsedMs;
    for (let busyAtMs = startMs; ;) {
      // This also waits for real I/O. A real timer would not do, since a test may have faked those.
      await this.#untilIdle();
      if (isSettled) return promise;
      const nowMs = real.monotonicMs();
      const isWorking = this.#hasRealWork();
      const next = this.#first(Infinity);
      const hasNext = next && this.#runsAt(next, Infinity) < this.#elapsedMs + horizonMs;
      if (isWorking || hasNext) busyAtMs = nowMs;
      if (nowMs - startMs > timeoutMs)
        throw await this.#unsettled(
          `the promise has not settled within ${timeoutMs} ms of real time (timeout)${isWorking ? "; a step or handler is still running, and only clock.advance moves the time past it" : ""}`,
        );
      // The promise may depend on a little real I/O outside the handlers.
      if (nowMs - busyAtMs > limits.clockIdleMs)
        throw await this.#unsettled("nothing is due that could settle the promise");
      if (hasNext && !isWorking) this.#fire(next, Infinity);
    }
  }

  /** @internal */
  forDatabase(): Clock {
    const own = (set: () => Timer): Timer => {
      this.#isCalledByDatabase = true;
      const timer = set();
      this.#isCalledByDatabase = false;
      return timer;
    };
    return {
      wallMs: () => this.wallMs(),
      monotonicMs: () => this.monotonicMs(),
      after: (delayMs, task) => own(() => this.after(delayMs, task)),
      afterOrLater: (delayMs, task, latestMs) =>
        own(() => this.afterOrLater(delayMs, task, latestMs)),
      soon: (task) => this.soon(task),
      watch: (user) => {
        this.#users.add(user);
        return () => void this.#users.delete(user);
      },
    };
  }

  /**
   * Shifts only the wall time by `ms`, like a system clock change. Nothing runs until `advance`.
   * @example clock.shiftWall(-3_600_000); // the system clock is set back by an hour
   */
  shiftWall(ms: number | TemporalDuration): void {
    this.#shiftMs += temporalDurationMs(ms, "the shift of shiftWall") ?? (ms as number);
    this.#eventMs = this.#elapsedMs;
  }

  #set(delayMs: number, task: () => void, latestMs: number): Timer {
    const setAt = this.#elapsedMs;
    const at = setAt + Math.max(0, delayMs);
    const timer = { setAt, at, latestAt: Math.max(at, setAt + latestMs), task };
    this.#timers.add(timer);
    if (!this.#isCalledByDatabase && this.#handlersCount() > 0) this.#handlerTimers.add(timer);
    return { cancel: () => this.#remove(timer) };
  }

  #remove(timer: PendingTimer): void {
    this.#timers.delete(timer);
    this.#handlerTimers.delete(timer);
  }

  #fire(timer: PendingTimer, end: number): void {
    this.#elapsedMs = Math.max(this.#elapsedMs, this.#runsAt(timer, end));
    if (this.#elapsedMs >= timer.latestAt) this.#eventMs = this.#elapsedMs;
    this.#remove(timer);
    timer.task();
  }

  #handlersCount(): number {
    return [...this.#users].reduce((sum, user) => sum + user.handlersCount(), 0);
  }

  /** Nothing shows what a handler awaits, so each of their timers stands for one of them. */
  #hasRealWork(): boolean {
    const count = this.#handlersCount();
    if (count === 0) this.#handlerTimers.clear();
    return count > this.#handlerTimers.size;
  }

  async #unsettled(cause: string): Promise<Error> {
    const waits = await Promise.all([...this.#users].map((user) => user.describeWaits()));
    return new Error([cause, ...waits.flat()].join("\n  "));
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

function untilTimeoutMs(promise: unknown, options: UntilOptions | undefined): number {
  if (typeof (promise as Partial<PromiseLike<unknown>> | undefined)?.then !== "function")
    throw new TrubaError(
      "BADVALUE",
      `the argument of until is ${shown(promise)}; it must be a promise`,
    );
  const { timeout = limits.clockUntilDefaultMs, ...others } = options ?? {};
  if (typeof (options ?? {}) !== "object" || Object.keys(others).length > 0)
    throw new TrubaError(
      "BADVALUE",
      `the options of until are ${shown(options)}; it accepts only { timeout }`,
    );
  return exactMs(timeout, "timeout of until");
}

/** Unlike other durations, a number is not rounded, because monotonic time is fractional. */
function exactMs(duration: number | string | TemporalDuration, name: string): number {
  const isText = typeof duration === "string";
  const ms = isText ? readDuration(duration) : (temporalDurationMs(duration, name) ?? duration);
  if (typeof ms === "number" && Number.isFinite(ms) && ms >= 0) return ms;
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${shown(duration)}; it must be a non-negative number of milliseconds, or a duration such as ${durationExamples}${isText ? durationSuggestion(duration) : ""}`,
  );
}
