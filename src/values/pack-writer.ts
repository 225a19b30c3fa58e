/** Writes a pack: the bytes of values, one after another. Its index describes them. */
import type { FileHandle } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import { type Extent, FileIndex } from "./file-index.ts";
import type { NodeReference } from "./reference.ts";

export class PackWriter {
  readonly #handle: FileHandle;
  readonly #extents: Extent[] = [];
  #buffer = Buffer.alloc(0);
  #bufferedBytes = 0;
  #writtenBytes = 0;
  #syncedBytes = 0;

  /** The caller closes the file. */
  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  get bytes(): number {
    return this.#writtenBytes + this.#bufferedBytes;
  }

  /** Must not be called during a write. */
  add({ partition, position, offset }: NodeReference, bytes: Buffer): void {
    this.#extents.push({ partition, position, offset, fileOffset: this.bytes });
    const end = this.#bufferedBytes + bytes.length;
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * end);
    this.#bufferedBytes += bytes.copy(this.#buffer, this.#bufferedBytes);
  }

  /** Writes the added values if they are enough for a large write. */
  async writeSome(): Promise<void> {
    if (2 * this.#bufferedBytes < limits.valueReadMaxBytes) return;
    await this.#write();
    // A long sync would delay those of the log.
    if (this.#writtenBytes - this.#syncedBytes < limits.runSyncEveryBytes) return;
    await this.#handle.syncData();
    this.#syncedBytes = this.#writtenBytes;
  }

  /** Makes the contents durable, but not the file's name. */
  async finish(): Promise<FileIndex> {
    await this.#write();
    await this.#handle.syncData();
    return FileIndex.of(this.#extents);
  }

  async #write(): Promise<void> {
    await this.#handle.write(this.#buffer.subarray(0, this.#bufferedBytes), this.#writtenBytes);
    this.#writtenBytes = this.bytes;
    this.#bufferedBytes = 0;
  }
}
