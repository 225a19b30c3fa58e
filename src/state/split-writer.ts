/**
 * Writes sorted rows into as many files as their size needs. The files have no key in common, so
 * they load like any base and its deltas.
 */
import { must } from "../base/assert.ts";
import type { RowWriter, SortedFileWriter, WrittenFile } from "./sorted-file-writer.ts";

export class SplitWriter implements RowWriter {
  readonly #create: () => SortedFileWriter;
  readonly #fileMaxBytes: number;
  readonly #finished: WrittenFile[] = [];
  readonly #paths: string[] = [];
  /** Absent between two files, so that the last one is not empty. */
  #open: SortedFileWriter | undefined;

  /** `create` makes a file under a new id. Any method may throw its error. */
  constructor(create: () => SortedFileWriter, fileMaxBytes: number) {
    this.#create = create;
    this.#fileMaxBytes = fileMaxBytes;
  }

  /** See `SortedFileWriter.bytes`. */
  get bytes(): number {
    return this.#finished.reduce((sum, { bytes }) => sum + bytes, this.#open?.bytes ?? 0);
  }

  readonly add: RowWriter["add"] = (table, hash, source, key, keyBytes, body, bodyBytes, deleted) =>
    (this.#open ?? this.begin()).add(table, hash, source, key, keyBytes, body, bodyBytes, deleted);

  isFull(): boolean {
    const open = this.#open;
    return open !== undefined && (open.isFull() || open.addedBytes >= this.#fileMaxBytes);
  }

  flush(): Promise<void> {
    const open = must(this.#open);
    return open.addedBytes < this.#fileMaxBytes ? open.flush() : this.#end(open);
  }

  /** Syncs the files, but not their directory. There are none unless one was begun. */
  async finish(): Promise<readonly WrittenFile[]> {
    if (this.#open !== undefined) await this.#end(this.#open);
    return this.#finished;
  }

  /** Ends a failed attempt, and returns the paths to remove. */
  abandon(): readonly string[] {
    this.#open?.abandon();
    return this.#paths;
  }

  /** Opens the next file, as a row does. */
  begin(): SortedFileWriter {
    this.#open = this.#create();
    this.#paths.push(this.#open.path);
    return this.#open;
  }

  async #end(open: SortedFileWriter): Promise<void> {
    this.#finished.push(await open.finish());
    this.#open = undefined;
  }
}
