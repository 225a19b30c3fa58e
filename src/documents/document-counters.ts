/** Plain cells that all documents of a node count in since its start; metrics read them. */
import type { FoldChange } from "./order/change-recorder.ts";
import type { Received } from "./order/replica-answers.ts";

export class DocumentCounters {
  /** Transactions whose verdict became final. */
  ok = 0;
  rejected = 0;
  /** Transactions that were undone and done again, and the longest run of them. */
  redone = 0;
  redoneLongest = 0;
  /** Other payloads under a known Id. */
  forged = 0;
  /** Ids above the cut of an eviction. */
  evicted = 0;
  /** Messages that are no transactions. */
  malformed = 0;
  /** Transactions of an unknown author that were ordered before the frontier. */
  late = 0;
  /** Members that said another hash for the same vector clock. */
  divergences = 0;
  /** The payloads of all transactions that were journaled. */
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
