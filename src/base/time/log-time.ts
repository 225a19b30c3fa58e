/**
 * A client's estimate of log time, which decides when leases expire: the node's last timestamp plus
 * the time elapsed locally.
 *
 * Monotonic time stops while the machine sleeps, and a wall clock may be set back. The larger
 * elapsed time is used, so in doubt a lease has expired. Each new timestamp replaces the estimate,
 * even with a lower value.
 */
import type { Clock } from "./clock.ts";
import { limits } from "../limits.ts";

/** A reading of the client's own clocks. */
export interface ClockReading {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** A slower response may be stale: it may have sat in a buffer while this process was stalled. */
const freshMs = 1_000;

export class LogTime {
  readonly #clock: Clock;
  #stampMs: number;
  #seen: ClockReading;
  #isStamped = false;
  #listeners: (() => void)[] = [];

  /** The estimate is the client's wall clock until the first timestamp arrives. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#stampMs = clock.wallMs();
    this.#seen = this.moment();
  }

  /** Whole milliseconds since 1970. May jump backward when a timestamp arrives. */
  now(): number {
    return Math.round(this.#stampMs + this.sinceMs(this.#seen));
  }

  /** The current moment, to pass to {@link stamped} as `asked`. */
  moment(): ClockReading {
    return { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
  }

  /**
   * Records the node's time, requested at `asked`. Returns false if the response may be stale; the
   * caller then asks once more with `again`. That response is always accepted, since the connection
   * may just be slow.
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
