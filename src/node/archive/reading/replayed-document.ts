/** One document during a replay. It is loaded only for a checkpoint, and issues nothing itself. */
import type { Environment } from "../../../base/environment.ts";
import { silentLogger } from "../../../base/logger.ts";
import { feedHistory, successorOf } from "../../../documents/document-loading.ts";
import { defaultDocument } from "../../../documents/document-name.ts";
import { HybridClock } from "../../../documents/order/hybrid-clock.ts";
import { Replica } from "../../../documents/order/replica.ts";
import { firstStamp, laterStamp } from "../../../documents/order/stamp.ts";
import { freshSource } from "../../../documents/source-name.ts";
import { makeCheckpoint } from "../../../documents/storage/checkpoint-maker.ts";
import type { DocumentStore } from "../../../documents/storage/document-store.ts";
import { JournalTail } from "../../../documents/storage/journal-tail.ts";
import { Unplaced } from "../../../documents/storage/unplaced.ts";
import type { StoredTransaction } from "../../../documents/transaction.ts";
import type { Stamp } from "../../../documents/vocabulary.ts";

/** All of an archive's entries are durable. */
const journal = { next: Infinity, whenDurable: async () => {} };

export class ReplayedDocument {
  readonly name: string;
  readonly store: DocumentStore;
  readonly tail: JournalTail;
  /** The base has its records up to this entry of the journal. */
  readonly baseIndex: number;
  #frontier = firstStamp;

  constructor(name: string, store: DocumentStore) {
    this.name = name;
    this.store = store;
    this.tail = new JournalTail(store.history.last, new Map(store.head?.counts));
    this.baseIndex = store.head?.index ?? 0;
  }

  /** Skips a transaction that it has. Returns `false` if earlier ones of the source are missing. */
  maybeAdd(transaction: StoredTransaction, index: number): boolean {
    const next = this.tail.lastOf(transaction.source) + 1;
    if (transaction.id === next) this.tail.add(transaction, index);
    this.tail.confirm(index);
    return transaction.id <= next;
  }

  raiseFrontier(frontier: Stamp): void {
    this.#frontier = laterStamp(this.#frontier, frontier);
  }

  /** Moves the tail into the files. Throws TrubaError DOCUMENTDAMAGED, or a system error. */
  async checkpoint({ clock, random }: Environment): Promise<void> {
    const { name, store, tail } = this;
    if (tail.length === 0) return;
    const document = { name, store, tail, unplaced: new Unplaced(), index: this.baseIndex };
    const { base, restoreFrom, healed } = await store.readBase();
    let replica = new Replica({
      name,
      source: freshSource(random, "replay"),
      lenient: name === defaultDocument,
      clock: new HybridClock(clock),
      frontier: this.#frontier,
      ...(base && { base }),
    });
    await feedHistory(document, replica, { from: restoreFrom, base, clock });
    replica.restore(tail.transactions);
    const { belowBase } = replica.restored();
    if (belowBase) replica = await successorOf(document, replica, { clock, logger: silentLogger });
    const state = {
      idle: true,
      isLoaded: true,
      isRebuilding: false,
      orderIsStale: healed || belowBase,
    };
    await makeCheckpoint({ ...document, ...state, replica }, { clock, journal });
  }
}
