/**
 * Reads a document's history and earlier states: the settled part from files, the rest from memory.
 * Long reads yield to the event loop, and keep only one document and a few file chunks in memory.
 */
import { assert } from "../base/assert.ts";
import { type Clock, nextTurn } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { sha256Hex } from "../base/sha256.ts";
import { canonicalText } from "../patch/canonical.ts";
import { decodePatch } from "../patch/patch.ts";
import { Tree } from "../patch/tree.ts";
import type { Document } from "./document.ts";
import { findConflicts } from "./order/conflicts.ts";
import { visibleOperations } from "./order/payload.ts";
import { type OrderRecord, decodeHistory } from "./storage/history-record.ts";
import { RecordReader } from "./storage/record-reader.ts";
import type {
  Conflict,
  DocumentView,
  HistoryPage,
  HistoryPoint,
  HistoryQuery,
  PlacedTransaction,
} from "./vocabulary.ts";

/** The maximum number of positions scanned for one page, in case few match the filter. */
const scannedMaxCount = 100_000;

export class HistoryReader {
  readonly #document: Document;
  readonly #clock: Clock;

  constructor(document: Document, clock: Clock) {
    this.#document = document;
    this.#clock = clock;
  }

  async page(query: HistoryQuery): Promise<HistoryPage> {
    await this.#document.version("facts");
    const total = this.#document.replica.transactions;
    const { final } = this.#document.replica;
    const count = Math.min(query.count ?? 100, limits.documentHistoryMaxCount);
    const given =
      query.from ?? Math.min(this.#document.store.order.first, this.#document.replica.firstPlaced);
    let place = Math.max(1, given < 0 ? total + given + 1 : given);
    const transactions: PlacedTransaction[] = [];
    const stop = place + scannedMaxCount;
    for await (const piece of this.#placed(place)) {
      for (const placed of piece) {
        if (transactions.length >= count || placed.position >= stop)
          return { transactions, total, final, next: placed.position };
        place = placed.position + 1;
        if (query.source !== undefined && placed.source !== query.source) continue;
        if (query.verdict !== undefined && placed.verdict.kind !== query.verdict) continue;
        transactions.push(placed);
      }
    }
    return { transactions, total, final };
  }

  async conflicts(count: number): Promise<readonly Conflict[]> {
    await this.#document.version("facts");
    const from = Math.max(1, this.#document.replica.transactions - count + 1);
    const transactions: PlacedTransaction[] = [];
    for await (const piece of this.#placed(from)) transactions.push(...piece);
    return findConflicts(transactions, this.#document.replica.value);
  }

  /** The document as it was at an earlier moment. Throws TrubaError HISTORYTRIMMED. */
  async at(moment: HistoryPoint): Promise<DocumentView> {
    await this.#document.version("facts");
    const { replica, name } = this.#document;
    const recent = replica.at(moment);
    if (recent !== undefined) return { name, ...recent, hash: sha256Hex(recent.text) };
    return this.#replay(moment);
  }

  async #replay(moment: HistoryPoint): Promise<DocumentView> {
    const { name, lenient, final } = this.#document.replica;
    const tree = new Tree({});
    const options = { upsert: lenient, maxWeight: limits.documentMaxBytes };
    const counts = new Map<string, number>();
    let transactions = 0;
    let rejected = 0;
    let sliceMs = this.#clock.monotonicMs();
    all: for await (const piece of this.#placed(1)) {
      for (const placed of piece) {
        if (
          "position" in moment ? placed.position > moment.position : isAfter(placed, moment.timeMs)
        )
          break all;
        transactions = placed.position;
        counts.set(placed.source, (counts.get(placed.source) ?? 0) + 1);
        if (placed.verdict.kind === "rejected") rejected++;
        // Reapplying an accepted patch at the same position has the same effect.
        else if (placed.kind === "patch")
          tree.apply(decodePatch(placed.operations), undefined, options);
        if (this.#clock.monotonicMs() - sliceMs < limits.applyTurnMaxMs) continue;
        await nextTurn(this.#clock);
        sliceMs = this.#clock.monotonicMs();
      }
    }
    const text = canonicalText(tree.value);
    const vclock = Object.fromEntries(counts);
    const hash = sha256Hex(text);
    return {
      name,
      text,
      hash,
      vclock,
      transactions,
      final: Math.min(final, transactions),
      rejected,
    };
  }

  /** Yields the transactions starting at a position, first from files and then from memory. */
  async *#placed(from: number): AsyncGenerator<readonly PlacedTransaction[], void, void> {
    let place = from;
    let refolded = false;
    for (;;) {
      const { replica } = this.#document;
      if (place > replica.transactions) return;
      if (place >= replica.firstPlaced) {
        const piece = replica.placed(place, 1_000);
        if (piece.length === 0) return;
        place += piece.length;
        yield piece;
        continue;
      }
      const before = place;
      try {
        for await (const piece of this.#settled(place)) {
          place += piece.length;
          yield piece;
          if (place >= replica.firstPlaced) break;
        }
      } catch (error) {
        if (!(error instanceof TrubaError) || error.code !== "DOCUMENTDAMAGED" || refolded)
          throw this.#document.readFailed(error);
        // The order cannot be rebuilt from trimmed history. The document itself is intact.
        if (this.#document.store.history.first > 1) throw error;
        // Rebuild the order from history. This throws if the history is damaged too.
        refolded = true;
        await this.#document.rebuildFromHistory();
        continue;
      }
      assert(place > before, "the order files must extend to the first transaction in memory");
    }
  }

  /** Yields the settled transactions, which are read from files. */
  async *#settled(from: number): AsyncGenerator<readonly PlacedTransaction[], void, void> {
    const { replica, store } = this.#document;
    const history = new RecordReader(store.history);
    for await (const piece of store.settled(from)) {
      const placed: PlacedTransaction[] = [];
      for (const { place, record } of piece) {
        const body = await history.read(record.history);
        placed.push(placedFrom(body, place, record, place <= replica.final));
      }
      yield placed;
    }
  }
}

function placedFrom(
  history: Buffer,
  position: number,
  { stamp, kind, rejection, seen }: OrderRecord,
  final: boolean,
): PlacedTransaction {
  const { source, id, payload, arrivedMs } = decodeHistory(history);
  return {
    source,
    id,
    position,
    stamp,
    operations: visibleOperations(payload),
    verdict: rejection ?? { kind: "ok" },
    final,
    kind,
    arrivedMs,
    ...(seen === undefined ? {} : { seen }),
  };
}

function isAfter({ stamp }: PlacedTransaction, timeMs: number): boolean {
  return stamp === null || stamp.ms > timeMs;
}

/** Throws TrubaError BADVALUE if the view ends before the requested position. */
export function mustReach({ name, transactions }: DocumentView, moment: HistoryPoint): void {
  if (!("position" in moment) || moment.position <= transactions) return;
  throw new TrubaError(
    "BADVALUE",
    `at is ${moment.position}; document ${name} has ${transactions} transactions (a time in milliseconds has 12 digits or more)`,
  );
}
