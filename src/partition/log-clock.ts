/**
 * Log time: the single timeline for leases, delays, silence timeouts and expiries. Each batch is
 * stamped with it when it is ordered. It never goes back and never stands still:
 *
 * - If the wall clock is ahead (a machine slept, a clock was corrected), log time jumps to it.
 * - If the wall clock is behind (a fast clock was corrected), log time runs at 15/16 of real speed
 *   until they meet, even across a restart.
 *
 * All partitions of a node share one clock, so one stamp tells a client the time in all of them.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/** The longest interval between regular readings; a longer one means that the process stalled. */
export const logClockTickMs = 1_000;

export class LogClock {
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #time: number;
  #monotonic: number;
  /** No deadline fires before this monotonic time. */
  #restEndsMs = 0;
  #ahead = false;

  /** The wall clock is capped at monotonic time plus this offset. */
  #boundOffsetMs: number;

  /** With `isAmongOthers`, the wall clock is ignored until the first call of {@link bound}. */
  constructor(clock: Clock, isAmongOthers = false) {
    this.#clock = clock;
    this.#boundOffsetMs = isAmongOthers ? -Infinity : Infinity;
    this.#time = isAmongOthers ? 1 : clock.wallMs();
    this.#monotonic = clock.monotonicMs();
  }

  /**
   * Whole milliseconds since 1970, never decreasing. Must be called at least every
   * {@link logClockTickMs}, or the gap counts as a jump.
   */
  now(): number {
    const monotonic = this.#clock.monotonicMs();
    const elapsed = Math.max(0, monotonic - this.#monotonic);
    this.#monotonic = monotonic;
    const before = this.#time;
    const wall = Math.min(this.#clock.wallMs(), monotonic + this.#boundOffsetMs);
    this.#time = Math.max(wall, before + elapsed * (1 - limits.logTimeSlewRatio));
    // A clock with `afterOrLater` may postpone the regular readings, so a long gap is not a stall.
    const gapMaxMs = this.#clock.afterOrLater === undefined ? logClockTickMs : Infinity;
    this.#detectJump(before + Math.min(elapsed, gapMaxMs), wall);
    return Math.floor(this.#time);
  }

  /**
   * Caps the wall clock at `wallMs`, the latest time that the other nodes' clocks support. This
   * keeps one wrong clock from expiring leases.
   */
  bound(wallMs: number): void {
    this.#boundOffsetMs = wallMs - this.#clock.monotonicMs();
  }

  /** Advances log time to `timestamp`, a stamp found in the log, if it is behind. */
  reach(timestamp: number): void {
    const before = this.now();
    if (timestamp <= before) return;
    this.#time = timestamp;
    this.#detectJump(before, this.#clock.wallMs());
  }

  /**
   * How much longer deadlines stay suspended after a jump, or 0 if they are not. The pause lets the
   * node read requests that clients sent in time, such as acknowledgements and lease extensions.
   */
  get restMs(): number {
    return Math.max(0, this.#restEndsMs - this.#clock.monotonicMs());
  }

  /**
   * Whether log time is ahead of the wall clock. A restart then loses the time since the last
   * stamp.
   */
  get isAhead(): boolean {
    return this.#ahead;
  }

  /** Calls `listener` in the turn after a jump or a change of {@link isAhead}, to reset alarms. */
  watch(listener: () => void): void {
    this.#listeners.add(listener);
  }

  unwatch(listener: () => void): void {
    this.#listeners.delete(listener);
  }

  #detectJump(expected: number, wall: number): void {
    const jumped = this.#time > expected + limits.logTimeJumpMs;
    const ahead = this.#time > wall + limits.logTimeJumpMs;
    if (jumped) this.#restEndsMs = this.#monotonic + limits.logTimeRestMs;
    if (!jumped && ahead === this.#ahead) return;
    this.#ahead = ahead;
    // Listeners are called later, because the caller may be in the middle of a state change.
    this.#clock.soon(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}
