/**
 * Finds value files and indexes that are missing or cut, so that a member repairs them while its
 * peers still have their copies. It checks the sizes of a few files each second, and verifies an
 * index at the first check and whenever a size changes. The scrub then reads the suspect files.
 */
import { systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { pathOf, sizeOf } from "../../wal/segment.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader, ValueDisk } from "./file-reader.ts";
import type { ValueFile } from "./value-file.ts";

interface WatchParts extends ValueDisk {
  readonly map: FileMap;
  readonly reader: FileReader;
}

export class FileWatch {
  readonly #parts: WatchParts;
  /** The sizes of each file and its index at the last check. */
  readonly #sizes = new WeakMap<ValueFile, string>();
  #next = 0;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** Called every second. `onFailure` is called for a bug. */
  tick(onFailure: (error: unknown) => void): void {
    this.#running ??= this.#checkNext()
      .catch(onFailure)
      .finally(() => (this.#running = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #checkNext(): Promise<void> {
    const { released } = this.#parts.map;
    const first = this.#next < released.length ? this.#next : 0;
    this.#next = first + limits.valueWatchCount;
    for (const file of released.slice(first, this.#next))
      if (file.state === "listed" && !this.#isStopped) await this.#check(file);
  }

  async #check(file: ValueFile): Promise<void> {
    const { reader } = this.#parts;
    const bytes = this.#sizeOf(file.name);
    const indexBytes = this.#sizeOf(file.indexName);
    const sizes = `${bytes} ${indexBytes}`;
    if (bytes === undefined || indexBytes === undefined || this.#sizes.get(file) === sizes) return;
    this.#sizes.set(file, sizes);
    reader.forget(file);
    if (bytes < file.bytes || (await reader.indexOf(file)).isDamaged) file.health.markSuspect();
    reader.forget(file);
  }

  /** 0 for a missing file. Any other error says nothing about its size. */
  #sizeOf(name: string): number | undefined {
    try {
      return sizeOf(this.#parts.files, pathOf(this.#parts.directory, name));
    } catch (error) {
      const code = systemErrorCode(error);
      if (code === undefined) throw error;
      return code === "ENOENT" ? 0 : undefined;
    }
  }
}
