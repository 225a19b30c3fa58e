/**
 * Reads values from their files, and verifies each. Neighbours share one read. Only a few reads run
 * at once, so that the log's sync always finds a thread.
 *
 * A file is opened for each read. That costs little beside the read, and needs no descriptors to be
 * cached, or closed before a rename.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import { isOutOfFiles, systemErrorCode } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { type Clock, delay } from "../base/time/clock.ts";
import { pathOf } from "../wal/segment.ts";
import { FileIndex } from "./file-index.ts";
import type { FileMap } from "./file-map.ts";
import { type NodeReference, referenceKey } from "./reference.ts";
import type { ValueFile } from "./value-file.ts";
import type { ValueDamage } from "./value-source.ts";

export interface ValueDisk {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The log's directory. */
  readonly directory: string;
}

/** `bytes` is what the disk has returned, and is valid during the call only. */
export type Visit = (
  reference: NodeReference,
  bytes: Buffer,
  damage: ValueDamage | undefined,
) => void;

/** One read of a file. */
interface Span {
  readonly start: number;
  end: number;
  readonly values: { readonly reference: NodeReference; readonly at: number }[];
}

interface Reading {
  readonly file: ValueFile;
  readonly visit: Visit;
  /** Whether the offsets come from a damaged index. */
  isInDoubt: boolean;
}

const noBytes = Buffer.alloc(0);
const pageBytes = 4_096;
const descriptorRetryMs = 50;

export class FileReader {
  readonly #disk: ValueDisk;
  readonly #map: FileMap;
  /** One buffer for each read that may start now. */
  readonly #free = Array.from({ length: limits.valueReadsMaxCount }, () => ({ buffer: noBytes }));
  readonly #waiting = new Fifo<() => void>();
  /** The least recently used index comes first. */
  readonly #indexes = new Map<ValueFile, { loading: Promise<FileIndex>; bytes: number }>();
  #indexBytes = 0;

  constructor(disk: ValueDisk, map: FileMap) {
    this.#disk = disk;
    this.#map = map;
  }

