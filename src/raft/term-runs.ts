/**
 * The terms of a log's entries, as runs: (first index, term). Terms never decrease along a log, so
 * runs are few, and an entry's term is known without reading the entry.
 */
import { assert, must } from "../base/assert.ts";
import type { Index, Term } from "./vocabulary.ts";

export interface TermRun {
  readonly first: Index;
  readonly term: Term;
}

export class TermRuns {
  /** The index before the first entry. The entry itself is gone, but its term is known. */
  #base: Index;
  #last: Index;
  /** The first run begins at `#base`. */
  #runs: TermRun[];

  constructor(base: Index = 0, term: Term = 0) {
    this.#base = base;
    this.#last = base;
    this.#runs = [{ first: base, term }];
  }

  /** The lowest index whose term is known: one below the first entry. */
  get base(): Index {
    return this.#base;
  }

  get last(): Index {
    return this.#last;
  }

  get lastTerm(): Term {
    return must(this.#runs.at(-1)).term;
  }

  /** The runs, oldest first. The first one begins at {@link base}. */
  get runs(): readonly TermRun[] {
    return this.#runs;
  }

  /** The term of an entry, or `undefined` below {@link base} and above {@link last}. */
  termAt(index: Index): Term | undefined {
    if (index > this.#last || index < this.#base) return undefined;
    const newest = must(this.#runs.at(-1));
    if (index >= newest.first) return newest.term;
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (must(this.#runs[middle]).first <= index) low = middle;
      else high = middle - 1;
    }
    return must(this.#runs[low]).term;
  }

  /** Records an entry at `index`, at most `last + 1`, replacing all entries at or above it. */
  put(index: Index, term: Term): void {
    if (index <= this.#last) this.truncate(index - 1);
    assert(index === this.#last + 1, "an entry must not leave a gap");
    this.#last = index;
    if (term !== this.lastTerm) {
      assert(term > this.lastTerm, "terms must not decrease along a log");
      this.#runs.push({ first: index, term });
    }
  }

  /** Appends entries of one term, up to index `last`. */
  extend(last: Index, term: Term): void {
    this.put(this.#last + 1, term);
    this.#last = last;
  }

  /** Drops all entries above `last`. */
  truncate(last: Index): void {
    assert(last >= this.#base, "cannot truncate a log below its base");
    while (this.#runs.length > 1 && must(this.#runs.at(-1)).first > last) this.#runs.pop();
    this.#last = Math.min(this.#last, last);
  }

  /** Drops all entries up to `base`, but keeps the term of `base` itself. */
  compact(base: Index): void {
    if (base <= this.#base) return;
    assert(base <= this.#last, "cannot compact a log beyond its end");
    const term = must(this.termAt(base));
    this.#runs = this.#runs.filter(({ first }) => first > base);
    this.#runs.unshift({ first: base, term });
    this.#base = base;
  }

  /** Drops all entries. The next entry follows `index`. */
  restart(index: Index, term: Term): void {
    this.#base = index;
    this.#last = index;
    this.#runs = [{ first: index, term }];
  }

  /**
   * The largest index up to `index` whose term is at most `term`. Any index below the base matches.
   */
  lastAtOrBelow(index: Index, term: Term): Index {
    let at = Math.min(index, this.#last);
    for (let i = this.#runs.length - 1; i >= 0; i--) {
      const run = must(this.#runs[i]);
      if (run.first > at) continue;
      if (run.term <= term) return at;
      at = run.first - 1;
    }
    return at;
  }
}
