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
import { RebuiltIndexes } from "./rebuilt-indexes.ts";
import { type NodeReference, referenceKey } from "./reference.ts";
import { inBatches } from "./value-block.ts";
import type { ValueFile } from "./value-file.ts";
import type { ValueDamage } from "./value-source.ts";
import type { Visit } from "./value-storage.ts";

export interface ValueDisk {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The log's directory. */
  readonly directory: string;
}

/** Supplies the values that are damaged on this node. */
export interface OtherReplicas {
  readonly exist: boolean;
  /** Resolves with the verified values that could be had. Never rejects. */
  copiesOf(references: readonly NodeReference[]): Promise<Map<NodeReference, Buffer>>;
}

export const noOtherReplicas: OtherReplicas = { exist: false, copiesOf: async () => new Map() };

/** A value that the file did not return intact. */
interface Failure {
  readonly reference: NodeReference;
  readonly bytes: Buffer;
  readonly damage: ValueDamage;
}

/** Reads some values, and resolves with the size of the read. */
type Step = () => Promise<number>;

/** One read of a file. */
interface Span {
  readonly start: number;
  end: number;
  readonly values: { readonly reference: NodeReference; readonly at: number }[];
}

interface Reading {
  readonly file: ValueFile;
  readonly visit: Visit;
  /** Whether failed values are skipped silently, because they may be dead on this node. */
  readonly skipsFailures?: true;
  /** Whether the offsets come from a damaged index. */
  isInDoubt: boolean;
}

const noBytes = Buffer.alloc(0);
const pageBytes = 4_096;
const descriptorRetryMs = 50;

export class FileReader {
  readonly rebuilt: RebuiltIndexes;
  readonly #disk: ValueDisk;
  readonly #map: FileMap;
  readonly #others: OtherReplicas;
  /** One buffer for each read that may start now. */
  readonly #free = Array.from({ length: limits.valueReadsMaxCount }, () => ({ buffer: noBytes }));
  readonly #waiting = new Fifo<() => void>();
  /** The least recently used index comes first. */
  readonly #indexes = new Map<ValueFile, { loading: Promise<FileIndex>; bytes: number }>();
  #indexBytes = 0;

  constructor(disk: ValueDisk, map: FileMap, others: OtherReplicas) {
    this.#others = others;
    this.#disk = disk;
    this.#map = map;
    this.rebuilt = new RebuiltIndexes(disk);
  }

  /** Visits each reference once. The caller keeps the file pinned. */
  read(
    file: ValueFile,
    references: readonly NodeReference[],
    visit: Visit,
    gapBytes: number = limits.valueReadGapBytes,
  ): Promise<void> {
    return this.#readAll({ file, visit, isInDoubt: false }, references, gapBytes);
  }

  /** Like {@link read}, but visits only the values that this file has intact. */
  readIntact(file: ValueFile, references: readonly NodeReference[], visit: Visit): Promise<void> {
    const reading: Reading = { file, visit, isInDoubt: false, skipsFailures: true };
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
    const index = this.#map.isInLog(file) ? undefined : await this.indexOf(file);
    reading.isInDoubt = index?.isDamaged === true;
    const values: Span["values"] = [];
    const unknown: NodeReference[] = [];
    for (const reference of references) {
      const at = index === undefined ? this.#map.offsetInLog(reference) : index.find(reference);
      if (at === undefined) unknown.push(reference);
      else values.push({ reference, at });
    }
    const failureOf = (reference: NodeReference): Failure => {
      const damage = `${pathOf(this.#disk.directory, file.indexName)}: the index lacks entry ${reference.position} of partition ${reference.partition}`;
      return { reference, bytes: noBytes, damage: { damage, mayPass: true } };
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
      const names = file.hasLogName ? [file.logName, file.name] : [file.name];
      const got = await this.#withFile(names, (handle) => handle.read(buffer, start));
      const read = buffer.subarray(0, typeof got === "number" ? got : 0);
      const failures: (Failure & { readonly at: number })[] = [];
      for (const { reference, at } of values) {
        const bytes = read.subarray(at - start, at - start + reference.length);
        const fault =
          typeof got === "number" ? faultOf(reference, bytes) : `the read failed with ${got}`;
        if (fault === undefined) {
          if (file.damaged.size > 0)
            file.damaged.delete(referenceKey(reference, reference.partition));
          visit(reference, bytes, undefined);
          continue;
        }
        const damage = {
          damage: `${pathOf(this.#disk.directory, must(names[0]))} at offset ${at}: ${fault}`,
          mayPass: isInDoubt || bytes.length < reference.length,
        };
        failures.push({ reference, at, bytes: Buffer.from(bytes), damage });
      }
      return failures;
    });
  }

  /** Reports the damage, and visits each value with another replica's copy if there is one. */
  async #repair({ file, visit, skipsFailures }: Reading, failures: Failure[]): Promise<void> {
    if (skipsFailures) return;
    file.hasFailed = true;
    const remedy = this.#others.exist
      ? "reading it from another replica"
      : '"truba verify" lists all damaged values';
    for (const { reference, damage } of failures) {
      const { partition, position } = reference;
      const facts = { partition, position, error: damage.damage };
      // A lost file would otherwise log a line for each of its values.
      if (file.damaged.size === 0)
        this.#disk.logger.error(facts, `a value on disk is damaged; ${remedy}`);
      file.damaged.add(referenceKey(reference, partition));
      if (damage.mayPass) this.forget(file);
    }
    const copies = await this.#others.copiesOf(failures.map(({ reference }) => reference));
    if (copies.size > 0) file.isRepairable = true;
    for (const { reference, bytes, damage } of failures) {
      const copy = copies.get(reference);
      visit(reference, copy ?? bytes, copy === undefined ? damage : undefined);
    }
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
    let bytes = await load();
    if (typeof bytes === "string") bytes = await load();
    const stored = FileIndex.decode(typeof bytes === "string" ? noBytes : bytes);
    return this.rebuilt.orRebuilt(file, stored);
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

/** Reads a whole file. Its unreadable pages are left as zeros. */
async function readAvailable(handle: FileHandle): Promise<Buffer> {
  const bytes = Buffer.alloc(handle.sizeSync());
  await handle.read(bytes, 0).catch(async () => {
    for (let at = 0; at < bytes.length; at += pageBytes)
      await handle.read(bytes.subarray(at, at + pageBytes), at).catch(() => 0);
  });
  return bytes;
}
