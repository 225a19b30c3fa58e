/** Queues transactions from peers until the next turn, which merges them together. */
import { limits } from "../base/limits.ts";
import type { ReceivedSummary, Sender, WireTransaction } from "./exchange.ts";
import type { Received } from "./order/replica-answers.ts";
import { wireOf } from "./transaction.ts";

/** An upper bound on the order metadata in a payload. */
const metadataMaxBytes = 65_536;
/** The maximum payload size accepted from a peer. */
export const payloadMaxBytes = limits.documentPatchMaxBytes + metadataMaxBytes;

const loneSurrogate = /\p{Surrogate}/u;
const loneSurrogates = /\p{Surrogate}/gu;

interface Arrival {
  readonly from: Sender;
  readonly transactions: readonly WireTransaction[];
  /** The number of transactions dropped for an oversized payload or an invalid source name. */
  readonly malformed: number;
  readonly resolve: (summary: ReceivedSummary) => void;
  readonly reject: (error: Error) => void;
}

interface MergedArrival {
  readonly arrival: Arrival;
  readonly summary: ReceivedSummary;
  /** The index of the journal entry with its transactions; Infinity until the batch is sealed. */
  index: number;
}

/**
 * The transactions of consecutive arrivals from the same kind of peer, which are merged together.
 */
export interface ArrivalRun {
  readonly kind: Sender["kind"];
  readonly arrivals: number;
  readonly transactions: readonly WireTransaction[];
}

export class ArrivalQueue {
  #waiting: Arrival[] = [];
  #answered: MergedArrival[] = [];

  /** The number of arrivals whose promises are still pending. */
  get length(): number {
    return this.#waiting.length + this.#answered.length;
  }

  add(transactions: readonly WireTransaction[], from: Sender): Promise<ReceivedSummary> {
    let malformed = 0;
    const arriving: WireTransaction[] = [];
    for (const { source, id, payload } of transactions) {
      if (payload.length > payloadMaxBytes || loneSurrogate.test(source)) malformed++;
      // UTF-8 cannot encode a lone surrogate, so it is stored and relayed as U+FFFD.
      else if (!loneSurrogate.test(payload)) arriving.push({ source, id, payload });
      else arriving.push({ source, id, payload: payload.replaceAll(loneSurrogates, "\ufffd") });
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ from, transactions: arriving, malformed, resolve, reject });
    });
  }

  /** Returns the oldest run. It stays queued until {@link merged} is called. */
  peek(): ArrivalRun | undefined {
    const kind = this.#waiting[0]?.from.kind;
    if (kind === undefined) return undefined;
    const end = this.#waiting.findIndex(({ from }) => from.kind !== kind);
    const arrivals = end < 0 ? this.#waiting : this.#waiting.slice(0, end);
    const transactions = arrivals.flatMap((arrival) => arrival.transactions);
    return { kind, arrivals: arrivals.length, transactions };
  }

  /**
   * Splits a merge result among its arrivals. Each receives its part once the merge is committed.
   */
  merged(run: ArrivalRun, received: Received): void {
    const unclaimed =
      run.arrivals === 1 ? undefined : new Set(received.accepted.map(wireOf).map(keyOf));
    for (const arrival of this.#waiting.splice(0, run.arrivals)) {
      const summary =
        unclaimed === undefined
          ? summaryOf(arrival, received)
          : shareOf(arrival, received, unclaimed);
      this.#answered.push({ arrival, summary, index: Infinity });
    }
  }

  /** Records that the merges since the last call are in the journal, up to entry `index`. */
  sealed(index: number): void {
    for (const answered of this.#answered) if (answered.index === Infinity) answered.index = index;
  }

  confirm(durable: number): void {
    while (this.#answered.length > 0) {
      const [first] = this.#answered;
      if (first === undefined || first.index > durable) return;
      this.#answered.shift();
      first.arrival.resolve(first.summary);
    }
  }

  fail(error: Error): void {
    const arrivals = [...this.#answered.map(({ arrival }) => arrival), ...this.#waiting];
    this.#answered = [];
    this.#waiting = [];
    for (const { reject } of arrivals) reject(error);
  }
}

function summaryOf(arrival: Arrival, received: Received): ReceivedSummary {
  const { duplicates, missing, forged, evicted } = received;
  const malformed = arrival.malformed + received.malformed;
  return { accepted: received.accepted.length, duplicates, missing, forged, evicted, malformed };
}

/** A new transaction is credited to the first arrival that contained it. */
function shareOf(arrival: Arrival, received: Received, unclaimed: Set<string>): ReceivedSummary {
  const { transactions, malformed } = arrival;
  const brought = new Set(transactions.map(keyOf));
  let accepted = 0;
  for (const key of brought) if (unclaimed.delete(key)) accepted++;
  const forged = received.forged.filter((transaction) => brought.has(keyOf(transaction)));
  const duplicates = Math.max(0, transactions.length - accepted - forged.length);
  return { accepted, duplicates, missing: received.missing, forged, evicted: 0, malformed };
}

function keyOf({ source, id }: Pick<WireTransaction, "source" | "id">): string {
  return `${id} ${source}`;
}
