/**
 * Decides when a turn runs. No timer is involved: a turn normally follows the event loop's round of
 * reads. A lone node blocks during its sync, and for it three cases differ:
 *
 *     crowd    while each round brings more operations, the turn waits: they share one sync
 *     single   after a round with only one operation, the next one gets its turn as it is read
 *     chain    callers in the process write again from promise callbacks, and need no round
 *
 * A crowd and a chain end after `turnPatienceMs`.
 */
import type { Clock } from "../base/clock.ts";
import { limits } from "../base/limits.ts";

interface TurnScheduleParts {
  readonly clock: Clock;
  readonly turn: () => void;
  /** Operations that a turn would commit now; 0 if a commit depends on anybody else. */
  readonly gathered: () => number;
  /** Whether there are callers in this process. */
  readonly chains: boolean;
}

export class TurnSchedule {
  /** A turn will come. While it is set, {@link wake} does nothing. */
  asked = true;
  readonly #parts: TurnScheduleParts;
  readonly #chains: boolean;
  /** Of the crowd or the chain (monotonic). */
  #endMs = 0;
  /** The crowd's operations after the last round; 0 = there is none. */
  #crowd = 0;
  #single: "no" | "expected" | "served" = "no";
  /** {@link #afterPromises} is about to run. */
  #isChained = false;

  constructor(parts: TurnScheduleParts) {
    this.#parts = parts;
    this.#chains = parts.chains && parts.clock.afterPromises !== undefined;
  }

  /** Asks for a turn. */
  wake(): void {
    if (this.asked) return;
    this.asked = true;
    if (!this.#isChained) this.#parts.clock.soon(this.#afterRound);
  }

  /** A connection's input was taken. Must not be called within a turn. */
  inputTaken(): void {
    if (this.#single !== "expected" || this.#parts.gathered() !== 1) return;
    // Once in a round: if others write too, they share the round's own turn.
    this.#single = "served";
    this.#parts.turn();
  }

  readonly #afterRound = (): void => {
    const { clock } = this.#parts;
    const gathered = this.#parts.gathered();
    this.#single = gathered === (this.#single === "served" ? 0 : 1) ? "expected" : "no";
    if (gathered > Math.max(1, this.#crowd)) {
      const nowMs = clock.monotonicMs();
      if (this.#crowd === 0) this.#endMs = nowMs + limits.turnPatienceMs;
      this.#crowd = gathered;
      if (nowMs < this.#endMs) return clock.soon(this.#afterRound);
    }
    this.#crowd = 0;
    if (this.#chains) this.#endMs = clock.monotonicMs() + limits.turnPatienceMs;
    this.#run();
  };

  readonly #afterPromises = (): void => {
    const { clock } = this.#parts;
    this.#isChained = false;
    if (!this.asked) return;
    if (clock.monotonicMs() < this.#endMs) this.#run();
    else clock.soon(this.#afterRound);
  };

  #run(): void {
    this.asked = false;
    this.#parts.turn();
    if (!this.#chains || this.asked) return;
    this.#isChained = true;
    this.#parts.clock.afterPromises?.(this.#afterPromises);
  }
}