  /** Visits each reference once. The caller keeps the file pinned. */
  async read(file: ValueFile, references: readonly NodeReference[], visit: Visit): Promise<void> {
    const reading = { file, visit, isInDoubt: false };
    const spans = await this.#plan(reading, references, limits.valueReadGapBytes);
    await Promise.all(spans.map((span) => this.#readSpan(reading, span)));
  }

  /**
   * Like {@link read}, for background work: large reads in the file's order, one for each step of
   * the iteration. Yields the size of each.
   */
  async *scan(
    file: ValueFile,
    references: readonly NodeReference[],
    visit: Visit,
  ): AsyncIterable<number> {
    const reading = { file, visit, isInDoubt: false };
    for (const span of await this.#plan(reading, references, limits.valueScanGapBytes)) {
      await this.#readSpan(reading, span);
      yield span.end - span.start;
    }
  }

  /** The index of a file that the log has released. */
  async indexOf(file: ValueFile): Promise<FileIndex> {
    if (file.unwrittenIndex !== undefined) return file.unwrittenIndex;
    const entry = this.#indexes.get(file) ?? { loading: this.#loadIndex(file), bytes: 0 };
    this.#indexes.delete(file);
    this.#indexes.set(file, entry);
    const index = await entry.loading;
    if (entry.bytes > 0 || this.#indexes.get(file) !== entry) return index;
    this.#indexBytes += entry.bytes = index.bytes.length;
    for (const other of this.#indexes.keys())
      if (this.#indexBytes > limits.valueIndexCacheBytes && other !== file) this.forget(other);
    return index;
  }

  /** Drops a file's cached index. */
  forget(file: ValueFile): void {
    this.#indexBytes -= this.#indexes.get(file)?.bytes ?? 0;
    this.#indexes.delete(file);
  }

  async #plan(
    reading: Reading,
    references: readonly NodeReference[],
    gapBytes: number,
  ): Promise<Span[]> {
    const { file } = reading;
    const index = this.#map.isInLog(file) ? undefined : await this.indexOf(file);
    reading.isInDoubt = index?.isDamaged === true;
    const values: Span["values"] = [];
    for (const reference of references) {
      const at = index === undefined ? this.#map.offsetInLog(reference) : index.find(reference);
      if (at !== undefined) values.push({ reference, at });
      else {
        const damage = `${pathOf(this.#disk.directory, file.indexName)}: the index lacks entry ${reference.position} of partition ${reference.partition}`;
        this.#report(reading, reference, noBytes, { damage, mayPass: true });
      }
    }
    const spans: Span[] = [];
    for (const value of values.sort((a, b) => a.at - b.at)) {
      const last = spans.at(-1);
      const end = value.at + value.reference.length;
      if (last && value.at - last.end <= gapBytes && end - last.start <= limits.valueReadMaxBytes) {
        last.end = Math.max(last.end, end);
        last.values.push(value);
      } else spans.push({ start: value.at, end, values: [value] });
    }
    return spans;
  }

  async #readSpan(reading: Reading, { start, end, values }: Span, isRetry = false): Promise<void> {
    const { file } = reading;
    const failed = await this.#inTurn(end - start, async (buffer) => {
      const names = file.hasLogName ? [file.logName, file.name] : [file.name];
      const got = await this.#withFile(names, (handle) => handle.read(buffer, start));
      const read = buffer.subarray(0, typeof got === "number" ? got : 0);
      return values.filter(({ reference, at }) => {
        const bytes = read.subarray(at - start, at - start + reference.length);
        const fault =
          typeof got === "number" ? faultOf(reference, bytes) : `the read failed with ${got}`;
        if (fault !== undefined && !isRetry) return true;
        const damage = fault && {
          damage: `${pathOf(this.#disk.directory, must(names[0]))} at offset ${at}: ${fault}`,
          mayPass: reading.isInDoubt || bytes.length < reference.length,
        };
        this.#report(reading, reference, bytes, damage || undefined);
        return false;
      });
    });
    // One bad sector fails a whole read, so each value gets a read of its own.
    for (const value of failed) {
      const own = { start: value.at, end: value.at + value.reference.length, values: [value] };
      await this.#readSpan(reading, own, true);
    }
  }

  #report({ file, visit }: Reading, ...[reference, bytes, damage]: Parameters<Visit>): void {
    const { partition, position } = reference;
    if (damage !== undefined) {
      const key = referenceKey(reference, partition);
      // A lost file would otherwise log a line for each of its values.
      if (file.damaged.size === 0)
        this.#disk.logger.error(
          { partition, position, error: damage.damage },
          'a value on disk is damaged; "truba verify" lists all damaged values',
        );
      file.damaged.add(key);
      if (damage.mayPass) this.forget(file);
    } else if (file.damaged.size > 0) file.damaged.delete(referenceKey(reference, partition));
    visit(reference, bytes, damage);
  }

  async #loadIndex({ indexName }: ValueFile): Promise<FileIndex> {
    const load = () => this.#inTurn(0, () => this.#withFile([indexName], readAvailable));
    let bytes = await load();
    if (typeof bytes === "string") bytes = await load();
    return FileIndex.decode(typeof bytes === "string" ? noBytes : bytes);
  }

  /** Waits until fewer reads are running than allowed, and lends `use` a buffer. */
  async #inTurn<T>(bytes: number, use: (buffer: Buffer) => Promise<T>): Promise<T> {
    while (this.#free.length === 0) await new Promise<void>((go) => this.#waiting.push(go));
    const slot = must(this.#free.pop());
    if (slot.buffer.length < bytes)
      slot.buffer = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(bytes)));
    try {
      return await use(slot.buffer.subarray(0, bytes));
    } finally {
      this.#free.push(slot);
      this.#waiting.shift()?.();
    }
  }

  /** Opens the first of these files that exists. Returns the code of a system error. */
  async #withFile<T>(
    names: readonly string[],
    use: (handle: FileHandle) => Promise<T>,
  ): Promise<T | string> {
    const { files, directory, clock } = this.#disk;
    for (let index = 0; ;) {
      try {
        const handle = files.openSync(pathOf(directory, must(names[index])), "read");
        return await use(handle).finally(() => handle.closeSync());
      } catch (error) {
        const code = systemErrorCode(error);
        if (code === undefined) throw error;
        // A lack of descriptors says nothing about the value.
        if (isOutOfFiles(error)) await delay(clock, descriptorRetryMs);
        else if (code !== "ENOENT" || ++index === names.length) return code;
      }
    }
  }
}

function faultOf(reference: NodeReference, bytes: Buffer): string | undefined {
  if (bytes.length < reference.length) return "the file is too short";
  return checksum(bytes) === reference.checksum ? undefined : "checksum mismatch";
}

/** Reads a whole file. Its unreadable pages are left as zeros. */
async function readAvailable(handle: FileHandle): Promise<Buffer> {
  const bytes = Buffer.alloc(handle.sizeSync());
  await handle.read(bytes, 0).catch(async () => {
    for (let at = 0; at < bytes.length; at += pageBytes)
      await handle.read(bytes.subarray(at, at + pageBytes), at).catch(() => 0);
  });
  return bytes;
}
