/** The settings of a node's archive, and what it reports. */
import { limits } from "../../base/limits.ts";
import type { ObjectStore } from "../../base/objects/object-store.ts";
import { compressBySize } from "./compression.ts";

export interface ArchiveOptions {
  readonly store: ObjectStore;
  /** The least time between two pieces, unless one is full or awaited. */
  readonly everyMs?: number | undefined;
  /** How far back a restore can reach, at least. */
  readonly keepMs?: number | undefined;
  /** The time between two backups of a cluster. */
  readonly backupEveryMs?: number | undefined;
  /** Whether an empty directory is restored from the archive. */
  readonly restore?: boolean | undefined;
  /** Whether a copy, or a directory that has never written to the archive, may take it over. */
  readonly claim?: boolean | undefined;
  /** Accepts a store that cannot keep two writers apart. Excludes `restore`. */
  readonly singleWriter?: boolean | undefined;
  /** Called before a start waits for another writer, a restore or a first base. */
  readonly onWaiting?: (() => void) | undefined;
  /** Registers a listener for the end of the process, and returns a function that removes it. */
  readonly onExit?: ((listener: () => void) => () => void) | undefined;
  /** For tests. */
  readonly tuning?: Partial<ArchiveTuning> | undefined;
}

export interface ArchiveTuning {
  readonly pieceBytes: number;
  readonly partBytes: number;
  readonly baseMinBytes: number;
  readonly basePiecesCount: number;
  readonly compress: (bytes: Buffer) => Buffer | Promise<Buffer>;
}

export type ArchiveSettings = ReturnType<typeof settingsOf>;

export interface ArchiveReport {
  readonly url: string;
  /**
   * - `continuous`: the node sends its log. `timed`: it uploads the backups of its cluster.
   * - `standby`: another member does that.
   * - `refused`: the archive belongs to another writer, or the directory is a copy.
   * - `off`: the directory has an archive, but was opened without the option.
   */
  readonly state: "continuous" | "timed" | "standby" | "refused" | "off";
  /** The age of the oldest write that a restore would lack. In a cluster, that of the last backup. */
  readonly lagMs: number;
  /** A greater lag needs attention. */
  readonly lagLimitMs: number;
  /** When the newest base of the current history ended. */
  readonly baseAtMs: number | undefined;
  /** The size of the segments that the log keeps only for the archive. */
  readonly heldBytes: number;
  /** The values that this base lacks. */
  readonly damagedValues: number;
  /** What is wrong at the moment. */
  readonly problem: string | undefined;
  /** For how long there has been a problem without a break. */
  readonly problemMs: number;
}

/** The cause of a lag for which the report has no `problem`. */
export const slowUploadsText = "the uploads are too slow, or get no answer";

export function settingsOf(options: ArchiveOptions) {
  return {
    store: options.store,
    everyMs: options.everyMs ?? limits.archiveEveryMs,
    keepMs: options.keepMs ?? limits.archiveKeepMs,
    backupEveryMs: options.backupEveryMs ?? limits.archiveBackupEveryMs,
    restore: options.restore === true,
    claim: options.claim === true,
    singleWriter: options.singleWriter === true,
    onWaiting: options.onWaiting,
    onExit: options.onExit,
    pieceBytes: limits.archivePieceBytes as number,
    partBytes: limits.archivePieceBytes as number,
    baseMinBytes: limits.archiveBaseMinBytes as number,
    basePiecesCount: limits.archiveBasePiecesCount as number,
    compress: compressBySize,
    ...options.tuning,
  };
}
