/**
 * Recovery's decision table, word for word as in `docs/inside/wal-format.md`. Each row has a test
 * that names it, and another test compares the table with that page.
 */
import { must } from "../base/assert.ts";

/** What a scan can find at one location of the log. */
export type Found =
  | "whole"
  | "nothing"
  | "records"
  | "commit"
  | "misplaced"
  | "newer"
  | "lostSegment"
  | "unlinked"
  | "idGap"
  | "noSegment"
  | "entryGap"
  | "entriesMissing"
  | "contradiction"
  | "short"
  | "foreign";

export type Decision = "accept" | "end" | "torn" | "damaged" | "refuse" | "unused";

/** The decision when damaged replicas are retired instead: see `WalOptions.onDamage`. */
export type RetireDecision = "same" | "goOn" | "refuse";

export interface RecoveryRow {
  readonly row: number;
  readonly found: Found;
  /** The documentation's text for `found`. */
  readonly foundWords: string;
  /**
   * Whether there is proof that the batch was synced. `any` and `-` mean that it does not matter.
   */
  readonly evidence: "yes" | "no" | "any" | "-";
  readonly decision: Decision;
  /** The documentation's text for `decision`. */
  readonly words: string;
  readonly retire: RetireDecision;
  /** The documentation's text for `retire`. */
  readonly retireWords: string;
}

export const recoveryTable: readonly RecoveryRow[] = [
  {
    row: 1,
    found: "whole",
    foundWords:
      "an intact batch: valid commit, sequence = last + 1, every header matches the commit, every body matches its checksum",
    evidence: "any",
    decision: "accept",
    words: "accept",
    retire: "same",
    retireWords: "the same",
  },
  {
    row: 2,
    found: "nothing",
    foundWords: "nothing: zeros or stale bytes",
    evidence: "no",
    decision: "end",
    words: "end of the log",
    retire: "same",
    retireWords: "the same",
  },
  {
    row: 3,
    found: "nothing",
    foundWords: "nothing: zeros or stale bytes",
    evidence: "yes",
    decision: "damaged",
    words: "damaged: a batch is lost",
    retire: "goOn",
    retireWords:
      "all groups, or none if only a link or restated metadata is lost; continue at the next batch",
  },
  {
    row: 4,
    found: "records",
    foundWords: "records without a valid commit",
    evidence: "no",
    decision: "torn",
    words: "torn: dropped, because an unfinished write was never acknowledged",
    retire: "same",
    retireWords: "the same",
  },
  {
    row: 5,
    found: "commit",
    foundWords: "a valid commit, but a header or body before it is damaged",
    evidence: "no",
    decision: "torn",
    words: "torn: dropped, because the write was interrupted after only its end reached the disk",
    retire: "same",
    retireWords: "the same",
  },
  {
    row: 6,
    found: "records",
    foundWords: "records without a valid commit, or a damaged commit",
    evidence: "yes",
    decision: "damaged",
    words: "damaged: acknowledged records, identified as far as they are readable",
    retire: "goOn",
    retireWords:
      "none if every record is readable and the next batch begins where the commit record must end, or if the batch is a link or restated metadata; otherwise all groups. Continue at the next batch",
  },
  {
    row: 7,
    found: "commit",
    foundWords: "a valid commit, but a header or body before it is damaged",
    evidence: "yes",
    decision: "damaged",
    words: "damaged: acknowledged records, identified by the commit record",
    retire: "goOn",
    retireWords:
      "the groups of damaged entries and tokens; the commit record restores the rest. Continue after it",
  },
  {
    row: 8,
    found: "misplaced",
    foundWords: "a valid commit with a sequence other than last + 1",
    evidence: "any",
    decision: "damaged",
    words: "damaged: a batch is lost or misplaced",
    retire: "goOn",
    retireWords: "all groups; continue at the next batch with a higher sequence",
  },
  {
    row: 9,
    found: "newer",
    foundWords: "a newer format version, or an unknown record kind",
    evidence: "any",
    decision: "refuse",
    words: "refuse: written by a newer Truba",
    retire: "refuse",
    retireWords: "refuse",
  },
  {
    row: 10,
    found: "lostSegment",
    foundWords:
      "link to a segment that is missing or whose header is damaged; a damaged header of the first segment",
    evidence: "-",
    decision: "damaged",
    words: "damaged: a lost segment",
    retire: "goOn",
    retireWords:
      "missing: all groups; continue in a new segment. Damaged header: none, the file size is used as the segment length, but a file without any record counts as short; refuse if no header of the log is readable",
  },
  {
    row: 11,
    found: "unlinked",
    foundWords: "a segment without a link to it, after the last linked one",
    evidence: "-",
    decision: "unused",
    words: "unused: becomes a spare",
    retire: "same",
    retireWords: "the same",
  },
  {
    row: 12,
    found: "idGap",
    foundWords: "a gap in the ids of the segments",
    evidence: "-",
    decision: "damaged",
    words: "damaged: a lost segment",
    retire: "goOn",
    retireWords: "all groups; continue after the gap",
  },
  {
    row: 13,
    found: "noSegment",
    foundWords: "no segment at all, although node.json exists",
    evidence: "-",
    decision: "damaged",
    words: "damaged: the log is lost (decided by the node)",
    retire: "refuse",
    retireWords: "refuse",
  },
  {
    row: 14,
    found: "entryGap",
    foundWords: "an entry that leaves a gap in its group's indexes",
    evidence: "-",
    decision: "damaged",
    words: "damaged: entries are lost",
    retire: "goOn",
    retireWords: "the group",
  },
  {
    row: 15,
    found: "entriesMissing",
    foundWords:
      "at the end, the first entry of a group lies above its trim or reset point + 1, or there is none although a last entry is named",
    evidence: "-",
    decision: "damaged",
    words: "damaged: entries are lost",
    retire: "goOn",
    retireWords: "the group",
  },
  {
    row: 16,
    found: "contradiction",
    foundWords:
      "a record that contradicts earlier ones: restated metadata that differs, a trim above the last entry or with another term, an entry with a lower term than its predecessor",
    evidence: "-",
    decision: "damaged",
    words: "damaged: records are lost",
    retire: "goOn",
    retireWords: "the group",
  },
  {
    row: 17,
    found: "short",
    foundWords: "a segment file shorter than its header says",
    evidence: "-",
    decision: "damaged",
    words: "damaged: the end of the file is lost",
    retire: "goOn",
    retireWords:
      "none if the log continues in another segment and only a link is lost, otherwise all groups; for the last segment, all groups, and continue in a new one",
  },
  {
    row: 18,
    found: "foreign",
    foundWords: "a valid segment header with another segment's id or another node's",
    evidence: "-",
    decision: "damaged",
    words: "damaged: a misplaced segment",
    retire: "goOn",
    retireWords:
      "another node's: refuse. Another segment's: all groups; continue in the next segment, or in a new one",
  },
];

/** Returns the row for a finding. `evidence` is ignored by rows that do not depend on it. */
export function decide(found: Found, evidence = false): RecoveryRow {
  const given = evidence ? "yes" : "no";
  return must(
    recoveryTable.find(
      (row) =>
        row.found === found &&
        (row.evidence === given || row.evidence === "any" || row.evidence === "-"),
    ),
    `the recovery table has no row for ${found}`,
  );
}
