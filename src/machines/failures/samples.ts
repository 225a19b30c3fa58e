/**
 * The texts that failures share. In an outage most messages differ only in a few words, such as
 * ids. So the first text of each shape is stored whole, for as long as a failure refers to it.
 *
 *     key    f64 id: the checksum of the text's separators
 *     body   the text
 *
 * Any text can be stored as changes to any sample, so equal checksums cost only memory.
 */
import { must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import { mapEntryBytes } from "../../state/heap-meter.ts";
import { LargeMap } from "../../state/large-map.ts";
import type { State } from "../../state/state.ts";
import { NumberedRows } from "../numbered-rows.ts";

/** Stored rows depend on this. All from a NUL on is one separator, and so belongs to the shape. */
const separators = /([\t\n "&'(),/:;=?[\]{}]+|\0[^]*)/;
const cachedMaxCount = 16;

/** Words and separators in turn. Joined, they are the text. */
export type Words = readonly string[];

export function wordsOf(text: string): string[] {
  return text.split(separators);
}

export function sampleIdOf(words: Words): number {
  return checksum(Buffer.from(words.filter((_, at) => at % 2 === 1).join("*")));
}

export class Samples {
  readonly rows: NumberedRows;
  /** How many rows refer to each sample. */
  readonly #uses: LargeMap<number, number>;
  /** Includes every sample without a use. */
  readonly #maybeUnused = new Set<number>();
  readonly #cached = new Map<number, Words>();

  constructor(state: State, tableId: number) {
    this.#uses = new LargeMap(state.heap);
    this.rows = new NumberedRows(state, tableId, (id) => {
      this.#cached.delete(id);
      this.#maybeUnused.add(id);
    });
  }

  get indexBytes(): number {
    return mapEntryBytes * this.#uses.size;
  }

  of(id: number): Words {
    let words = this.#cached.get(id);
    if (words !== undefined) return words;
    if (this.#cached.size === cachedMaxCount) this.#cached.clear();
    words = wordsOf(must(this.rows.get(id), "a failure has lost its sample").toString());
    this.#cached.set(id, words);
    return words;
  }

  /** Returns the id of the sample for these words. If there is none, they become it. */
  ensure(words: Words): number {
    const id = sampleIdOf(words);
    if (!this.rows.has(id)) this.rows.put(id, Buffer.from(words.join("")));
    return id;
  }

  countUse(id: number, change: 1 | -1): void {
    const count = (this.#uses.get(id) ?? 0) + change;
    if (count > 0) {
      this.#uses.set(id, count);
      this.#maybeUnused.delete(id);
    } else {
      this.#uses.delete(id);
      this.#maybeUnused.add(id);
    }
  }

  removeUnused(): void {
    if (this.#maybeUnused.size === 0) return;
    for (const id of this.#maybeUnused) if (!this.#uses.has(id)) this.rows.maybeRemove(id);
    this.#maybeUnused.clear();
  }
}
