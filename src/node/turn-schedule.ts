/**
 * Decides when a turn runs. It uses no timer: a turn follows the event loop's round of socket
 * reads. While each round brings more operations, the turn is deferred to the next round, so that
 * they share one sync. It is deferred by at most `turnPatienceMs`, and never for a single
 * operation.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

interface TurnScheduleParts {
  readonly clock: Clock;
  readonly turn: () => void;
  /** The number of operations that a turn would write to the log if it ran immediately. */
  readonly gathered: () => number;
}

export class TurnSchedule {
  /** Whether a turn is already scheduled. While it is set, {@link wake} does nothing. */
  isScheduled = true;
  readonly #parts: TurnScheduleParts;
  /** The monotonic time until which the turn may be deferred. */
  #endMs = 0;
  /** The operation count after the last round, or 0 if no turn is being deferred. */
  #gathered = 0;

  constructor(parts: TurnScheduleParts) {
    this.#parts = parts;
  }

  /** Requests a turn. */
  wake(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.#parts.clock.soon(this.#afterRound);
  }

  readonly #afterRound = (): void => {
    const { clock } = this.#parts;
    const gathered = this.#parts.gathered();
    if (gathered > Math.max(1, this.#gathered)) {
      const nowMs = clock.monotonicMs();
      if (this.#gathered === 0) this.#endMs = nowMs + limits.turnPatienceMs;
      this.#gathered = gathered;
      if (nowMs < this.#endMs) return clock.soon(this.#afterRound);
    }
    this.#gathered = 0;
    this.isScheduled = false;
    this.#parts.turn();
  };
}
