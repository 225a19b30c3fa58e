/**
 * A client's estimate of log time: the last stamp plus the time elapsed here. Leases end by it.
 *
 * Monotonic time stops in sleep, and a wall clock may be set back. The larger elapsed time counts,
 * so in doubt a lease has ended. Each new stamp replaces the estimate, even with a lower value.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/** A moment by the client's own clocks. */
export interface ClockReading {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** A slower answer may be stale: it may have waited here while the process stalled. */
const freshMs = 1_000;

export class LogTime {
  readonly #clock: Clock;
  #stampMs: number;
  #seen: ClockReading;
  #isStamped = false;
  #listeners: (() => void)[] = [];

  /** Until there is a stamp it is the client's wall clock. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#stampMs = clock.wallMs();
    this.#seen = this.moment();
  }

  /** Milliseconds since 1970, whole. May go back when a stamp comes. */
  now(): number {
    return Math.round(this.#stampMs + this.sinceMs(this.#seen));
  }

  /** The current moment, to pass to {@link stamped} as `asked`. */
  moment(): ClockReading {
    return { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
  }

  /**
   * Takes the node's time, requested at `asked`. Returns false if the answer may be stale; then ask
   * once more with `again`. That answer always counts, since the connection may just be slow.
   */
  stamped(stampMs: number, asked: ClockReading, again = false): boolean {
    const isFresh = again || this.sinceMs(asked) <= freshMs;
    const aheadMs = stampMs - this.now();
    // A stale stamp is still a lower bound.
    if (this.#isStamped && !isFresh && aheadMs <= 0) return false;
    this.#isStamped = true;
    this.#stampMs = stampMs;
    this.#seen = this.moment();
    if (aheadMs > limits.logTimeJumpMs) for (const listener of this.#listeners) listener();
    return isFresh;
  }

  /** Calls `listener` whenever a stamp is far ahead of the estimate. */
  onJump(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Elapsed time by the wall clock or the monotonic clock, whichever is larger. */
  sinceMs({ wallMs, monotonicMs }: ClockReading): number {
    const monotonic = this.#clock.monotonicMs() - monotonicMs;
    return Math.max(monotonic, this.#clock.wallMs() - wallMs);
  }
}
