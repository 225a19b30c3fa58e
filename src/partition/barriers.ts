/** Reads that wait until this replica has applied all earlier acknowledged writes (thesis 6.4). */
import type { TrubaError } from "../base/errors.ts";
import type { Position } from "../log/shared-log.ts";

interface Barrier {
  readonly position: Position;
  resolve(): void;
  reject(error: TrubaError): void;
}

export class Barriers {
  /**
   * In call order. Positions never decrease, since each was the log's end when it was requested.
   */
  readonly #waiting: Barrier[] = [];
  #applied: Position = 0;
  #awaited: Position = 0;

  /** Whether a read has waited for an entry that is still not applied. It may have failed since. */
  get isBehind(): boolean {
    return this.#awaited > this.#applied;
  }

  /** Resolves when `position` is applied. */
  wait(position: Position): Promise<void> {
    if (position <= this.#applied) return Promise.resolve();
    this.#awaited = position;
    return new Promise((resolve, reject) => {
      this.#waiting.push({ position, resolve, reject });
    });
  }

  /** Resolves the reads that wait for entries up to `position`, which are now applied. */
  applied(position: Position): void {
    this.#applied = position;
    if (this.#waiting.length === 0) return;
    let passed = 0;
    while (passed < this.#waiting.length && (this.#waiting[passed] as Barrier).position <= position)
      passed++;
    for (const barrier of this.#waiting.splice(0, passed)) barrier.resolve();
  }

  rejectAll(error: TrubaError): void {
    for (const barrier of this.#waiting.splice(0)) barrier.reject(error);
  }
}
