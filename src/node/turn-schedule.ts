/**
 * Decides when a turn runs. No timer is involved: a turn follows the event loop's round of reads.
 * While each round brings more operations, the turn waits for the next round, so that they share
 * one sync. It waits for at most `turnPatienceMs`, and never for a single operation.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

interface TurnScheduleParts {
  readonly clock: Clock;
  readonly turn: () => void;
  /** Operations that a turn would write to the log now. */
  readonly gathered: () => number;
}

export class TurnSchedule {
  /** A turn will come. While it is set, {@link wake} does nothing. */
  asked = true;
  readonly #parts: TurnScheduleParts;
  /** Of the waiting (monotonic). */
  #endMs = 0;
  /** The operations after the last round; 0 = no turn waits. */
  #gathered = 0;

  constructor(parts: TurnScheduleParts) {
    this.#parts = parts;
  }

  /** Asks for a turn. */
  wake(): void {
    if (this.asked) return;
    this.asked = true;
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
    this.asked = false;
    this.#parts.turn();
  };
}
