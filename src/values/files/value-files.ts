/** The storage of values on a node that has its own log: its segments, kept segments and packs. */
import { asError } from "../../base/errors.ts";
import type { RewriteRule } from "../../state/disk-shortage.ts";
import { damaged } from "../../state/sorted-file-format.ts";
import { CatalogWriter } from "./catalog-writer.ts";
import type { OnDoubt, OtherReplicas } from "./file-faults.ts";
import { FileKeeper, type KeeperParts } from "./file-keeper.ts";
import { FileMap } from "./file-map.ts";
import { FileReader } from "./file-reader.ts";
import { FileWatch } from "./file-watch.ts";
import { IncomingValues } from "./incoming-values.ts";
import { LentValues } from "./lent-values.ts";
import { PinnedShares } from "./pinned-shares.ts";
import { ReadQueue } from "./read-queue.ts";
import type { NodeReference, ReferenceSpan } from "../reference.ts";
import { Scrub } from "./scrub.ts";
import type { FileShare, ValueFile } from "./value-file.ts";
import type { ValueSink } from "../value-source.ts";
import type {
  LoadedCheckpoint,
  PinnedValues,
  UnreadableValues,
  ValueStorage,
} from "../value-storage.ts";

interface ValueFilesParts extends Omit<KeeperParts, "map" | "reader" | "writer"> {
  readonly others: OtherReplicas;
  /** Runs a round of checkpoints. */
  readonly checkpoint: () => Promise<boolean>;
}

export class ValueFiles implements ValueStorage {
  readonly incoming: IncomingValues;
  readonly #parts: ValueFilesParts;
  readonly #map: FileMap;
  readonly #reader: FileReader;
  readonly #writer: CatalogWriter;
  readonly #reads: ReadQueue;
  readonly #keeper: FileKeeper;
  readonly #scrub: Scrub;
  readonly #lent: LentValues;
  readonly #watch: FileWatch;
  /** The partitions that have a state. */
  readonly #opened = new Set<number>();
  /** The partitions whose live bytes are unknown, because their state is being replaced. */
  readonly #uncounted = new Set<number>();
  /** The bytes that have died outside the log since the last check for a checkpoint. */
  #diedBytes = 0;

