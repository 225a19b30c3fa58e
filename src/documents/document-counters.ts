/** Counters for all documents of a node since it started, read by the metrics. */
import type { FoldChange } from "./order/change-recorder.ts";
import type { Received } from "./order/replica-answers.ts";

export class DocumentCounters {
  /** Transactions whose verdict became final. */
  ok = 0;
  rejected = 0;
  /** The number of transactions that were undone and reapplied, and the longest such run. */
  redone = 0;
  redoneLongest = 0;
  /** Transactions that had a known Id but a different payload. */
  forged = 0;
  /** Transactions with an Id above the cut of an eviction. */
  evicted = 0;
  /** Messages that were not valid transactions. */
  malformed = 0;
  /** Transactions of an unknown author that were ordered before the frontier. */
  late = 0;
  /** Times that a member reported a different hash for the same vector clock. */
  divergences = 0;
  /** The total payload size of all journaled transactions. */
  writtenBytes = 0;

  changed({ undone, verdicts }: FoldChange): void {
    this.redone += undone;
    if (undone > this.redoneLongest) this.redoneLongest = undone;
    for (const { verdict, final } of verdicts) {
      if (!final) continue;
      if (verdict.kind === "ok") this.ok++;
      else this.rejected++;
    }
  }

  received({ forged, evicted, malformed, late }: Received): void {
    this.forged += forged.length;
    this.evicted += evicted;
    this.malformed += malformed;
    this.late += late;
  }
}
