/**
 * The terms of all entries ever seen committed, for the invariants: no replica may contradict them.
 */
import { assert, must } from "../../src/base/assert.ts";
import type { Index, Term } from "../../src/raft/vocabulary.ts";

/** A log as far as its terms are known. */
interface TermsOfLog {
  termAt(index: Index): Term | undefined;
}

interface Run {
  readonly first: Index;
  /** -1 if the entries were committed before observation began. */
  readonly term: Term;
}

const unseen: Term = -1;

export class CommittedTerms {
  readonly #runs: Run[] = [];
  /** Entries up to `last` were first seen committed by a replica in `term`. Both fields ascend. */
  readonly #times: { last: Index; readonly term: Term }[] = [];
  last: Index = 0;

  /** Marks entries up to `index` as committed before observation began. */
  skipTo(index: Index): void {
    if (index <= this.last) return;
    this.#runs.push({ first: this.last + 1, term: unseen });
    this.last = index;
  }

  /** Records that a replica in term `seenIn` has committed the next entry, which is of `term`. */
  add(term: Term, seenIn: Term): void {
    this.last++;
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ first: this.last, term });
    const newest = this.#times.at(-1);
    if (newest !== undefined && newest.term >= seenIn) newest.last = this.last;
    else this.#times.push({ last: this.last, term: seenIn });
  }

  /** The last index that was committed in a term below `term`. */
  before(term: Term): Index {
    for (let at = this.#times.length - 1; at >= 0; at--) {
      const time = must(this.#times[at]);
      if (time.term < term) return time.last;
    }
    return 0;
  }

  /** Returns `undefined` if the entry is uncommitted, or was committed before observation began. */
  termAt(index: Index): Term | undefined {
    if (index > this.last || index < 1) return undefined;
    const term = must(this.#runs[this.#runAt(index)]).term;
    return term === unseen ? undefined : term;
  }

  /**
   * The first committed index in (`from`, `to`] where the log has another term or no entry;
   * `undefined` if there is none.
   */
  differs(log: TermsOfLog, from: Index, to: Index): Index | undefined {
    assert(to <= this.last, "only what is committed can be compared");
    if (to <= from) return undefined;
    for (let at = this.#runAt(from + 1); at < this.#runs.length; at++) {
      const { first, term } = must(this.#runs[at]);
      if (first > to) return undefined;
      const start = Math.max(first, from + 1);
      const end = Math.min((this.#runs[at + 1]?.first ?? to + 1) - 1, to);
      if (term === unseen) continue;
      // Terms never decrease along a log: if both ends match, so do the entries between.
      if (log.termAt(start) !== term) return start;
      if (log.termAt(end) !== term) return end;
    }
    return undefined;
  }

  #runAt(index: Index): number {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (must(this.#runs[middle]).first <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
