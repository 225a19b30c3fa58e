/** Wakes a delivery that waits for its running steps. */
import type { Turns } from "../history/turns.ts";

export class Wakeup {
  readonly #turns: Turns;
  #resolve: (() => void) | undefined;
  #isDue = false;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  wake(): void {
    this.#isDue = true;
    this.#resolve?.();
  }

  /** Wakes the delivery for a turn, which writes its output and fetches new signals. */
  askNode(): void {
    this.#turns.markStale();
    this.wake();
  }

  /** Returns whether {@link wake} was called since the last reset. */
  reset(): boolean {
    const wasDue = this.#isDue;
    this.#isDue = false;
    return wasDue;
  }

  /** Resolves at the next {@link wake}. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }
}