  /** Nothing on disk is changed before {@link start}. */
  constructor(parts: ValueFilesParts) {
    const { catalog, wal, clock, others } = parts;
    const map = new FileMap(catalog.files, (partition) => wal.placesOf(partition), clock);
    this.#parts = parts;
    this.#map = map;
    this.#reader = new FileReader(parts, map, others);
    this.#writer = new CatalogWriter({ ...parts, map });
    const shared = { ...parts, map, reader: this.#reader, writer: this.#writer };
    this.#reads = new ReadQueue(shared);
    this.#keeper = new FileKeeper(shared);
    this.#scrub = new Scrub({ ...shared, keeper: this.#keeper });
    this.#lent = new LentValues({ ...shared, keeper: this.#keeper });
    this.#watch = new FileWatch(shared);
    this.incoming = new IncomingValues({ ...shared, keeper: this.#keeper });
  }

  // ValueStorage

  open(partition: number, checkpoint: LoadedCheckpoint): void {
    this.#opened.add(partition);
    // A crash may have interrupted the removal of an earlier replica.
    if (checkpoint.position === 0 && this.#map.sharesOf(partition).length > 0) this.drop(partition);
    if (this.#map.maybeInstall(partition, checkpoint)) this.#keeper.rewriteCatalog();
    // A transfer must not resume after a gap: its sender may delete its own replica afterwards.
    if (this.#map.incomingOf(partition).some(({ health }) => health.isIncomplete))
      this.incoming.discard(partition);
  }

  close(partition: number): void {
    // The log is about to forget where its entries are.
    this.#reads.startAll();
    this.#opened.delete(partition);
    this.#uncounted.add(partition);
    for (const share of this.#map.sharesOf(partition)) {
      share.count(-share.liveBytes);
      share.file.failures.deletePartition(partition);
    }
  }

  count(partition: number, position: number, changedBytes: number): void {
    const share = this.#shareOf(partition, position);
    share.count(changedBytes);
    if (share.file.isListed && changedBytes < 0) this.#diedBytes -= changedBytes;
  }

  crossesFiles(partition: number, { first, last }: ReferenceSpan): boolean {
    return this.#shareOf(partition, first) !== this.#shareOf(partition, last);
  }

  forget(reference: NodeReference): void {
    this.#map.shareOf(reference.partition, reference.position)?.file.failures.delete(reference);
  }

  frozen(partition: number): void {
    for (const share of this.#map.sharesOf(partition)) share.frozen();
  }

  /**
   * After a crash, {@link open} repeats an installation or removal that the catalog lacks. It could
   * not recognize either by a later checkpoint.
   */
  prepareCheckpoint(): Promise<void> {
    return this.#writer.flush();
  }

  checkpointed(partition: number, position: number): void {
    for (const share of this.#map.sharesOf(partition)) share.checkpointed();
    this.#uncounted.delete(partition);
    this.incoming.discardUpTo(partition, position);
    this.#keeper.wake();
  }

  read(reference: NodeReference, sink: ValueSink): void {
    this.#reads.add(this.#shareOf(reference.partition, reference.position).file, reference, sink);
  }

  pin(partition: number): PinnedValues {
    return new PinnedShares(this.#map.durableRangesOf(partition), this.#reader);
  }

  get damagedCount(): number {
    return sumOf(this.#map.all, (file) => file.failures.damaged.size);
  }

  get unreadable(): UnreadableValues {
    return this.#reader.retries.unreadable;
  }

  // Used by the node

  /** Gives up the values of a partition, once the removal of its replica is durable. */
  drop(partition: number): void {
    this.#uncounted.delete(partition);
    this.incoming.discard(partition);
    if (this.#map.maybeDropFrom(partition, 0)) this.#keeper.rewriteCatalog();
  }

  /** See `FileKeeper.keepAll`. */
  keepAll(keepsAll: boolean): void {
    this.#keeper.keepAll(keepsAll);
    this.#lent.forgetLog();
  }

  /** Whether a damaged segment is on its way out of the log. */
  get isLeavingDamage(): boolean {
    const isKnown = this.#parts.wal.hasDamagedFile;
    const isInLog =
      isKnown || this.#map.all.some((file) => file.health.hasFailed && file.hasLogName);
    return isInLog && !this.#keeper.keepsAll;
  }

  /** Whether a value that {@link readIntact} does not find is known to be absent. */
  isLoaded(partition: number): boolean {
    return this.#opened.has(partition);
  }

  /** See lent-values.ts. */
  readIntact(
    references: readonly NodeReference[],
    visit: (reference: NodeReference, bytes: Buffer) => void,
    onDoubt: OnDoubt,
  ): Promise<void> {
    return this.#lent.read(references, visit, onDoubt);
  }

  /** Call it once all partitions are loaded. */
  start(): void {
    this.#reader.faults.start();
    this.#keeper.start();
    this.#reader.rebuilt.start(this.#parts.catalog.unindexed ?? []);
  }

  /** Ends the background work at once, and resolves when no file is in use. */
  async stop(): Promise<void> {
    const { rebuilt, retries } = this.#reader;
    const parts = [this.#keeper, this.#scrub, this.#watch, this.incoming, rebuilt, retries];
    await Promise.all([...parts.map((part) => part.stop()), this.#reads.settled()]);
  }

  /** Called every second. */
  tick(): void {
    for (const file of this.#map.all)
      if (file.health.hasFailed && this.#map.isInLog(file))
        this.#parts.wal.noteDamage(file.segment);
    const fail = (error: unknown): void => this.#parts.onFailure(asError(error));
    this.#reader.retries.tick(fail);
    if (this.#parts.others.exist) this.#watch.tick(fail);
    this.#keeper.tick();
    this.#scrub.tick();
    this.#reader.rebuilt.tick();
    this.#checkpointIfUseful();
  }

  turnEnded(): void {
    if (this.#diedBytes >= this.#parts.wal.segmentBytes) this.#checkpointIfUseful();
  }

  /** A short disk compacts all files that are under half live, and then those that `rule` allows. */
  setDiskShort(isShort: boolean, rule: RewriteRule = { deadRatio: 1, deadMinBytes: 0 }): void {
    this.#keeper.setShortage(isShort ? rule : undefined);
  }

  get bytesInLog(): number {
    return this.#map.bytesInLog;
  }

  get unfinishedBytes(): number {
    return this.#keeper.unfinishedBytes;
  }

  get memoryBytes(): number {
    return this.#map.memoryBytes;
  }

  get status() {
    const { released, incoming } = this.#map;
    return {
      // The references of a damaged or retired replica are not counted.
      deadBytes: sumOf(this.#keeper.keepsAll ? [] : released, (file) =>
        Math.max(0, file.bytes - file.total("liveBytes")),
      ),
      files: released.length + incoming.length,
      fileBytes:
        sumOf([...released, ...incoming], ({ bytes }) => bytes) + this.#keeper.leftoverBytes,
      copiedBytes: this.#keeper.copiedBytes,
      receivedBytes: this.incoming.receivedBytes,
      scrubbedBytes: this.#scrub.checkedBytes,
      repaired: this.#keeper.repairedCount,
    };
  }

  #shareOf(partition: number, position: number): FileShare {
    const share = this.#map.shareOf(partition, position);
    share?.file.health.throwIfRefused();
    if (share !== undefined) return share;
    throw damaged(
      this.#parts.directory,
      `a row refers to entry ${position} of partition ${partition}, which no file holds`,
    );
  }

  #checkpointIfUseful(): void {
    this.#diedBytes = 0;
    if (this.#uncounted.size > 0) return;
    if (this.#keeper.needsCheckpoint) void this.#parts.checkpoint();
  }
}

function sumOf(files: readonly ValueFile[], amount: (file: ValueFile) => number): number {
  return files.reduce((sum, file) => sum + amount(file), 0);
}
