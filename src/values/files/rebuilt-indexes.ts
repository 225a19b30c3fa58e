/**
 * Rebuilds the lost indexes of kept segments, one at a time. Only a complete index is stored, and
 * none before {@link RebuiltIndexes.start}, so offline readers and a refused start change nothing.
 */
import { errorText, isOutOfFiles } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { type Clock, delay, nextTurn } from "../../base/time/clock.ts";
import { commitFile, prepareFile } from "../../state/replaced-file.ts";
import { pathOf } from "../../wal/segment.ts";
import { FileIndex } from "./file-index.ts";
import { SegmentExtents, type ValueDirectory } from "./segment-extents.ts";
import type { ValueFile } from "./value-file.ts";

interface RebuildParts extends ValueDirectory {
  readonly clock: Clock;
  readonly logger: Logger;
}

const descriptorRetryMs = 50;

export class RebuiltIndexes {
  readonly #parts: RebuildParts;
  /** The recent scans. Each read of a damaged value would otherwise repeat one. */
  readonly #scans = new Map<ValueFile, { index: Promise<FileIndex>; untilMs: number }>();
  readonly #unstored = new Map<ValueFile, FileIndex>();
  #missing: ValueFile[] = [];
  #lastScan: Promise<unknown> = Promise.resolve();
  #working: Promise<void> | undefined;
  #notBeforeMs = -Infinity;
  #isRunning = false;

  constructor(parts: RebuildParts) {
    this.#parts = parts;
  }

  /** `missing` are the segments without an index file. */
  start(missing: readonly ValueFile[]): void {
    this.#missing = [...missing];
    this.#isRunning = true;
    this.tick();
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#working;
  }

  /** Called every second. */
  tick(): void {
    const { clock, logger } = this.#parts;
    const nowMs = clock.monotonicMs();
    for (const [file, { untilMs }] of this.#scans) if (untilMs <= nowMs) this.#scans.delete(file);
    if (!this.#hasWork || nowMs < this.#notBeforeMs) return;
    this.#working ??= this.#work()
      .catch((error: unknown) => {
        this.#notBeforeMs = clock.monotonicMs() + limits.valueIndexRetryMs;
        logger.error({ error: errorText(error) }, "storing a rebuilt index failed; retrying later");
      })
      .finally(() => (this.#working = undefined));
  }

  /** Returns `stored` if it is intact and fits the file, and otherwise the best replacement. */
  async orRebuilt(file: ValueFile, stored: FileIndex): Promise<FileIndex> {
    const known = this.#unstored.get(file);
    if (known !== undefined) return known;
    if (file.pack !== 0 || (!stored.isDamaged && stored.covers(file.shares))) return stored;
    const scanned = await this.scan(file);
    return this.maybeAdopt(file, scanned) ? scanned : scanned.supplementedBy(stored);
  }

  /** The index that the segment's records imply. It counts as damaged unless it is complete. */
  scan(file: ValueFile): Promise<FileIndex> {
    const recent = this.#scans.get(file);
    if (recent !== undefined) return recent.index;
    const index = this.#lastScan.then(() => this.#scanNow(file));
    const untilMs = this.#parts.clock.monotonicMs() + limits.valueIndexRetryMs;
    this.#lastScan = index.catch(() => {});
    this.#scans.set(file, { index, untilMs });
    return index;
  }

  /** Lets the result of a {@link scan} replace the stored index, if it is complete. */
  maybeAdopt(file: ValueFile, index: FileIndex): boolean {
    if (index.isDamaged) return false;
    if (this.#unstored.has(file)) return true;
    const { logger, directory } = this.#parts;
    const path = pathOf(directory, file.indexName);
    logger.warn({ path }, "an index was missing or damaged, and is rebuilt from its segment");
    this.#unstored.set(file, index);
    this.tick();
    return true;
  }

  /** Whether the file's index was rebuilt, but exists only in memory. */
  isUnstored(file: ValueFile): boolean {
    return this.#unstored.has(file);
  }

  get #hasWork(): boolean {
    return this.#isRunning && this.#missing.length + this.#unstored.size > 0;
  }

  async #scanNow(file: ValueFile): Promise<FileIndex> {
    const { clock } = this.#parts;
    const extents = new SegmentExtents();
    try {
      for (const _ of extents.scan(this.#parts, file)) await nextTurn(clock);
    } catch (error) {
      if (!isOutOfFiles(error)) throw error;
      await delay(clock, descriptorRetryMs);
      return this.#scanNow(file);
    }
    // The error may pass, so the next read scans again.
    if (extents.error !== undefined) this.#scans.delete(file);
    const index = FileIndex.of(extents.all);
    const isComplete = extents.error === undefined && index.covers(file.shares);
    return isComplete ? index : index.asDamaged(extents.error);
  }

  async #work(): Promise<void> {
    await nextTurn(this.#parts.clock);
    while (this.#hasWork) {
      const missing = this.#missing.shift();
      if (missing?.isListed === true) this.maybeAdopt(missing, await this.scan(missing));
      for (const [file, index] of this.#unstored) {
        if (file.isListed && this.#isRunning) await this.#store(file, index);
        if (!this.#isRunning) return;
        this.#unstored.delete(file);
        this.#missing = this.#missing.filter((other) => other !== file);
      }
    }
  }

  #store(file: ValueFile, index: FileIndex): Promise<void> {
    const { files, directory } = this.#parts;
    const path = pathOf(directory, file.indexName);
    return file.whilePinned(async () => {
      await prepareFile(files, path, index.bytes);
      await commitFile(files, path);
    });
  }
}
