/**
 * Writes a document's checkpoint: the journal tail, the newly settled positions, and the base. The
 * work yields to the event loop and the document stays in use, which is safe because the captured
 * inputs are immutable.
 */
import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import { TimeSlice } from "../../state/time-slice.ts";
import type { Replica } from "../order/replica.ts";
import type { PlacedTransaction, Source } from "../vocabulary.ts";
import type { DocumentStore } from "./document-store.ts";
import { type OrderRecord, encodeHistory, encodeOrder } from "./history-record.ts";
import type { Journal } from "./journal.ts";
import type { JournalTail } from "./journal-tail.ts";
import { withRetention } from "./retention.ts";
import type { Unplaced } from "./unplaced.ts";

/** The number of positions read from the replica per call. Each requires parsing a payload. */
const placesAtOnce = 64;

/** Bytes encoded between clock checks. Even a slow machine must outpace new writes. */
const bytesPerClockCheck = 65_536;

/** The number of checkpointed positions released per call. */
const releasedAtOnce = 1_024;

/** The parts of `Document` that a checkpoint uses. */
export interface CheckpointSubject {
  readonly name: string;
  readonly store: DocumentStore;
  readonly tail: JournalTail;
  readonly unplaced: Unplaced;
  readonly replica: Replica;
  readonly index: number;
  readonly idle: boolean;
  readonly isLoaded: boolean;
  readonly isRebuilding: boolean;
  orderIsStale: boolean;
}

/** Captures the document now, waits for its commit, writes the files, then frees memory. */
export async function makeCheckpoint(
  document: CheckpointSubject,
  host: {
    clock: Clock;
    journal: Pick<Journal, "next" | "whenDurable">;
    historyDays?: number | undefined;
  },
): Promise<void> {
  const { clock, journal, historyDays: days } = host;
  const { replica, store, tail, unplaced, index, name } = document;
  const closed = journal.next - 1;
  const orderAnew = document.orderIsStale;
  // Capture the length, because more transactions may be appended while this function runs.
  const { transactions, length } = tail;
  const before = tail.before;
  const counts = tail.lasts();
  const base = replica.base();
  const cuts = [...counts.keys()].flatMap((source): (readonly [Source, number])[] => {
    const cut = replica.cutOf(source);
    return cut === undefined ? [] : [[source, cut]];
  });
  const hash = document.idle && replica.transactions === base.transactions ? replica.hash() : null;
  const slice = new TimeSlice(clock);
  const history: Buffer[] = [];
  let bytes = 0;
  for (let n = 0; n < length; n++) {
    const transaction = must(transactions[n]);
    const record = encodeHistory(transaction);
    history.push(record);
    unplaced.add(transaction.source, transaction.id, before + n + 1);
    bytes += record.length;
    if (bytes < bytesPerClockCheck) continue;
    bytes = 0;
    if (slice.isOver()) await slice.yieldToEventLoop();
  }
  for (const [source, cut] of cuts) unplaced.removeAbove(source, cut);
  const order: Buffer[] = [];
  for (let place = (orderAnew ? 0 : store.order.last) + 1; place <= base.transactions;) {
    const piece = replica.placed(place, Math.min(placesAtOnce, base.transactions - place + 1));
    for (const each of piece) order.push(encodeOrder(orderRecordOf(each, unplaced)));
    place += piece.length;
    if (slice.isOver()) await slice.yieldToEventLoop();
  }
  // The first history record that the base does not cover.
  const restoreFrom = Math.min(unplaced.lowest, before + length + 1);
  const head = {
    name,
    source: replica.source,
    // The open entry may get more records of the document, which these files will not have.
    index: Math.min(index, closed),
    counts: [...counts],
    cuts,
    restoreFrom,
    begin: store.head?.begin ?? { history: 1, order: 1 },
    hash,
  };
  const content = { head, base, history, order, orderAnew, inNewFiles: false };
  await journal.whenDurable(index);
  await store.write(await withRetention(content, document, { days, nowMs: clock.wallMs() }));
  tail.moved(length);
  slice.restart();
  // A rebuild may have registered some of these transactions before they were placed here.
  if (!document.isLoaded || document.replica !== replica || document.isRebuilding) {
    await unplaced.giveBack(slice);
    return;
  }
  unplaced.written();
  document.orderIsStale &&= !orderAnew;
  for (let place = replica.firstPlaced - 1; place < base.transactions;) {
    place = Math.min(place + releasedAtOnce, base.transactions);
    replica.release(place);
    if (slice.isOver()) await slice.yieldToEventLoop();
  }
  replica.trim();
}

function orderRecordOf(placed: PlacedTransaction, unplaced: Unplaced): OrderRecord {
  const { source, id, stamp, kind, verdict, seen } = placed;
  return {
    history: unplaced.place(source, id),
    stamp,
    kind,
    rejection: verdict.kind === "rejected" ? verdict : undefined,
    seen,
  };
}
