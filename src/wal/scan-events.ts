/** The events of a log scan. */
import type { ScannedRecord } from "./batch-reader.ts";
import type { SegmentHeader } from "./format.ts";
import type { RecoveryRow } from "./recovery-table.ts";

export interface ScannedSegment {
  readonly type: "segment";
  readonly file: string;
  readonly header: SegmentHeader;
}

export interface ScannedBatch {
  readonly type: "batch";
  readonly file: string;
  readonly segment: number;
  readonly offset: number;
  /** With the commit record. */
  readonly bytes: number;
  readonly sequence: number;
  readonly records: readonly ScannedRecord[];
}

/** Anything but a whole batch. A scan ends with one: row 2, 4 or 5, damage, or a refusal. */
export interface Finding {
  readonly type: "finding";
  readonly row: RecoveryRow;
  readonly file: string;
  readonly segment: number;
  readonly offset: number;
  /** The finding, its place and the data known to follow, in words. */
  readonly text: string;
  /** The end of a torn write's remains. */
  readonly remainsEnd: number;
  /** The scan continues after this damage, because the affected groups are retired. */
  readonly goesOn: boolean;
  /** On the last event: the id of a new segment to go on in, as the last cannot be written. */
  readonly newSegment: number | undefined;
}

export type ScanEvent = ScannedSegment | ScannedBatch | Finding;
