/** Tells the log how much disk space checkpoints and value files need. See wal/disk-space.ts. */
import type { Partition } from "../partition/partition.ts";
import type { ValueFiles } from "../values/files/value-files.ts";
import type { PendingWrites } from "../wal/disk-space.ts";
import type { DiskSpace, Wal } from "../wal/wal.ts";

interface WorkingSpaceParts {
  readonly wal: Wal;
  readonly values: ValueFiles;
  readonly partitions: () => readonly Partition[];
  /** The changes of documents that no checkpoint has. */
  readonly documentBytes: () => number;
}

/** A short disk rewrites a file once its dead bytes exceed this share of the live ones. */
const shortDeadRatio = 1 / 16;
/** The same once work is being refused. */
const urgentDeadRatio = 1 / 256;

export class WorkingSpace {
  readonly #parts: WorkingSpaceParts;
  /** The sum of {@link turnEnded} at its last check of the space. */
  #checkedBytes = 0;

  constructor(parts: WorkingSpaceParts) {
    this.#parts = parts;
  }

  /** Call it once all partitions are loaded. */
  start(): void {
    this.#parts.wal.setPendingWrites(() => this.#pending());
  }

  /** A fast client could use up a small reserve between two of the log's periodic checks. */
  turnEnded(): void {
    const { wal, partitions } = this.#parts;
    let bytes = wal.writtenBytes;
    for (const { state } of partitions()) bytes += state.contentBytes;
    const stepBytes = Math.max(wal.segmentBytes / 128, wal.spareBytes / 8);
    if (Math.abs(bytes - this.#checkedBytes) < stepBytes) return;
    this.#checkedBytes = bytes;
    wal.checkSpace();
  }

  /** Makes checkpoints and value files free what they can, unless there is enough space. */
  setDiskSpace({ level, leasesMaxCount }: DiskSpace): void {
    const { wal, values, partitions } = this.#parts;
    const isUrgent = level === "none" || leasesMaxCount !== undefined;
    const shortage =
      level === "enough"
        ? undefined
        : {
            deadRatio: isUrgent ? urgentDeadRatio : shortDeadRatio,
            deadMinBytes: wal.segmentBytes / 1_024,
            usableBytes: () => wal.usableBytes(),
            makeSpace: (bytes: number) => wal.makeSpace(bytes),
          };
    values.setDiskShort(shortage !== undefined, shortage);
    for (const { checkpointer } of partitions()) checkpointer.shortage = shortage;
  }

  #pending(): PendingWrites {
    const { values, partitions, documentBytes } = this.#parts;
    let checkpointBytes = documentBytes();
    let writtenBytes = values.unfinishedBytes;
    let mergeBytes = 0;
    for (const { checkpointer, isAbsent } of partitions()) {
      if (isAbsent) continue;
      checkpointBytes += checkpointer.pendingBytes;
      writtenBytes += checkpointer.unfinishedBytes;
      mergeBytes = Math.max(mergeBytes, checkpointer.mergeBytes);
    }
    return { checkpointBytes, valueBytes: values.bytesInLog, mergeBytes, writtenBytes };
  }
}
