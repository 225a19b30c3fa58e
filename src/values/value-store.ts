/**
 * The referenced values of a node: where they are, which of them are live, and the cache. Each
 * partition uses it through a {@link ValueSource}. See docs/inside/value-format.md.
 */
import { assert } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { ValueStatus } from "../protocol/node-status.ts";
import { damaged } from "../state/run-format.ts";
import { FileKeeper, type KeeperParts } from "./file-keeper.ts";
import { FileMap } from "./file-map.ts";
import { FileReader } from "./file-reader.ts";
import { ReadQueue } from "./read-queue.ts";
import { type Reference, inPartition, isSameReference, referenceKey } from "./reference.ts";
import { Scrub } from "./scrub.ts";
import { ValueCache } from "./value-cache.ts";
import type { FileShare, ValueFile } from "./value-file.ts";
import type { ValueSource } from "./value-source.ts";

interface ValueStoreParts extends Omit<KeeperParts, "map" | "reader"> {
  readonly cacheBytes: number | undefined;
  /** Runs a round of checkpoints. */
  readonly checkpoint: () => Promise<boolean>;
}

export class ValueStore {
  readonly #parts: ValueStoreParts;
  readonly #map: FileMap;
  readonly #cache: ValueCache;
  readonly #reads: ReadQueue;
  readonly #keeper: FileKeeper;
  readonly #scrub: Scrub;
  #hits = 0;
  #misses = 0;
  /** The bytes that have died outside the log since the last check for a checkpoint. */
  #diedBytes = 0;
  /** The last reference that a row has lost. If the value only moves, another row gains it next. */
  #lost: { partition: number; reference: Reference; file: ValueFile } | undefined;

  constructor(parts: ValueStoreParts) {
    const { catalog, wal, clock } = parts;
    const map = new FileMap(catalog.files, (partition) => wal.placesOf(partition), clock);
    const shared = { ...parts, map, reader: new FileReader(parts, map) };
    this.#parts = parts;
    this.#map = map;
    this.#cache = new ValueCache(parts.cacheBytes ?? limits.valueCacheMinBytes);
    this.#reads = new ReadQueue({ ...shared, cache: this.#cache });
    this.#keeper = new FileKeeper(shared);
    this.#scrub = new Scrub({ ...shared, keeper: this.#keeper });
  }

  sourceOf(partition: number): ValueSource {
    const reads = this.#reads;
    const cache = this.#cache;
    const shares = (): FileShare[] =>
      this.#map.all.flatMap((file) => file.shares.get(partition) ?? []);
    return {
      count: (reference, change) => this.#count(partition, reference, change),
      frozen() {
        for (const share of shares()) share.frozenBytes = share.liveBytes;
      },
      checkpointed: () => {
        for (const share of shares()) share.durableBytes = share.frozenBytes;
        this.#keeper.wake();
      },
      offer: (reference, bytes) => cache.put(partition, reference, bytes),
      cached: (reference) => {
        const bytes = cache.get(partition, reference);
        if (bytes !== undefined) this.#hits++;
        return bytes;
      },
      read: (reference, sink) => {
        this.#misses++;
        reads.add(
          this.#shareOf(partition, reference).file,
          inPartition(partition, reference),
          sink,
        );
      },
      maybeReadAhead: (reference) => {
        const wanted = inPartition(partition, reference);
        if (reads.has(wanted) || cache.get(partition, reference) !== undefined) return false;
        reads.add(this.#shareOf(partition, reference).file, wanted);
        return true;
      },
      get isBacklogged() {
        return reads.pendingBytes >= limits.valuePendingMaxBytes;
      },
    };
  }

  /** Call it once all partitions are loaded. */
  start(): void {
    this.#keeper.start();
  }

  /** Ends the background work at once, and resolves when no file is in use. */
  async stop(): Promise<void> {
    await Promise.all([this.#keeper.stop(), this.#scrub.stop(), this.#reads.settled()]);
  }

  /** Called every second. */
  tick(): void {
    this.#keeper.tick();
    this.#scrub.tick();
    this.#checkpointIfUseful();
  }

  turnEnded(): void {
    this.#forgetLost();
    if (this.#diedBytes >= this.#parts.wal.segmentBytes) this.#checkpointIfUseful();
  }

  setDiskShort(isShort: boolean): void {
    this.#keeper.isDiskShort = isShort;
  }

  get cacheBytes(): number {
    return this.#cache.memoryBytes;
  }

  resizeCache(maxBytes: number): void {
    this.#cache.resize(this.#parts.cacheBytes ?? maxBytes);
  }

  get status(): ValueStatus {
    const { all, released } = this.#map;
    const fileBytes = sumOf(released, ({ bytes }) => bytes);
    return {
      liveBytes: sumOf(all, (file) => file.total("liveBytes")),
      deadBytes: fileBytes - sumOf(released, (file) => file.total("liveBytes")),
      files: released.length,
      fileBytes,
      cacheBytes: this.cacheBytes,
      hits: this.#hits,
      misses: this.#misses,
      waitedMs: Math.round(this.#reads.waitedMs),
      readBytes: this.#reads.readBytes,
      copiedBytes: this.#keeper.copiedBytes,
      scrubbedBytes: this.#scrub.checkedBytes,
      damaged: sumOf(all, (file) => file.damaged.size),
    };
  }

  #count(partition: number, reference: Reference, change: 1 | -1): void {
    const share = this.#shareOf(partition, reference);
    const { file } = share;
    share.liveBytes += change * reference.length;
    assert(share.liveBytes >= 0, "a file cannot lose more references than it has");
    if (file.isListed && change < 0) this.#diedBytes += reference.length;
    if (change < 0) {
      this.#forgetLost();
      this.#lost = { partition, reference, file };
    } else if (
      this.#lost?.partition === partition &&
      isSameReference(this.#lost.reference, reference)
    )
      this.#lost = undefined;
  }

  /** Keeps the cache of a short queue small, and ends the report of a damaged value. */
  #forgetLost(): void {
    if (this.#lost === undefined) return;
    const { partition, reference, file } = this.#lost;
    this.#lost = undefined;
    this.#cache.delete(partition, reference);
    if (file.damaged.size > 0) file.damaged.delete(referenceKey(reference, partition));
  }

  #shareOf(partition: number, { position }: Reference): FileShare {
    const share = this.#map.shareOf(partition, position);
    if (share !== undefined) return share;
    throw damaged(
      this.#parts.directory,
      `a row refers to entry ${position} of partition ${partition}, which no file holds`,
    );
  }

  #checkpointIfUseful(): void {
    this.#diedBytes = 0;
    if (this.#keeper.needsCheckpoint) void this.#parts.checkpoint();
  }
}

function sumOf(files: readonly ValueFile[], amount: (file: ValueFile) => number): number {
  return files.reduce((sum, file) => sum + amount(file), 0);
}
