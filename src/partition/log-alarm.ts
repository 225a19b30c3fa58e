/** Rings at one moment of log time. Log time may lag behind timers, so it is checked on waking. */
import { checkAfter, type Clock, type Timer } from "../base/time/clock.ts";

/** Log time, as stamped or as estimated here. */
export interface TimeLine {
  /** Milliseconds since 1970. */
  now(): number;
  /** How long deadlines stay suspended; 0 = they are not. */
  readonly restMs: number;
}

/** The alarm is reset this often, because wall clock steps too small to be jumps add up. */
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
   * Rings once log time reaches `at`, but not during the rest after a jump. Infinity = never. Does
   * nothing if it is already set to `at`.
   */
  set(at: number): void {
    if (at === this.#at) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#at = at;
    if (at === Infinity) return;
    const leftMs = Math.max(0, at - this.#time().now());
    const { restMs } = this.#time();
    const look = (): void => {
      // The process may have stood still until now: sockets are read before anything ends.
      if (restMs > 0) this.#clock.soon(() => this.#look(at));
      else this.#look(at);
    };
    const delayMs = Math.max(Math.min(leftMs, timerMaxMs), restMs);
    this.#timer = checkAfter(this.#clock, delayMs, look, leftMs);
  }

  /** As {@link set}, but an earlier moment stays: one needless ring is cheaper than many timers. */
  setNoLater(at: number): void {
    if (at < this.#at) this.set(at);
  }

  /** Unsets the alarm, so that setting the same moment rings again. */
  clear(): void {
    this.set(Infinity);
  }

  #look(at: number): void {
    // Set to another moment meanwhile.
    if (this.#at !== at) return;
    const isEarly = this.#time().now() < at || this.#time().restMs > 0;
    this.#at = Infinity;
    if (isEarly) this.set(at);
    else this.#ring();
  }
}
