/** Writes a pack: the bytes of values, one after another. Its index describes them. */
import type { FileHandle } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import { writeSyncedFile } from "../../state/replaced-file.ts";
import { pathOf } from "../../wal/segment.ts";
import { type Extent, FileIndex } from "./file-index.ts";
import type { ValueDisk } from "./file-reader.ts";
import type { StreamedValue } from "../value-block.ts";
import type { ValueFile } from "./value-file.ts";

export class PackWriter {
  readonly pack: ValueFile;
  readonly #disk: ValueDisk;
  readonly #handle: FileHandle;
  readonly #extents: Extent[] = [];
  #buffer = Buffer.alloc(0);
  #bufferedBytes = 0;
  #writtenBytes = 0;
  #syncedBytes = 0;
  #isClosed = false;

  constructor(disk: ValueDisk, pack: ValueFile) {
    this.pack = pack;
    this.#disk = disk;
    this.#handle = disk.files.openSync(pathOf(disk.directory, pack.name), "create");
  }

  get bytes(): number {
    return this.#writtenBytes + this.#bufferedBytes;
  }

  /** Must not be called during a write. */
  add({ reference, bytes, isDamaged }: StreamedValue): void {
    const { partition, position, offset } = reference;
    if (isDamaged) this.pack.failures.addDamaged(reference);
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
    if (this.#writtenBytes - this.#syncedBytes < limits.fileSyncEveryBytes) return;
    await this.#handle.syncData();
    this.#syncedBytes = this.#writtenBytes;
  }

  /** Makes the pack and its index durable, but not their names. */
  async finish(): Promise<void> {
    const { files, directory } = this.#disk;
    await this.#write();
    await this.#handle.syncData();
    this.close();
    const index = FileIndex.of(this.#extents);
    await writeSyncedFile(files, pathOf(directory, this.pack.indexName), index.bytes);
    this.pack.markWritten(this.bytes);
  }

  close(): void {
    if (!this.#isClosed) this.#handle.closeSync();
    this.#isClosed = true;
  }

  async #write(): Promise<void> {
    await this.#handle.write(this.#buffer.subarray(0, this.#bufferedBytes), this.#writtenBytes);
    this.#writtenBytes = this.bytes;
    this.#bufferedBytes = 0;
  }
}
