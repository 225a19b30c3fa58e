/** Decides where a scan resumes after a damaged or missing synced batch, and what was lost. */
import type { Survey, SegmentSource, BatchReadResult } from "./batch-reader.ts";
import type { LaterEvidence } from "./evidence.ts";
import { commitBytes, formatVersion, hasWholeBody, isKind, segmentHeaderBytes } from "./format.ts";
import type { SegmentHeader } from "./format.ts";
import type { Found } from "./recovery-table.ts";

/** The next location to read: an offset in this segment, or the beginning of another segment. */
export interface ScanLocation {
  readonly at: number;
  readonly segment: number | undefined;
}

/** A location at which the next batch is missing or damaged, although it was synced. */
export interface BrokenBatch {
  readonly source: SegmentSource;
  readonly at: number;
  readonly walked: Exclude<BatchReadResult, { state: "newer" }>;
  readonly found: Found;
  readonly rest: Survey;
  readonly following: LaterEvidence;
  /** The sequence of the batch expected at this location. */
  readonly expected: number;
  readonly detail: string;
}

/** Facts about the expected batch. */
export interface BatchContext {
  /** Whether all earlier batches were found, so that a sequence gap counts the lost batches. */
  readonly continuous: boolean;
  /** Whether the batch is in the oldest segment. */
  readonly oldest: boolean;
  /** The header of the next segment, if it exists and is readable. */
  readonly nextHeader: SegmentHeader | undefined;
}

export interface ResumePoint extends ScanLocation {
  /** Whether records of any group may be lost that are not restated elsewhere. */
  readonly lost: boolean;
  /** Whether only the commit record is damaged, and all records of the batch are intact. */
  readonly complete: boolean;
  /** The sequence of the batch at `at`. */
  readonly sequence: number;
}

/** Returns where to resume, or `undefined` if nothing after the damage is readable. */
export function findResumePoint(
  broken: BrokenBatch,
  around: BatchContext,
): ResumePoint | undefined {
  const { at, found, rest, following, expected } = broken;
  if (found === "commit" && rest.own !== undefined) {
    const { end, records } = rest.own;
    const newer = records.some(({ version, kind }) => version > formatVersion || !isKind(kind));
    if (newer) return undefined;
    return { at: end, segment: undefined, lost: false, complete: false, sequence: expected + 1 };
  }
  // A segment's first batch only restates known metadata, unless the earlier records are gone.
  const restated = around.continuous && !around.oldest && at === segmentHeaderBytes ? 1 : 0;
  const { next } = rest;
  if (next !== undefined) {
    const complete = around.continuous && endsAtCommit(broken, next);
    const skipped = next.sequence - expected;
    const lost = around.continuous ? next.start === at || skipped > restated : next.start > at;
    const { start, sequence } = next;
    return { at: start, segment: undefined, lost: lost && !complete, complete, sequence };
  }
  const segment = following.ids[0];
  if (following.proof === undefined || segment === undefined) return undefined;
  const { nextHeader } = around;
  // The header names the last batch before the link. Batches up to it are lost; the link is
  // harmless to lose.
  const skipped = nextHeader === undefined ? Infinity : nextHeader.sequence - expected + 1;
  const lost = !around.continuous || skipped > restated;
  return { at: segmentHeaderBytes, segment, lost, complete: false, sequence: 0 };
}

/**
 * Whether the next batch begins exactly where the commit record of the readable records would end.
 * Then no record is missing, since one more would make the commit record longer.
 */
function endsAtCommit(
  { walked, expected }: BrokenBatch,
  next: { readonly start: number; readonly sequence: number },
): boolean {
  if (walked.state !== "broken" || next.sequence !== expected + 1) return false;
  const wholeBodies = walked.records.filter(({ kind }) => hasWholeBody(kind)).length;
  return next.start === walked.offset + commitBytes(walked.records.length, wholeBodies);
}
