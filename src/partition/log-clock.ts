/**
 * Log time: the one time line by which leases, delays, silences and expiries are measured. Whoever orders a partition stamps each batch with it. It never goes back and
 * never stands still:
 *
 *     the wall clock is ahead     (a machine slept, a clock was set right)           log time jumps there at once
 *     the wall clock is behind    (a clock that was ahead was set right)             log time goes on at 15/16 of real speed until they meet, also over a restart
 *
 * All partitions of a node share one clock, so a client that knows one stamp knows the time of all.
 */
import type { Clock } from "../base/clock.ts";
import { limits } from "../base/limits.ts";

/** Regular looks are so far apart at most: more than that between two is a standstill of the process. */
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

  /** Milliseconds since 1970, whole, never less than before. Must be asked at least every {@link logClockLookMs}, or what passed in between counts as a jump. */
  now(): number {
    const monotonic = this.#clock.monotonicMs();
    const elapsed = Math.max(0, monotonic - this.#monotonic);
    this.#monotonic = monotonic;
    const before = this.#time;
    const wall = Math.min(this.#clock.wallMs(), monotonic + this.#boundOffsetMs);
    this.#time = Math.max(wall, before + elapsed * (1 - limits.logTimeSlewRatio));
    this.#look(before + Math.min(elapsed, logClockLookMs), wall);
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
   * How long nothing may be ended for being due: after a jump what clients sent in time, acknowledgements and extensions among it, is read first. 0 = no longer.
   */
  get restMs(): number {
    return Math.max(0, this.#restEndsMs - this.#clock.monotonicMs());
  }

  /** Whether the wall clock is behind: a restart would not know how much time has passed since the last stamp. */
  get isAhead(): boolean {
    return this.#ahead;
  }

  /** Has `listener` told, one turn later, when log time has jumped or {@link isAhead} has changed: what waits for a moment of log time must reckon anew. */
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
    // Whoever asks for the time may be in the middle of something.
    this.#clock.soon(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}
