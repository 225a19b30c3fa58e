/**
 * Waiters for entries that this replica appended as leader, identified by position and term.
 *
 * Terms never decrease along a log. So when an entry of a later term commits at or below a pending
 * entry's position, the pending entry can never commit (thesis 3.6.2). This is the only proof that
 * an entry has failed: losing leadership is not, since the next leader may still commit it.
 */
import { TrubaError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { Index, Term } from "../../raft/vocabulary.ts";

export interface PendingEntry<T> {
  readonly position: Index;
  readonly term: Term;
  resolve(value: T): void;
  reject(error: Error): void;
}

export class PendingEntries<T> {
  /** In the order in which they were appended, so their terms never decrease. */
  readonly #entries = new Fifo<PendingEntry<T>>();

  get count(): number {
    return this.#entries.length;
  }

  add(position: Index, term: Term): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#entries.push({ position, term, resolve, reject });
    });
  }

  /**
   * Called for each committed entry, in order. Returns the entry's waiter, if any. Waiters whose
   * entries were replaced, at this position or later, are rejected with TrubaError NOTLEADER: their
   * change was not applied.
   */
  committed(position: Index, term: Term): PendingEntry<T> | undefined {
    const entries = this.#entries;
    for (;;) {
      const entry = entries.first;
      if (entry === undefined || entry.term > term) return undefined;
      if (entry.term === term && entry.position > position) return undefined;
      entries.shift();
      if (entry.term === term && entry.position === position) return entry;
      entry.reject(
        new TrubaError(
          "NOTLEADER",
          `entry ${entry.position} of term ${entry.term} was replaced by a leader of term ${term}; it was not applied`,
        ),
      );
    }
  }

  rejectAll(error: Error): void {
    const entries = this.#entries;
    for (let count = entries.length; count > 0; count--) entries.shift()?.reject(error);
  }
}
