/**
 * The owner of a node's value files. It keeps the segments that the log releases, deletes dead
 * files, and copies sparse ones into packs, one step at a time. A step that fails has changed
 * nothing, and is repeated after the next tick.
 *
 * The invariant: every reference of a durable checkpoint, or of a later entry, is readable. A
 * released file has only entries that a checkpoint covers, so it can lose references but gain none.
 *
 * 1. A file and its index are durable before the catalog lists them.
 * 2. A segment is renamed only after that, and segments leave the log oldest first.
 * 3. A file is deleted only once a durable catalog lacks it, and no read pins it.
 *
 * The states of a file (value-file.ts) assert the order of these steps.
 */
import { assert, must } from "../../base/assert.ts";
import { TrubaError, asError, errorText, systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { nextTurn } from "../../base/time/clock.ts";
import { paced } from "../../base/time/paced.ts";
import type { RewriteRule } from "../../state/disk-shortage.ts";
import { writeSyncedFile } from "../../state/replaced-file.ts";
import { endBytesOf } from "../../wal/disk-space.ts";
import { pathOf, sizeOf } from "../../wal/segment.ts";
import type { Wal } from "../../wal/wal.ts";
import type { CatalogWriter } from "./catalog-writer.ts";
import type { OpenedCatalog } from "./catalog.ts";
import { type DurableRows, isInterruption, referencesInto } from "./durable-references.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader, ValueDisk } from "./file-reader.ts";
import { PackWriter } from "./pack-writer.ts";
import { ReadablePages } from "./readable-pages.ts";
import { planPacks } from "./compaction-plan.ts";
import type { ReferenceLists } from "../reference-lists.ts";
import type { Count, ValueFile } from "./value-file.ts";

export interface KeeperParts extends ValueDisk {
  readonly wal: Wal;
  readonly catalog: OpenedCatalog;
  readonly map: FileMap;
  readonly reader: FileReader;
  readonly writer: CatalogWriter;
  readonly rows: DurableRows;
  /** Called for a bug. Errors of the disk are retried instead. */
  readonly onFailure: (error: Error) => void;
}

interface PlannedPack {
  readonly sources: readonly ValueFile[];
  /** The values to copy from each source. All packs of a pass share these lists. */
  readonly found: ReferenceLists<ValueFile>;
  /** The durable bytes of each source in the checkpoints from which those lists were read. */
  readonly countedBytes: ReadonlyMap<ValueFile, number>;
}

/** The most space that a pack and its index need for each byte of its values. */
const indexRatio = 33 / 32;

export class FileKeeper {
  /** The bytes that passes have written. */
  copiedBytes = 0;
  /** The damaged values that they have replaced with another replica's copy. */
  repairedCount = 0;
  /** The size of the files that a crash has left, while they are kept. */
  leftoverBytes = 0;
  readonly #parts: KeeperParts;
  /** The segments that the log has released and that are not handled yet, oldest first. */
  readonly #arrived: ValueFile[] = [];
  /** The files that wait for their deletion. */
  readonly #unlisted = new Set<ValueFile>();
  /** The packs that the running pass has yet to write. */
  #pass: PlannedPack[] = [];
  /** The log's active segment when that pass began. */
  #passSegment = 0;
  #packWriter: PackWriter | undefined;
  /** The steps that have failed since the last tick. */
  readonly #failed = new Set<string>();
  #isFailing = false;
  #working: Promise<void> | undefined;
  #isWoken = false;
  #isRunning = false;
  #keepsAll = false;
  #shortage: RewriteRule | undefined;
  /** The files that a crash has left, until compaction begins. */
  #leftovers: string[] = [];

  constructor(parts: KeeperParts) {
    this.#parts = parts;
  }

  /** Call it once all partitions are loaded. Until then every file appears to be dead. */
  start(): void {
    // A transfer may reuse the name of an index meanwhile, so those wait for the next start.
    this.#leftovers = this.#parts.catalog.leftovers.filter(
      (name) => !this.#keepsAll || !name.endsWith(".idx"),
    );
    const { files, directory } = this.#parts;
    for (const name of this.#keepsAll ? this.#leftovers : [])
      this.leftoverBytes += ReadablePages.sizeOf(files, pathOf(directory, name)) ?? 0;
    this.#isRunning = true;
    this.keepAll(this.#keepsAll);
  }

  /** The size so far of the pack that is being written. */
  get unfinishedBytes(): number {
    return this.#packWriter?.bytes ?? 0;
  }

  get keepsAll(): boolean {
    return this.#keepsAll;
  }

  /**
   * Suspends or resumes compaction. The references of a damaged or retired replica are not counted,
   * so any segment or value file may hold the last copy of its data.
   */
  keepAll(keepsAll: boolean): void {
    const { wal, map, files, directory } = this.#parts;
    this.#keepsAll = keepsAll;
    if (keepsAll || !this.#isRunning) return wal.releaseTo(undefined);
    for (const path of this.#leftovers.splice(0).map((name) => pathOf(directory, name)))
      if (files.existsSync(path)) files.unlinkSync(path);
    this.leftoverBytes = 0;
    wal.releaseTo(({ id, length }) => {
      this.#arrived.push(map.release(id, length));
      this.#passOn();
      this.wake();
    });
    this.wake();
  }

  /** `undefined` if the disk is not short. */
  setShortage(rule: RewriteRule | undefined): void {
    this.#shortage = rule;
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#working;
  }

  /** Called every second. */
  tick(): void {
    this.#isFailing = this.#failed.size > 0;
    this.#failed.clear();
    this.wake();
  }

  /** Stores a change of a listed file. */
  rewriteCatalog(): void {
    this.#parts.writer.markStale();
    this.wake();
  }

  /** Deletes files that the map lacks, once the catalog lacks them too. */
  delete(files: readonly ValueFile[]): void {
    for (const file of files) this.#unlisted.add(file);
    if (files.length > 0) this.wake();
  }

  /** Whether a checkpoint would let compaction free space. Deletions hardly make the log grow. */
  get needsCheckpoint(): boolean {
    if (this.#keepsAll) return false;
    const shrunk = this.#parts.map.released.filter(
      (file) => file.total("liveBytes") < file.total("durableBytes"),
    );
    if (shrunk.some((file) => file.total("liveBytes") === 0)) return true;
    return shrunk.length > 0 && this.#pass.length === 0 && this.#plan("liveBytes").length > 0;
  }

  wake(): void {
    const { map, writer } = this.#parts;
    const hasWork = map.released.length > 0 || this.#unlisted.size > 0 || writer.isStale;
    if (!this.#isRunning || !hasWork) return;
    this.#isWoken = true;
    this.#working ??= this.#work().catch((error: unknown) => this.#parts.onFailure(asError(error)));
  }

  async #work(): Promise<void> {
    while (this.#isWoken && this.#isRunning) {
      await nextTurn(this.#parts.clock);
      this.#isWoken = false;
      // The steps that free space come first, and do not depend on those that need space.
      await this.#attempt("writing the catalog", () => this.#unlistDead());
      await this.#attempt("deleting a value file", () => this.#deleteUnlisted());
      if (this.#keepsAll) continue;
      await this.#attempt("keeping a segment", () => this.#keepArrived());
      await this.#attempt("copying values", () => this.#continuePass());
    }
    this.#working = undefined;
  }

  async #attempt(name: string, step: () => Promise<void>): Promise<void> {
    if (!this.#isRunning || this.#failed.has(name)) return;
    try {
      await step();
    } catch (error) {
      if (!(error instanceof TrubaError) && systemErrorCode(error) === undefined) throw error;
      this.#failed.add(name);
      const level =
        this.#isFailing || !this.#isRunning || isInterruption(error) ? "debug" : "error";
      this.#parts.logger[level]({ error: errorText(error) }, `${name} failed; retrying later`);
    }
  }

  async #unlistDead(): Promise<void> {
    const dead = this.#parts.map.released.filter((file) => file.state === "listed" && isDead(file));
    if (dead.length === 0 || this.#keepsAll) return this.#parts.writer.flush();
    await this.#parts.writer.replace(dead);
    this.delete(dead);
  }

  async #deleteUnlisted(): Promise<void> {
    const { wal, reader, writer, directory } = this.#parts;
    for (const file of this.#unlisted) {
      if (writer.isStale) return;
      // Failed transfers must not pile up their packs meanwhile.
      if (file.isPinned || (this.#keepsAll && file.segment > 0)) continue;
      assert(!file.isListed, "a file that the catalog lists must not be deleted");
      assert(file.state !== "incoming", "the packs of an unfinished transfer must not be deleted");
      await this.#unlink(file.indexName);
      if (this.#isReusable(file))
        wal.recycle({ path: pathOf(directory, file.name), length: file.bytes });
      else await this.#unlink(file.name);
      reader.forget(file);
      this.#unlisted.delete(file);
    }
  }

  /** An error on a spare stops the log, so only a sound segment may become one. */
  #isReusable({ pack, health, name, bytes }: ValueFile): boolean {
    const { files, directory } = this.#parts;
    const path = pathOf(directory, name);
    return (
      pack === 0 && !health.hasFailed && files.existsSync(path) && sizeOf(files, path) === bytes
    );
  }

  async #keepArrived(): Promise<void> {
    const { files, directory, writer } = this.#parts;
    this.#passOn();
    const kept = this.#arrived.filter((file) => !file.isListed && !mayRecycle(file));
    if (kept.length === 0) return;
    await writer.create();
    for (const file of kept) {
      const index = file.unwrittenIndex;
      if (index === undefined || !this.#arrived.includes(file)) continue;
      const path = pathOf(directory, file.indexName);
      await file.whilePinned(() => writeSyncedFile(files, path, index.bytes));
      file.markIndexed();
    }
    await writer.list(kept.filter(({ state }) => state === "indexed"));
    this.#passOn();
  }

  /** Lets the log rename or recycle the arrived segments, as far as their fate is decided. */
  #passOn(): void {
    const { wal, map, directory } = this.#parts;
    for (let file = this.#arrived[0]; file !== undefined; file = this.#arrived[0]) {
      const path = pathOf(directory, file.logName);
      if (file.isListed) wal.recycle({ path, length: file.bytes, keep: this.#renaming(file) });
      else if (mayRecycle(file)) {
        map.replace([file], []);
        wal.recycle({ path, length: file.bytes });
      } else return;
      this.#arrived.shift();
    }
  }

  #renaming(file: ValueFile): { name: string; done(): void } {
    const done = (): void => {
      file.markRenamed();
      this.wake();
    };
    return { name: file.name, done };
  }

  async #continuePass(): Promise<void> {
    if (this.#pass.length === 0) {
      const plan = this.#plan("durableBytes");
      if (plan.length === 0) return;
      this.#passSegment = this.#parts.wal.activeSegment;
      const countedBytes = new Map(plan.flat().map((file) => [file, 0]));
      const found = await referencesInto(plan.flat(), this.#parts, (partition) => {
        for (const [file, bytes] of countedBytes)
          countedBytes.set(file, bytes + (file.shares.get(partition)?.durableBytes ?? 0));
      });
      this.#pass = plan.map((sources) => ({ sources, found, countedBytes }));
    }
    this.#isWoken = true;
    const planned = must(this.#pass.shift());
    const sources = planned.sources.filter(({ isListed }) => isListed);
    if (sources.every(isDead)) return;
    const bytes = sources.reduce((sum, file) => sum + file.total("durableBytes"), 0);
    if (bytes > this.#packMaxBytes()) return;
    if (this.#shortage !== undefined) this.#parts.wal.makeSpace(bytes * indexRatio);
    await this.#replaceByPack({ ...planned, sources }).finally(() => {
      this.#packWriter = undefined;
    });
  }

  #plan(count: Count): ValueFile[][] {
    const { map, wal } = this.#parts;
    const uses = map.released.map((file) => {
      const mayCopy = file.state === "listed" && file.failures.awaitedCount === 0 && !isDead(file);
      const mustCopy = file.health.isRepairable;
      return { file, bytes: file.bytes, liveBytes: file.total(count), mayCopy, mustCopy };
    });
    const plan = planPacks(uses, {
      segmentBytes: wal.segmentBytes,
      maxBytes: () => this.#packMaxBytes(),
      shortage: this.#shortage,
    });
    return plan.map((sources) => sources.map(({ file }) => file));
  }

  /** A pack leaves space for the log and the checkpoints. A short disk gets it back with a gain. */
  #packMaxBytes(): number {
    if (this.#shortage === undefined) return this.#freeBytes() / 2;
    const bytes = this.#parts.wal.usableBytes();
    return Math.max(bytes / 2, (bytes - endBytesOf(this.#parts.wal.segmentBytes)) / indexRatio);
  }

  /** An error must not escape into a timer. The log makes the same call, and reports it. */
  #freeBytes(): number {
    try {
      return this.#parts.files.freeBytesSync(this.#parts.directory);
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      return 0;
    }
  }

  /** A pass that went on pausing could fall behind the writes, and break the bound on files. */
  get #isPassUrgent(): boolean {
    return this.#shortage !== undefined || this.#parts.wal.activeSegment > this.#passSegment + 1;
  }

  async #replaceByPack(planned: PlannedPack): Promise<void> {
    const { writer, wal, clock } = this.#parts;
    const replaced = planned.sources;
    const pack = writer.newPack(must(replaced[0]).segment);
    this.#unlisted.add(pack);
    const steps = paced(this.#writePack(pack, planned), {
      clock,
      pauseRatio: () => (this.#isPassUrgent ? 0 : limits.valuePassPauseRatio),
      writesCount: () => wal.flushes,
    });
    for await (const _ of steps)
      if (!this.#isRunning) throw new TrubaError("STOPPED", "the node has stopped");
    await writer.replace(replaced, pack);
    this.#unlisted.delete(pack);
    this.delete(replaced);
    this.copiedBytes += pack.bytes;
    for (const { failures, health } of replaced)
      for (const key of health.isRepairable ? failures.damaged : [])
        if (!pack.failures.damaged.has(key)) this.repairedCount++;
  }

  async *#writePack(pack: ValueFile, planned: PlannedPack): AsyncIterable<void> {
    const { sources, found, countedBytes } = planned;
    const { reader } = this.#parts;
    const writer = (this.#packWriter = new PackWriter(this.#parts, pack));
    try {
      for (const file of sources) {
        const references = found.take(file);
        const foundBytes = references.reduce((sum, { length }) => sum + length, 0);
        // A second row may have copied a reference since, as a dead letter does. It then counts twice.
        const leastBytes = Math.min(file.total("liveBytes"), must(countedBytes.get(file)));
        assert(foundBytes >= leastBytes, "a pass must find every live reference");
        const steps = reader.scan(file, references, (reference, bytes, damage) => {
          // Copying would make the loss permanent, so the file stays.
          if (damage?.mayPass === true) throw new TrubaError("DATADAMAGED", damage.damage);
          writer.add({ reference, bytes, isDamaged: damage !== undefined });
        });
        for await (const _ of steps) yield await writer.writeSome();
      }
      await writer.finish();
    } finally {
      writer.close();
    }
  }

  async #unlink(name: string): Promise<void> {
    const { files, directory } = this.#parts;
    const path = pathOf(directory, name);
    if (files.existsSync(path)) await files.unlink(path);
  }
}

function isDead(file: ValueFile): boolean {
  return file.total("durableBytes") === 0;
}

/**
 * Once a segment has an index file, a catalog whose sync has failed may list it. A pinned one is
 * kept too, or all later segments would have to wait for the end of a backup.
 */
function mayRecycle(file: ValueFile): boolean {
  return isDead(file) && file.state === "released" && !file.isPinned;
}
