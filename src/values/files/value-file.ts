/**
 * A file that holds referenced values: a segment of the log, a kept segment, or a pack.
 *
 *     segment         inLog → released → indexed → renaming → listed → dropped
 *     copied pack     writing → written → listed → dropped
 *     received pack   writing → written → incoming → listed → dropped
 *
 * A dead segment is recycled while it is `released`. A failed pack is deleted in the state that it
 * has reached, and a discarded transfer drops its `incoming` packs.
 */
import { assert } from "../../base/assert.ts";
import { segmentFile } from "../../wal/segment.ts";
import { FailedValues } from "../failed-values.ts";
import { FileHealth } from "./file-health.ts";
import type { FileIndex } from "./file-index.ts";

type FileState =
  /** The log knows where the segment's entries are. */
  | { readonly name: "inLog" }
  /** The log has forgotten them, and the index exists only in memory. */
  | { readonly name: "released"; readonly index: FileIndex }
  /** The segment's index is durable. */
  | { readonly name: "indexed" }
  /** The durable catalog lists the segment, which may still have its name from the log. */
  | { readonly name: "renaming" }
  | { readonly name: "writing" }
  /** The pack and its index are durable. */
  | { readonly name: "written" }
  /** No row refers to the pack until the checkpoint at the position `transfer` is installed. */
  | { readonly name: "incoming"; readonly transfer: number }
  /** The start has found the file, but the catalog lacks it. */
  | { readonly name: "found" }
  /** The durable catalog lists the file under its own name. */
  | { readonly name: "listed" }
  /** The file has left the map, and waits for its deletion. */
  | { readonly name: "dropped" };

/** The state whose references are counted: the current one, or that of the durable checkpoint. */
export type Count = "liveBytes" | "durableBytes";

type Range = Readonly<Record<"first" | "last", number>>;
type NewFile = Readonly<Record<"segment" | "pack" | "checkedAtMs", number>>;

/** A file as the catalog describes it. */
export interface StoredFile extends NewFile {
  readonly bytes: number;
  readonly transfer?: number | undefined;
  readonly ranges: readonly (readonly [partition: number, first: number, last: number])[];
}

export class ValueFile {
  /** The id of the segment, or of a pack's oldest source; 0 for received values. */
  readonly segment: number;
  /** The number of a pack, or 0 for a segment. */
  readonly pack: number;
  readonly health: FileHealth;
  readonly failures = new FailedValues();
  readonly #shares = new Map<number, FileShare>();
  #state: FileState;
  #bytes = 0;
  #pins = 0;

  /** A segment of the log, or a pack that is about to be written. */
  constructor({ segment, pack, checkedAtMs }: NewFile) {
    this.segment = segment;
    this.pack = pack;
    this.health = new FileHealth(checkedAtMs);
    this.#state = { name: pack === 0 ? "inLog" : "writing" };
  }

  static fromCatalog(stored: StoredFile): ValueFile {
    const { bytes, transfer, ranges } = stored;
    const file = new ValueFile(stored);
    file.#state = transfer === undefined ? { name: "listed" } : { name: "incoming", transfer };
    file.#bytes = bytes;
    for (const [partition, first, last] of ranges)
      file.shareOf(partition).setRange({ first, last });
    return file;
  }

  /** The kept segment or pack with this name, which the catalog lacks. It is due for a scrub. */
  static named(name: string): ValueFile | undefined {
    const [, digits, pack = 0] = /^([0-9a-f]{16})(?:\.val|-([1-9]\d*)\.pack)$/.exec(name) ?? [];
    if (digits === undefined) return undefined;
    const segment = Number.parseInt(digits, 16);
    const file = new ValueFile({ segment, pack: Number(pack), checkedAtMs: 0 });
    file.#state = { name: "found" };
    return file;
  }

  // Names

  get logName(): string {
    return segmentFile(this.segment);
  }

  get name(): string {
    return this.logName.replace(".wal", this.pack === 0 ? ".val" : `-${this.pack}.pack`);
  }

  get indexName(): string {
    return this.name.replace(/\w+$/, "idx");
  }

  /** The part of it that a directory lacks, and that cannot be rebuilt. */
  missingName(names: ReadonlySet<string>): string | undefined {
    if (this.pack !== 0) return [this.name, this.indexName].find((name) => !names.has(name));
    return names.has(this.name) || names.has(this.logName) ? undefined : this.name;
  }

  // The state

  get state(): FileState["name"] {
    return this.#state.name;
  }

  /** 0 while the file is in the log or being written. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the file may still have the name of a log segment. */
  get hasLogName(): boolean {
    const { state } = this;
    return state === "inLog" || state === "released" || state === "indexed" || state === "renaming";
  }

  /** Whether the durable catalog lists the file, and rows may refer to it. */
  get isListed(): boolean {
    return this.state === "renaming" || this.state === "listed";
  }

  get unwrittenIndex(): FileIndex | undefined {
    return this.#state.name === "released" ? this.#state.index : undefined;
  }

  get transfer(): number | undefined {
    return this.#state.name === "incoming" ? this.#state.transfer : undefined;
  }

  markReleased(bytes: number, index: FileIndex): void {
    this.#change(["inLog"], { name: "released", index });
    this.#bytes = bytes;
  }

