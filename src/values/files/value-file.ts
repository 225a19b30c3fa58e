/** A file that holds referenced values: a segment of the log, a kept segment, or a pack. */
import { segmentFile } from "../../wal/segment.ts";
import { FailedValues } from "../failed-values.ts";
import type { FileIndex } from "./file-index.ts";

/** The state whose references are counted: the current one, or that of the durable checkpoint. */
export type Count = "liveBytes" | "durableBytes";

/** One partition's part of a file. The counts are never stored: a load repeats them. */
export class FileShare {
  readonly file: ValueFile;
  /** The positions of its entries. They are unset while only the log knows the segment. */
  first = Infinity;
  last = 0;
  /** Set in a rebuilt catalog, until the range has been compared with the log and checkpoint. */
  isEstimate = false;
  liveBytes = 0;
  /** The live bytes at the freeze of the last checkpoint that has begun. */
  frozenBytes = 0;
  durableBytes = 0;

  constructor(file: ValueFile) {
    this.file = file;
  }
}

export class ValueFile {
  /** The id of the segment, or of a pack's oldest source; 0 for received values. */
  readonly segment: number;
  /** The number of a pack, or 0 for a segment. */
  readonly pack: number;
  bytes = 0;
  /** By partition. */
  readonly shares = new Map<number, FileShare>();
  /** Whether the file may still have the name of a log segment. */
  hasLogName = false;
  /** Whether the durable catalog lists the file. */
  isListed = false;
  /** Whether the start found it missing, with a wrong size, or as a pack without an index. */
  isIncomplete = false;
  /** If it is missing and that is not tolerated: the error for a row that refers to it. */
  refusal: Error | undefined;
  /** Set from the release of a segment until its index file is durable. */
  unwrittenIndex: FileIndex | undefined;
  /**
   * The reads and exports in progress. The file is neither deleted nor recycled before they end.
   */
  pins = 0;
  /** The wall-clock time of its last scrub, or of its creation. */
  checkedAtMs: number;
  readonly failures = new FailedValues();
  /** Whether the scrub should read the file at once. */
  isSuspect = false;
  /** Whether any read has failed, even of a value that has died since. */
  hasFailed = false;
  /** Whether another replica has supplied one of them, so that a copy would be better. */
  isRepairable = false;
  /** For a pack of an unfinished transfer: the position of the checkpoint that it came with. */
  transfer: number | undefined;

  constructor({ segment, pack, checkedAtMs }: Pick<ValueFile, "segment" | "pack" | "checkedAtMs">) {
    this.segment = segment;
    this.pack = pack;
    this.checkedAtMs = checkedAtMs;
  }

  /** The kept segment or pack with this name. It is due for a scrub. */
  static named(name: string): ValueFile | undefined {
    const [, digits, pack = 0] = /^([0-9a-f]{16})(?:\.val|-([1-9]\d*)\.pack)$/.exec(name) ?? [];
    if (digits === undefined) return undefined;
    return new ValueFile({
      segment: Number.parseInt(digits, 16),
      pack: Number(pack),
      checkedAtMs: 0,
    });
  }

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

  shareOf(partition: number): FileShare {
    let share = this.shares.get(partition);
    if (share === undefined) this.shares.set(partition, (share = new FileShare(this)));
    return share;
  }

  total(count: Count): number {
    let bytes = 0;
    for (const share of this.shares.values()) bytes += share[count];
    return bytes;
  }

  /** Gives a pack the ranges and counts of its sources. */
  inherit(sources: readonly ValueFile[]): void {
    this.shares.clear();
    for (const [partition, source] of sources.flatMap(({ shares }) => [...shares])) {
      if (source.durableBytes === 0) continue;
      const share = this.shareOf(partition);
      share.first = Math.min(share.first, source.first);
      share.last = Math.max(share.last, source.last);
      share.liveBytes += source.liveBytes;
      share.frozenBytes += source.frozenBytes;
      share.durableBytes += source.durableBytes;
    }
  }
}

export function isValueFileName(name: string): boolean {
  return /^[0-9a-f]{16}(-\d+)?\.(val|pack|idx|idx\.new)$/.test(name);
}
