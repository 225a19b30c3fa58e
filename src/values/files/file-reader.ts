/**
 * Reads values from their files, and verifies each. Neighbours share one read. Only a few reads run
 * at once, so that the log's sync always finds a thread.
 *
 * A file is opened for each read. That costs little beside the read, and needs no descriptors to be
 * cached, or closed before a rename.
 */
import { assert, must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import { isOutOfFiles, systemErrorCode } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { type Clock, delay } from "../../base/time/clock.ts";
import { pathOf } from "../../wal/segment.ts";
import { type Failure, FileFaults, type OnDoubt, type OtherReplicas } from "./file-faults.ts";
import { FileIndex, IndexOutline } from "./file-index.ts";
import type { FileMap } from "./file-map.ts";
import { RebuiltIndexes } from "./rebuilt-indexes.ts";
import { ReadRetries } from "../read-retries.ts";
import type { NodeReference } from "../reference.ts";
import { inBatches } from "../value-block.ts";
import type { ValueFile } from "./value-file.ts";
import type { Visit } from "../value-storage.ts";

export interface ValueDisk {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The log's directory. */
  readonly directory: string;
}

export const noOtherReplicas: OtherReplicas = { exist: false, copiesOf: async () => new Map() };

/** Reads some values, and resolves with the size of the read. */
type Step = () => Promise<number>;

/** One read of a file. */
interface Span {
  readonly start: number;
  end: number;
  readonly values: { readonly reference: NodeReference; readonly at: number }[];
}

/** The system error that has kept an index from being read or rebuilt whole. */
type IndexError = Pick<Failure, "code" | "damage">;

interface Reading {
  readonly file: ValueFile;
  readonly visit: Visit;
  /** Set for a read on behalf of another replica, which skips the failed values. */
  readonly onDoubt?: OnDoubt;
  /** Whether the offsets come from a damaged index. */
  isInDoubt: boolean;
  indexError?: IndexError | undefined;
}

const noBytes = Buffer.alloc(0);
const pageBytes = 4_096;
const descriptorRetryMs = 50;

export class FileReader {
  readonly rebuilt: RebuiltIndexes;
  readonly faults: FileFaults;
  readonly retries: ReadRetries<ValueFile>;
  readonly #disk: ValueDisk;
  readonly #map: FileMap;
  /** One buffer for each read that may start now. */
  readonly #free = Array.from({ length: limits.valueReadsMaxCount }, () => ({ buffer: noBytes }));
  readonly #waiting = new Fifo<() => void>();
  /** The least recently used index comes first. */
  readonly #indexes = new Map<ValueFile, { loading: Promise<FileIndex>; index?: FileIndex }>();
  #indexBytes = 0;
  /** For the files whose index was evicted from that cache. */
  readonly #outlines = new WeakMap<ValueFile, IndexOutline>();
  readonly #indexErrors = new WeakMap<FileIndex, IndexError>();

  constructor(disk: ValueDisk, map: FileMap, others: OtherReplicas) {
    this.#disk = disk;
    this.#map = map;
    this.rebuilt = new RebuiltIndexes(disk);
    this.retries = new ReadRetries({
      clock: disk.clock,
      places: () => map.all,
      canReadOthers: () => this.#canReadAny(),
      read: (file, references) => this.#readAgain(file, references),
    });
    this.faults = new FileFaults({ ...disk, others, retries: this.retries });
  }

  /** Visits each reference once. The caller keeps the file pinned. */
  read(
    file: ValueFile,
    references: readonly NodeReference[],
    visit: Visit,
    gapBytes: number = limits.valueReadGapBytes,
  ): Promise<void> {
    assert(file.isPinned, "a file must be pinned while it is read");
    return this.#readAll({ file, visit, isInDoubt: false }, references, gapBytes);
  }

  /** Like {@link read}, but visits only the values that this file has intact. */
  readIntact(
    file: ValueFile,
    references: readonly NodeReference[],
    visit: Visit,
    onDoubt: OnDoubt,
  ): Promise<void> {
    assert(file.isPinned, "a file must be pinned while it is read");
    const reading: Reading = { file, visit, isInDoubt: false, onDoubt };
    return this.#readAll(reading, references, limits.valueReadGapBytes);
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
    for (const step of await this.#plan(reading, references, limits.valueScanGapBytes))
      yield await step();
  }

  /** The index of a file that the log has released. */
  async indexOf(file: ValueFile): Promise<FileIndex> {
    if (file.unwrittenIndex !== undefined) return file.unwrittenIndex;
    const entry = this.#indexes.get(file) ?? { loading: this.#loadIndex(file) };
    this.#outlines.delete(file);
    this.#indexes.delete(file);
    this.#indexes.set(file, entry);
    const index = await entry.loading;
    if (entry.index !== undefined || this.#indexes.get(file) !== entry) return index;
    entry.index = index;
    this.#indexBytes += index.bytes.length;
    for (const [other, { index: evicted }] of this.#indexes) {
      if (this.#indexBytes <= limits.valueIndexCacheBytes) break;
      if (other === file || evicted === undefined) continue;
      this.forget(other);
      if (!evicted.isDamaged) this.#outlines.set(other, new IndexOutline(evicted));
    }
    return index;
  }

  /** Drops a file's cached index. */
  forget(file: ValueFile): void {
    this.#indexBytes -= this.#indexes.get(file)?.index?.bytes.length ?? 0;
    this.#indexes.delete(file);
    this.#outlines.delete(file);
  }

  /** An index that finds at least these values. */
  async #indexFor(file: ValueFile, references: readonly NodeReference[]): Promise<FileIndex> {
    const pages = this.#outlines.get(file)?.takePages(references);
    if (pages === undefined) return this.indexOf(file);
    const readPages = async (handle: FileHandle): Promise<FileIndex | undefined> => {
      const found: Buffer[] = [];
      for (const page of pages) {
        const bytes = Buffer.alloc(page.length);
        await handle.read(bytes, page.at);
        if (checksum(bytes) !== page.checksum) return undefined;
        found.push(bytes);
      }
      return FileIndex.ofPages(found);
    };
    const got = await this.#inTurn(0, () => this.#withFile([file.indexName], readPages));
    // A whole load deals with damage and with read errors.
    return got instanceof FileIndex ? got : this.indexOf(file);
  }

  async #readAgain(file: ValueFile, references: readonly NodeReference[]): Promise<void> {
    // The file or a replica may have been replaced since the failure.
    const held = new Set(this.#map.byFile(references).get(file));
    for (const reference of references) if (!held.has(reference)) file.failures.delete(reference);
    if (held.size === 0) return;
    await file.whilePinned(() => this.read(file, [...held], () => {}));
  }

  /** Whether any file with live values returns its first or last byte. */
  async #canReadAny(): Promise<boolean> {
    const live = this.#map.all.filter((file) => file.total("liveBytes") > 0);
    live.sort((a, b) => a.failures.awaitedCount - b.failures.awaitedCount);
    for (const file of live.slice(0, limits.valueRetryCount))
      for (const at of [0, Math.max(0, file.bytes - 1)]) {
        const read = (byte: Buffer) => this.#withFile(namesOf(file), (it) => it.read(byte, at));
        if ((await this.#inTurn(1, read)) === 1) return true;
      }
    return false;
  }

  async #readAll(
    reading: Reading,
    references: readonly NodeReference[],
    gapBytes: number,
  ): Promise<void> {
    const steps = await this.#plan(reading, references, gapBytes);
    await Promise.all(steps.map((step) => step()));
  }

  /** The offsets in a segment of the log are taken at once, because the log may forget them. */
  async #plan(
    reading: Reading,
    references: readonly NodeReference[],
    gapBytes: number,
  ): Promise<Step[]> {
    const { file } = reading;
    const index = this.#map.isInLog(file) ? undefined : await this.#indexFor(file, references);
    reading.isInDoubt = index?.isDamaged === true;
    reading.indexError = index && this.#indexErrors.get(index);
    const values: Span["values"] = [];
    const unknown: NodeReference[] = [];
    for (const reference of references) {
      const at = index === undefined ? this.#map.offsetInLog(reference) : index.find(reference);
      if (at === undefined) unknown.push(reference);
      else values.push({ reference, at });
    }
    const failureOf = (reference: NodeReference): Failure => {
      const damage = `${pathOf(this.#disk.directory, file.indexName)}: the index lacks entry ${reference.position} of partition ${reference.partition}`;
      return { reference, bytes: noBytes, damage, mayPass: true, code: undefined };
    };
    const repairs = [...inBatches(unknown, limits.valueReadMaxBytes)].map(
      (batch) => () => this.#repair(reading, batch.map(failureOf)).then(() => 0),
    );
    const reads = spansOf(values, gapBytes).map((span) => () => this.#readSpan(reading, span));
    return [...repairs, ...reads];
  }

  async #readSpan(reading: Reading, span: Span): Promise<number> {
    const failures: Failure[] = [];
    // One bad sector fails a whole read, so each failed value gets a read of its own.
    for (const { reference, at } of await this.#readOnce(reading, span)) {
      const own = { start: at, end: at + reference.length, values: [{ reference, at }] };
      for (const failure of await this.#readOnce(reading, own))
        if (!(await this.#maybeReadElsewhere(reading, failure))) failures.push(failure);
    }
    if (failures.length > 0) await this.#repair(reading, failures);
    return span.end - span.start;
  }

  /** Visits the intact values, and resolves with the others. */
  #readOnce({ file, visit, isInDoubt }: Reading, { start, end, values }: Span) {
    return this.#inTurn(end - start, async (buffer) => {
      const names = namesOf(file);
      const got = await this.#withFile(names, (handle) => handle.read(buffer, start));
      const read = buffer.subarray(0, typeof got === "number" ? got : 0);
      const failures: (Failure & { readonly at: number })[] = [];
      for (const { reference, at } of values) {
        const bytes = read.subarray(at - start, at - start + reference.length);
        const fault =
          typeof got === "number" ? faultOf(reference, bytes) : `the read failed with ${got}`;
        if (fault === undefined) {
          file.failures.delete(reference);
          visit(reference, bytes, undefined);
          continue;
        }
        const damage = {
          damage: `${pathOf(this.#disk.directory, must(names[0]))} at offset ${at}: ${fault}`,
          mayPass: isInDoubt || bytes.length < reference.length,
          code: typeof got === "string" ? got : undefined,
        };
        failures.push({ reference, at, bytes: Buffer.from(bytes), ...damage });
      }
      return failures;
    });
  }

  async #repair(reading: Reading, found: readonly Failure[]): Promise<void> {
    const { file, visit, onDoubt, indexError } = reading;
    // The index may be readable or put back by the next read.
    if (found.some(({ mayPass }) => mayPass)) this.forget(file);
    const failures = found.map((each) => ({ ...each, ...indexError }));
    if (onDoubt === undefined) await this.faults.repair(file, failures, visit);
    else this.faults.reportDoubts(file, failures, onDoubt);
  }

  /** The index of another node's segment may have the right entries, but at other offsets. */
  async #maybeReadElsewhere(
    reading: Reading,
    failure: Failure & { readonly at: number },
  ): Promise<boolean> {
    const { file } = reading;
    const { reference, bytes } = failure;
    if (!file.isListed || file.pack !== 0 || bytes.length === 0) return false;
    const index = await this.rebuilt.scan(file);
    const at = index.find(reference);
    if (at === undefined || at === failure.at) return false;
    const span = { start: at, end: at + reference.length, values: [{ reference, at }] };
    if ((await this.#readOnce(reading, span)).length > 0) return false;
    if (this.rebuilt.maybeAdopt(file, index)) this.forget(file);
    return true;
  }

  async #loadIndex(file: ValueFile): Promise<FileIndex> {
    const { indexName } = file;
    const load = () => this.#inTurn(0, () => this.#withFile([indexName], readAvailable));
    let got = await load();
    if (typeof got === "string") got = await load();
    const { bytes, code } = typeof got === "string" ? { bytes: noBytes, code: got } : got;
    const index = await this.rebuilt.orRebuilt(file, FileIndex.decode(bytes));
    if (index.readError !== undefined)
      this.#indexErrors.set(index, this.#errorOf(file.name, index.readError));
    else if (index.isDamaged && code !== undefined && (file.pack !== 0 || code !== "ENOENT"))
      this.#indexErrors.set(index, this.#errorOf(indexName, code));
    return index;
  }

  #errorOf(name: string, code: string): IndexError {
    return { code, damage: `${pathOf(this.#disk.directory, name)}: the read failed with ${code}` };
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

function namesOf(file: ValueFile): string[] {
  return file.hasLogName ? [file.logName, file.name] : [file.name];
}

function spansOf(values: Span["values"], gapBytes: number): Span[] {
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

function faultOf(reference: NodeReference, bytes: Buffer): string | undefined {
  if (bytes.length < reference.length) return "the file is too short";
  return checksum(bytes) === reference.checksum ? undefined : "checksum mismatch";
}

/** Reads a whole file. Its unreadable pages are left as zeros, and `code` is their error. */
async function readAvailable(
  handle: FileHandle,
): Promise<{ bytes: Buffer; code: string | undefined }> {
  let code: string | undefined;
  const bytes = Buffer.alloc(handle.sizeSync());
  await handle.read(bytes, 0).catch(async () => {
    for (let at = 0; at < bytes.length; at += pageBytes)
      await handle
        .read(bytes.subarray(at, at + pageBytes), at)
        .catch((error: unknown) => (code = systemErrorCode(error)));
  });
  return { bytes, code };
}
