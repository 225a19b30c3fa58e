/**
 * Decides what a disk still has space for. Pure.
 *
 * Freeing space needs space: the log must reach its next segment, and a checkpoint, merge or pack
 * is written before the files that it replaces are deleted. That *working space* is set aside
 * first. The reserve lies beyond it, and is used in this order:
 *
 *     new data | failures | results | results | begun runs | working space | the end
 *              |<--------------- the reserve ------------>|
 *
 * So failures cannot take the space of results, and neither can keep the node from compacting.
 */
import { limits } from "../base/limits.ts";
import type { DiskSpace } from "./wal-options.ts";

/** What the log's users must write before they can delete files. */
export interface PendingWrites {
  /** The changes that no checkpoint has yet. */
  readonly checkpointBytes: number;
  /** The live values in the log. They stay when their segments are released. */
  readonly valueBytes: number;
  /** The result of the largest step of a merge. */
  readonly mergeBytes: number;
  /** The part of all these that is in unfinished files, and so is no longer free. */
  readonly writtenBytes: number;
}

export const nothingPending: PendingWrites = {
  checkpointBytes: 0,
  valueBytes: 0,
  mergeBytes: 0,
  writtenBytes: 0,
};

export interface DiskFacts extends PendingWrites {
  readonly freeBytes: number;
  readonly reserveBytes: number;
  /** What new data must leave free besides. */
  readonly marginBytes: number;
  readonly segmentBytes: number;
  readonly sparesCount: number;
  /** The segments before the active one, which a checkpoint releases. */
  readonly closedBytes: number;
  /** The unused part of the active segment. */
  readonly roomBytes: number;
  /** Whether the last attempt to create a segment ran out of space, as it does at a quota. */
  readonly isRejected: boolean;
  /** Whether a write of the log is waiting for space. */
  readonly isBlocked: boolean;
}

/** The shares of the reserve that failures and results must leave. */
const failuresLeaveShare = 3 / 4;
const resultsLeaveShare = 1 / 4;
/** Each circuit breaker allows some failures, so many of them need a common bound. */
const breakersLeaveShare = 1 / 2;
/** Results also leave this share free, however little working space is needed. */
const freeShare = 1 / 2;
/** Without a next segment, this share of the active one is only for deletions. */
const deletionsShare = 1 / 8;
/** And this share is for the trims that release segments, and for restarts. */
const trimsShare = 1 / 128;
const pageBytes = 4_096;

/** The free space that only deletions may use, for their checkpoints and the catalog. */
export function endBytesOf(segmentBytes: number): number {
  return segmentBytes / 32;
}

/**
 * The size of a small segment for deletions, if a start finds the log full and no whole segment
 * fits. Version 0.6.0 leaves such logs, and so does a disk that another program has filled.
 */
export function rescueBytesOf({
  freeBytes,
  roomBytes,
  segmentBytes,
}: Pick<DiskFacts, "freeBytes" | "roomBytes" | "segmentBytes">): number | undefined {
  if (roomBytes >= 2 * segmentBytes * trimsShare || freeBytes >= segmentBytes) return undefined;
  const bytes = pageBytes * Math.floor(endBytesOf(segmentBytes) / pageBytes);
  return bytes > 0 && freeBytes > bytes ? bytes : undefined;
}

export function judgeSpace(facts: DiskFacts): DiskSpace {
  const { freeBytes, reserveBytes, segmentBytes, sparesCount, roomBytes, isRejected } = facts;
  const { checkpointBytes, valueBytes, mergeBytes, writtenBytes, closedBytes } = facts;
  const sparesBytes = sparesCount * segmentBytes;
  const nextBytes = sparesCount > 0 ? 0 : segmentBytes;
  const logBytes = segmentBytes + valueBytes - sparesBytes - closedBytes;
  const workingBytes = logBytes + checkpointBytes + mergeBytes - writtenBytes;
  // Closed segments may be pinned for long, so new data does not rely on them alone.
  const soonBytes = Math.max(0, nextBytes + checkpointBytes - writtenBytes);
  const neededBytes = Math.ceil(
    reserveBytes + facts.marginBytes + Math.max(workingBytes, soonBytes),
  );
  const sizes = { freeBytes, neededBytes };
  if (facts.isBlocked) return { level: "none", ...sizes };
  if (!isRejected && freeBytes >= neededBytes) return { level: "enough", ...sizes };

  // The next segment counts only when it is due. Otherwise workers would stop as soon as the last
  // spare is taken, with a whole segment unused.
  const isDue = roomBytes < segmentBytes * deletionsShare;
  const ownBytes = freeBytes + writtenBytes;
  const isLogAtEnd = isDue && sparesCount === 0 && (isRejected || ownBytes < segmentBytes);
  if (isLogAtEnd && roomBytes < segmentBytes * trimsShare) return { level: "none", ...sizes };
  const usableBytes = ownBytes + sparesBytes - checkpointBytes;
  const isAtEnd = isLogAtEnd || usableBytes - (isDue ? segmentBytes : 0) < endBytesOf(segmentBytes);
  const leftBytes = freeBytes - workingBytes;
  // If the largest merge does not fit anyway, only finished work can make it smaller.
  const leftForResults =
    usableBytes + closedBytes < mergeBytes ? leftBytes + mergeBytes : leftBytes;
  const mayGrow = !isAtEnd && !isRejected;
  const fitsResults =
    mayGrow &&
    leftForResults >= reserveBytes * resultsLeaveShare &&
    ownBytes - (isDue ? nextBytes : 0) >= reserveBytes * freeShare;
  const fitsFailures = fitsResults && leftBytes >= reserveBytes * failuresLeaveShare;
  return {
    level: "short",
    ...sizes,
    leasesMaxCount: fitsFailures ? undefined : leasesMaxCountOf(reserveBytes),
    refusesFailures: isAtEnd || leftBytes < reserveBytes * breakersLeaveShare,
    fitsResults,
    fitsBegun: mayGrow && leftForResults >= 0,
    isAtEnd,
    isLogAtEnd,
  };
}

/** The rows of these leases take about a thirtieth of the reserve, or less. */
function leasesMaxCountOf(reserveBytes: number): number {
  return Math.min(limits.fullDiskLeasesMaxCount, Math.max(16, Math.floor(reserveBytes / 8_192)));
}
