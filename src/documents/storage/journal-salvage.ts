/** Collects the intact records of a damaged journal, and of the journals that it has replaced. */
import type { Clock } from "../../base/time/clock.ts";
import { TimeSlice } from "../../state/time-slice.ts";
import { type LogFiles, SalvagedLog } from "../../wal/salvaged-log.ts";
import { firstStamp, laterStamp } from "../order/stamp.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Source, Stamp } from "../vocabulary.ts";
import { documentsWalGroup } from "./journal.ts";
import { type JournalRecord, decodeBatch } from "./journal-batch.ts";

/** It has no frontiers, because a lost transaction may return and sort before them. */
export class SalvagedJournal {
  /** By document, in arrival order, with gaps and duplicates. */
  readonly transactions = new Map<string, StoredTransaction[]>();
  ceiling: Stamp = firstStamp;
  known: readonly Source[] = [];

  /** Scans the whole log. Throws TrubaError DATAVERSION, or a file system error. */
  static async read(log: LogFiles, clock: Clock): Promise<SalvagedJournal> {
    const journal = new SalvagedJournal();
    const slice = new TimeSlice(clock);
    for (const replica of new SalvagedLog(log).replicasOf(documentsWalGroup)) {
      for (const entry of replica.entries) {
        const body = replica.read(entry);
        if (body === undefined) continue;
        const where = `entry ${entry.index} of the document journal`;
        for (const record of decodeBatch(body, where)) journal.#add(record);
        if (slice.isOver()) await slice.yieldToEventLoop();
      }
    }
    return journal;
  }

  #add(record: JournalRecord): void {
    if (record.kind === "ceiling") this.ceiling = laterStamp(this.ceiling, record.clock);
    else if (record.kind === "known") this.known = record.sources;
    else if (record.kind === "files" && record.checkpoint === 0)
      this.transactions.delete(record.document);
    else if (record.kind === "transaction")
      this.transactions.getOrInsert(record.document, []).push(record.transaction);
  }
}
