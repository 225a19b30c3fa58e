/** The newest log entries, in memory: appended and truncated at the back, evicted at the front. */
import { assert, must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import type { Entry, Index } from "./vocabulary.ts";

/** The overhead of an entry in memory and on the wire. It makes empty entries count too. */
const entryOverheadBytes = 32;

export function bytesOf(entry: Entry): number {
  return entry.data.length + entryOverheadBytes;
}

export function bytesOfAll(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += bytesOf(entry);
  return bytes;
}

/** The total payload size of the entries, without overhead. */
export function dataBytesOf(entries: readonly { readonly data: Buffer }[]): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}

export class EntryWindow {
  readonly #entries = new Fifo<Entry>();
  /** Index of the first entry in the window, or of the next entry if the window is empty. */
  #first: Index;
  #bytes = 0;

  constructor(first: Index) {
    this.#first = first;
  }

  get first(): Index {
    return this.#first;
  }

  /** The index after the last entry in the window. */
  get end(): Index {
    return this.#first + this.#entries.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  push(entry: Entry): void {
    assert(entry.index === this.end, "an entry must not leave a gap");
    this.#entries.push(entry);
    this.#bytes += bytesOf(entry);
  }

  get(index: Index): Entry {
    return this.#entries.at(index - this.#first);
  }

  /** Drops the entries at and above `index`. */
  truncate(index: Index): void {
    while (this.end > index && this.end > this.#first)
      this.#bytes -= bytesOf(must(this.#entries.pop()));
    if (this.#first > index) this.restart(index);
  }

  /** Empties the window. The next entry has index `first`. */
  restart(first: Index): void {
    this.#entries.clear();
    this.#first = first;
    this.#bytes = 0;
  }

  /** Evicts entries up to `index`, until the remaining ones occupy at most `bytes`. */
  evictUpTo(index: Index, bytes: number): void {
    while (this.#first <= index && this.#entries.length > 0 && this.#bytes > bytes) {
      this.#bytes -= bytesOf(must(this.#entries.shift()));
      this.#first++;
    }
  }

  /**
   * Returns the entries in [`from`, `to`), which must be in the window. The result is limited to
   * `maxBytes`, but includes at least one entry unless the range is empty.
   */
  slice(from: Index, to: Index, maxBytes: number): Entry[] {
    // Fast path for the usual case: pushing onto an empty array would allocate 17 elements.
    if (to === from + 1) return [this.get(from)];
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = from; index < to; index++) {
      const entry = this.get(index);
      bytes += bytesOf(entry);
      if (bytes > maxBytes && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }
}
