/**
 * Decides which sorted files to merge. Pure. A merge has one of two triggers:
 *
 * - Space: the files exceed twice the live bytes. All are rewritten, without deletions.
 * - Count: there are too many small files. Neighbours that together outweigh the oldest of them
 *   become one file. So a row is rewritten about once per doubling, and small deltas leave large
 *   files alone. Such a merge may free nothing, so twice as many deltas are allowed while they are
 *   large.
 *
 * No file has much more than a fifth of the live bytes. A short disk rewrites them one after
 * another, so it needs only that much free space.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { SortedFile } from "./sorted-file-format.ts";

const fileShare = 1 / 5;

/** The files at indexes [`from`, `to`). */
interface FileRange {
  readonly from: number;
  readonly to: number;
}

export interface MergePlan extends FileRange {
  /** Whether it is for space. Then it begins with the oldest file, and may be done in steps. */
  readonly freesSpace: boolean;
}

export interface MergeStep {
  readonly merged: readonly SortedFile[];
  /** Newer files. The rows that they replace or delete are left out. */
  readonly hiding: readonly SortedFile[];
  readonly dropDeleted: boolean;
}

/** The size at which a file ends, and its rows continue in another. */
export function fileMaxBytesOf(liveBytes: number): number {
  return Math.max(limits.mergeMinBytes, Math.ceil(liveBytes * fileShare));
}

/** The free space with which all files can be merged, in steps. */
export function mergeBytesOf(sortedFiles: readonly SortedFile[], liveBytes: number): number {
  const largest = sortedFiles.reduce((most, { bytes }) => Math.max(most, bytes), 0);
  return Math.min(liveBytes, Math.max(largest, fileMaxBytesOf(liveBytes)));
}

export function totalBytesOf(sortedFiles: readonly Pick<SortedFile, "bytes">[]): number {
  return sortedFiles.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** The files to merge now, if any. `liveBytes` counts keys, bodies and headers of the live rows. */
export function planMerge(
  sortedFiles: readonly SortedFile[],
  liveBytes: number,
): MergePlan | undefined {
  if (sortedFiles.length < 2) return undefined;
  if (totalBytesOf(sortedFiles) > 2 * liveBytes + limits.mergeMinBytes)
    return planForSpace(sortedFiles);
  const maxBytes = fileMaxBytesOf(liveBytes);
  const smallCount = sortedFiles.slice(1).filter(({ bytes }) => 2 * bytes < maxBytes).length;
  const isLarge = must(sortedFiles.at(-1)).bytes >= limits.deltaLargeBytes;
  if (smallCount <= limits.deltasMaxCount * (isLarge ? 2 : 1)) return undefined;
  let longest: MergePlan | undefined;
  for (const [from, oldest] of sortedFiles.entries()) {
    const { to } = rangeWithin(sortedFiles, from, maxBytes);
    if (longest !== undefined && to - from <= longest.to - longest.from) continue;
    if (oldest.bytes < totalBytesOf(sortedFiles.slice(from + 1, to)))
      longest = { from, to, freesSpace: false };
  }
  return longest;
}

/** It is limited to the oldest files, in case failed merges have let many accumulate. */
export function planForSpace(sortedFiles: readonly SortedFile[]): MergePlan {
  return { ...rangeWithin(sortedFiles, 0, Infinity), freesSpace: true };
}

/**
 * Divides a merge into steps that each read at most `stepBytes`, or one file. A step leaves out the
 * rows that later files hide, so the later steps may drop their deletions.
 */
export function stepsOf(
  files: readonly SortedFile[],
  stepBytes: number,
  dropDeleted: boolean,
): MergeStep[] {
  const steps: MergeStep[] = [];
  for (let from = 0; from < files.length;) {
    const { to } = rangeWithin(files, from, stepBytes);
    steps.push({ merged: files.slice(from, to), hiding: files.slice(to), dropDeleted });
    from = to;
  }
  return steps;
}

/** The file at `from`, and as many of the following ones as one merge of this size can read. */
function rangeWithin(
  sortedFiles: readonly SortedFile[],
  from: number,
  maxBytes: number,
): FileRange {
  const end = Math.min(sortedFiles.length, from + limits.mergeFilesMaxCount);
  let to = from + 1;
  for (let { bytes } = must(sortedFiles[from]); to < end; to++) {
    bytes += must(sortedFiles[to]).bytes;
    if (bytes > maxBytes) break;
  }
  return { from, to };
}
