/**
 * Log time: the one time line for leases, delays, silences and expiries. Each batch is stamped with
 * it when ordered. It never goes back and never stands still:
 *
 * - If the wall clock is ahead (a machine slept, a clock was corrected), log time jumps to it.
 * - If the wall clock is behind (a fast clock was corrected), log time runs at 15/16 of real speed
 *   until they meet, also across a restart.
 *
 * All partitions of a node share one clock, so a client that knows one stamp knows the time of all.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/** The longest interval between regular readings; a longer one means that the process stalled. */
export const logClockLookMs = 1_000;

export class LogClock {
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #time: number;
  #monotonic: number;
  /** Nothing is due before this moment of monotonic time. */
  #restEndsMs = 0;
  #ahead = false;

  /** The wall clock counts up to monotonic time plus this. */
  #boundOffsetMs: number;

  /** `isAmongOthers`: the wall clock counts only from the first {@link bound} on. */
  constructor(clock: Clock, isAmongOthers = false) {
    this.#clock = clock;
    this.#boundOffsetMs = isAmongOthers ? -Infinity : Infinity;
    this.#time = isAmongOthers ? 1 : clock.wallMs();
    this.#monotonic = clock.monotonicMs();
  }

  /**
   * Whole milliseconds since 1970, never decreasing. Must be called at least every
   * {@link logClockLookMs}, or the gap counts as a jump.
   */
  now(): number {
    const monotonic = this.#clock.monotonicMs();
    const elapsed = Math.max(0, monotonic - this.#monotonic);
    this.#monotonic = monotonic;
    const before = this.#time;
    const wall = Math.min(this.#clock.wallMs(), monotonic + this.#boundOffsetMs);
    this.#time = Math.max(wall, before + elapsed * (1 - limits.logTimeSlewRatio));
    // A clock that postpones the regular readings never stalls.
    const gapMaxMs = this.#clock.afterOrLater === undefined ? logClockLookMs : Infinity;
    this.#look(before + Math.min(elapsed, gapMaxMs), wall);
    return Math.floor(this.#time);
  }

  /** The other nodes' clocks allow `wallMs` now, and no more: one wrong clock ends no lease. */
  bound(wallMs: number): void {
    this.#boundOffsetMs = wallMs - this.#clock.monotonicMs();
  }

  /** The log has a stamp of this time: log time goes on from there if it is behind. */
  reach(timestamp: number): void {
    const before = this.now();
    if (timestamp <= before) return;
    this.#time = timestamp;
    this.#look(before, this.#clock.wallMs());
  }

  /**
   * How long deadlines stay suspended after a jump; 0 = they are not. Meanwhile the requests that
   * clients sent in time are read, such as acknowledgements and extensions.
   */
  get restMs(): number {
    return Math.max(0, this.#restEndsMs - this.#clock.monotonicMs());
  }

  /** Whether the wall clock is behind: a restart could not tell the time since the last stamp. */
  get isAhead(): boolean {
    return this.#ahead;
  }

  /** Tells `listener` a turn after a jump or a change of {@link isAhead}, to reset its alarms. */
  watch(listener: () => void): void {
    this.#listeners.add(listener);
  }

  unwatch(listener: () => void): void {
    this.#listeners.delete(listener);
  }

  #look(expected: number, wall: number): void {
    const jumped = this.#time > expected + limits.logTimeJumpMs;
    const ahead = this.#time > wall + limits.logTimeJumpMs;
    if (jumped) this.#restEndsMs = this.#monotonic + limits.logTimeRestMs;
    if (!jumped && ahead === this.#ahead) return;
    this.#ahead = ahead;
    // Deferred: the caller may be in the middle of a change.
    this.#clock.soon(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}
