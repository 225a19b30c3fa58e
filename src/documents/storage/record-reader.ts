/**
 * Random access to records through an LRU cache of pieces. Reading in total order alternates
 * between several positions in history: one for each node that wrote while it was disconnected.
 */
import { must } from "../../base/assert.ts";
import type { HistoryRecord, RecordFiles } from "./record-files.ts";

const piecesMaxCount = 16;

export class RecordReader {
  readonly #files: RecordFiles;
  /** Ordered from least to most recently used. */
  #pieces: (readonly HistoryRecord[])[] = [];

  constructor(files: RecordFiles) {
    this.#files = files;
  }

  /** Returns the body of an existing record. Throws TrubaError DOCUMENTDAMAGED. */
  async read(number: number): Promise<Buffer> {
    for (let at = this.#pieces.length - 1; at >= 0; at--) {
      const piece = must(this.#pieces[at]);
      const record = piece[number - must(piece[0]).number];
      if (record === undefined) continue;
      if (at < this.#pieces.length - 1) {
        this.#pieces.splice(at, 1);
        this.#pieces.push(piece);
      }
      return record.body;
    }
    for await (const piece of this.#files.scan(number)) {
      if (this.#pieces.length >= piecesMaxCount) this.#pieces.shift();
      this.#pieces.push(piece);
      return must(piece[0]).body;
    }
    throw new Error("the requested record does not exist");
  }
}
