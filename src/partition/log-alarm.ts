/**
 * An alarm for a moment in log time. Log time may lag behind timers, so it is checked on waking.
 */
import { checkAfter, type Clock, type Timer } from "../base/time/clock.ts";

/** A source of log time: the leader's clock, or a follower's estimate of it. */
export interface TimeLine {
  /** Milliseconds since 1970. */
  now(): number;
  /** How much longer deadlines stay suspended, or 0 if they are not. */
  readonly restMs: number;
}

/** The timer is rearmed this often, because wall clock steps too small to count as jumps add up. */
const timerMaxMs = 60_000;

export class LogAlarm {
  readonly #clock: Clock;
  readonly #time: () => TimeLine;
  readonly #ring: () => void;
  #timer: Timer | undefined;
  #at = Infinity;

  constructor(clock: Clock, time: () => TimeLine, ring: () => void) {
    this.#clock = clock;
    this.#time = time;
    this.#ring = ring;
  }

  /**
   * Sets the alarm to ring once log time reaches `at`, but not while deadlines are suspended after
   * a jump. Infinity means never. Does nothing if the alarm is already set to `at`.
   */
  set(at: number): void {
    if (at === this.#at) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#at = at;
    if (at === Infinity) return;
    const leftMs = Math.max(0, at - this.#time().now());
    const { restMs } = this.#time();
    const onTimer = (): void => {
      // The process may have been paused until now, so read the sockets before anything expires.
      if (restMs > 0) this.#clock.soon(() => this.#check(at));
      else this.#check(at);
    };
    const delayMs = Math.max(Math.min(leftMs, timerMaxMs), restMs);
    this.#timer = checkAfter(this.#clock, delayMs, onTimer, leftMs);
  }

  /** Like {@link set}, but keeps an earlier moment: a needless ring is cheaper than many timers. */
  setNoLater(at: number): void {
    if (at < this.#at) this.set(at);
  }

  /** Unsets the alarm, so that setting the same moment rings again. */
  clear(): void {
    this.set(Infinity);
  }

  #check(at: number): void {
    // The alarm was set to another moment in the meantime.
    if (this.#at !== at) return;
    const isEarly = this.#time().now() < at || this.#time().restMs > 0;
    this.#at = Infinity;
    if (isEarly) this.set(at);
    else this.#ring();
  }
}