  markIndexed(): void {
    this.#change(["released"], { name: "indexed" });
  }

  markWritten(bytes: number): void {
    this.#change(["writing"], { name: "written" });
    this.#bytes = bytes;
  }

  markIncoming(transfer: number): void {
    this.#change(["written"], { name: "incoming", transfer });
  }

  markListed(): void {
    if (this.hasLogName) this.#change(["indexed"], { name: "renaming" });
    else this.#change(["written", "incoming"], { name: "listed" });
  }

  markRenamed(): void {
    this.#change(["renaming"], { name: "listed" });
  }

  markDropped(): void {
    this.#change(["listed", "incoming"], { name: "dropped" });
  }

  /** At a start: a crash may have come between the listing of a segment and its renaming. */
  resumeRenaming(names: ReadonlySet<string>): void {
    const isUnrenamed = this.pack === 0 && !names.has(this.name) && names.has(this.logName);
    if (isUnrenamed && this.state === "listed") this.#state = { name: "renaming" };
  }

  /** At a start: a rebuilt catalog lists the file. */
  markRecovered(bytes: number): void {
    this.#change(["found"], { name: "listed" });
    this.#bytes = bytes;
  }

  #change(from: readonly FileState["name"][], to: FileState): void {
    assert(
      from.includes(this.state),
      `${this.name} is ${this.state}, and cannot become ${to.name}`,
    );
    this.#state = to;
  }

  // Pins

  /** Whether a read, export or write uses the file. It is neither deleted nor recycled then. */
  get isPinned(): boolean {
    return this.#pins > 0;
  }

  pin(): void {
    this.#pins++;
  }

  unpin(): void {
    assert(this.isPinned, "a file cannot lose more pins than it has");
    this.#pins--;
  }

  /** `use` must reject instead of throwing. */
  whilePinned(use: () => Promise<void>): Promise<void> {
    this.pin();
    return use().finally(() => this.unpin());
  }

  // Shares

  /** By partition. */
  get shares(): ReadonlyMap<number, FileShare> {
    return this.#shares;
  }

  shareOf(partition: number): FileShare {
    let share = this.#shares.get(partition);
    if (share === undefined) this.#shares.set(partition, (share = new FileShare(this)));
    return share;
  }

  dropShare(partition: number): void {
    this.#shares.delete(partition);
  }

  total(count: Count): number {
    let bytes = 0;
    for (const share of this.#shares.values()) bytes += share[count];
    return bytes;
  }

  /** Gives a pack the ranges and counts of its sources. */
  inherit(sources: readonly ValueFile[]): void {
    assert(this.state === "written", "only a durable new pack can replace other files");
    this.#shares.clear();
    for (const [partition, source] of sources.flatMap(({ shares }) => [...shares]))
      if (source.durableBytes !== 0) this.shareOf(partition).include(source);
  }
}

/**
 * One partition's part of a file. A checkpoint takes the *live* bytes at its freeze, and they
 * become the *durable* bytes when it ends. The counts are never stored: a load repeats them.
 */
export class FileShare {
  readonly file: ValueFile;
  #first = Infinity;
  #last = 0;
  #isEstimate = false;
  #liveBytes = 0;
  #frozenBytes = 0;
  #durableBytes = 0;

  constructor(file: ValueFile) {
    this.file = file;
  }

  /** The range of its entries' positions is empty while only the log knows the segment. */
  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#last;
  }

  /** Set in a rebuilt catalog, until the range has been compared with the log and checkpoint. */
  get isEstimate(): boolean {
    return this.#isEstimate;
  }

  get liveBytes(): number {
    return this.#liveBytes;
  }

  get durableBytes(): number {
    return this.#durableBytes;
  }

  setRange({ first, last }: Range): void {
    this.#first = first;
    this.#last = last;
  }

  estimateRange(range: Range): void {
    this.setRange(range);
    this.#isEstimate = true;
  }

  confirmRange(): void {
    this.#isEstimate = false;
  }

  extendTo(position: number): void {
    this.#first = Math.min(this.#first, position);
    this.#last = position;
  }

  endBefore(position: number): void {
    this.#last = Math.min(this.#last, position - 1);
  }

  count(changedBytes: number): void {
    this.#liveBytes += changedBytes;
    assert(this.#liveBytes >= 0, "a file cannot lose more references than it has");
  }

  /** Counts values of a checkpoint whose rows are not loaded. */
  countDurable(bytes: number): void {
    this.#durableBytes += bytes;
  }

  frozen(): void {
    this.#frozenBytes = this.#liveBytes;
  }

  checkpointed(): void {
    this.#durableBytes = this.#frozenBytes;
  }

  include(source: FileShare): void {
    this.#first = Math.min(this.#first, source.#first);
    this.#last = Math.max(this.#last, source.#last);
    this.#liveBytes += source.#liveBytes;
    this.#frozenBytes += source.#frozenBytes;
    this.#durableBytes += source.#durableBytes;
  }
}

export function isValueFileName(name: string): boolean {
  return /^[0-9a-f]{16}(-\d+)?\.(val|pack|idx|idx\.new)$/.test(name);
}
