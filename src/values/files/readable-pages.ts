/** Reads a file past its bad sectors, which appear as zeros. */
import { isOutOfFiles, systemErrorCode } from "../../base/errors.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import { pageBytes } from "../../wal/format.ts";

export class ReadablePages {
  /** The code of the first error that has hidden bytes. */
  error: string | undefined;
  readonly #handle: FileHandle | undefined;

  /** A file that cannot be opened appears empty. Throws only for a lack of descriptors. */
  constructor(files: FileSystem, path: string) {
    this.#handle = this.#attempt(() => files.openSync(path, "read"));
  }

  static readWhole(files: FileSystem, path: string): { bytes: Buffer; error: string | undefined } {
    const pages = new ReadablePages(files, path);
    try {
      const bytes = Buffer.alloc(pages.sizeSync());
      pages.readSync(bytes, 0);
      return { bytes, error: pages.error };
    } finally {
      pages.close();
    }
  }

  static sizeOf(files: FileSystem, path: string): number {
    const pages = new ReadablePages(files, path);
    try {
      return pages.sizeSync();
    } finally {
      pages.close();
    }
  }

  sizeSync(): number {
    return this.#attempt(() => this.#handle?.sizeSync()) ?? 0;
  }

  readSync(target: Uint8Array, position: number): number {
    try {
      return this.#handle?.readSync(target, position) ?? 0;
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
    }
    for (let at = 0; at < target.length;) {
      const start = position + at;
      const page = target.subarray(at, at + pageBytes - (start % pageBytes));
      page.fill(0, this.#attempt(() => this.#handle?.readSync(page, start)) ?? 0);
      at += page.length;
    }
    return target.length;
  }

  close(): void {
    this.#handle?.closeSync();
  }

  #attempt<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      const code = systemErrorCode(error);
      if (code === undefined || isOutOfFiles(error)) throw error;
      this.error ??= code;
      return undefined;
    }
  }
}
