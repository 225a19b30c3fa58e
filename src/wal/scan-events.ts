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
  /** The size of the batch, including its commit record. */
  readonly bytes: number;
  readonly sequence: number;
  readonly records: readonly ScannedRecord[];
}

/**
 * Anything other than an intact batch. Every scan ends with a finding: row 2, 4 or 5 of the
 * recovery table, damage, or an unsupported format.
 */
export interface Finding {
  readonly type: "finding";
  readonly row: RecoveryRow;
  readonly file: string;
  readonly segment: number;
  readonly offset: number;
  /** Describes the finding, its location and the data known to follow it. */
  readonly text: string;
  /** The end offset of a torn write's remains. */
  readonly remainsEnd: number;
  /** Whether the scan continues after this damage, because the affected groups are retired. */
  readonly goesOn: boolean;
  /**
   * In the final event: the id of a new segment to continue in, if the last one is not writable.
   */
  readonly newSegment: number | undefined;
}

export type ScanEvent = ScannedSegment | ScannedBatch | Finding;
