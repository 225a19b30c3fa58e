/** A log's options and statistics. */
import type { Clock } from "../base/time/clock.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Histogram } from "../base/histogram.ts";
import type { Logger } from "../base/logger.ts";

/** Free space on the log's disk. */
export interface DiskSpace {
  /**
   * - `short`: too little for new data. Writes that make room go on, in the reserve.
   * - `none`: no room for the next segment either, and the last one is nearly full.
   */
  readonly level: "enough" | "short" | "none";
  readonly freeBytes: number;
  /** So much must be free for new data. */
  readonly neededBytes: number;
}

export interface WalOptions {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Made if it is not there; its parent must be. */
  readonly directory: string;
  /** Size of new segments, 4 KiB to 1 GiB. Half of it bounds one batch, and so one entry. */
  readonly segmentBytes: number;
  /** A safe integer. A log that another node wrote is refused. */
  readonly nodeId: number;
  /**
   * Disk space that new data must leave free, besides the next segment. Default: the limit
   * `diskReserveBytes`, capped at `diskReserveMaxRatio` of the disk.
   */
  readonly reserveBytes?: number | undefined;
  /**
   * The response to damaged acknowledged records.
   * - `refuse` (default): the log is not opened.
   * - `retire`: the affected groups (all, if unknown) are in `Wal.damaged`; the others go on.
   *
   * A log is always refused if nothing after the damage is readable, or if another node or a newer
   * Truba wrote it.
   */
  readonly onDamage?: "refuse" | "retire";
  /** Called once, when the log cannot go on. Nothing that was not confirmed before will be. */
  readonly onFailure: (error: Error) => void;
  /**
   * Told when the level changes, and every second while it is not `enough`; possibly before `open`
   * resolves. Records staged regardless become durable while segments last, and then wait.
   */
  readonly onSpace: (space: DiskSpace) => void;
}

export interface WalStatistics {
  /** How syncs are made now. */
  readonly mode: "sync" | "pool";
  readonly batches: number;
  readonly bytes: number;
  readonly syncAverageMs: number;
  readonly syncMaxMs: number;
  /** Of each write and its sync, in seconds. */
  readonly syncDurations: Histogram;
  readonly liveSegments: number;
  readonly spareSegments: number;
  readonly diskBytes: number;
  /** A write waits for disk space or for a file that cannot be opened now: it has not failed. */
  readonly waits: boolean;
}

/** The options that the log's parts share. */
export function seams(options: WalOptions) {
  const { files, clock, logger, directory, segmentBytes, reserveBytes, onSpace } = options;
  return { files, clock, logger, directory, segmentBytes, reserveBytes, onSpace };
}
