/** Transactions from peers. They wait for the next turn, which merges them together. */
import { limits } from "../base/limits.ts";
import type { ReceivedSummary, Sender, WireTransaction } from "./exchange.ts";
import type { Received } from "./order/replica-answers.ts";
import { wireOf } from "./transaction.ts";

/** An upper bound on the order metadata in a payload. */
const metadataMaxBytes = 65_536;
/** The longest payload that is taken from a peer. */
export const payloadMaxBytes = limits.documentPatchMaxBytes + metadataMaxBytes;

const loneSurrogate = /\p{Surrogate}/u;
const loneSurrogates = /\p{Surrogate}/gu;

interface Arrival {
  readonly from: Sender;
  readonly transactions: readonly WireTransaction[];
  /** Larger than any may be. */
  readonly malformed: number;
  readonly resolve: (summary: ReceivedSummary) => void;
  readonly reject: (error: Error) => void;
}

interface Answered {
  readonly arrival: Arrival;
  readonly summary: ReceivedSummary;
  /** The journal entry with its transactions; Infinity until the batch is sealed. */
  index: number;
}

/** The transactions of consecutive arrivals of one kind: one merge. */
export interface ArrivalRun {
  readonly kind: Sender["kind"];
  readonly arrivals: number;
  readonly transactions: readonly WireTransaction[];
}

export class ArrivalQueue {
  #waiting: Arrival[] = [];
  #answered: Answered[] = [];

  /** Arrivals that have no answer. */
  get length(): number {
    return this.#waiting.length + this.#answered.length;
  }

  add(transactions: readonly WireTransaction[], from: Sender): Promise<ReceivedSummary> {
    let malformed = 0;
    const arriving: WireTransaction[] = [];
    for (const { source, id, payload } of transactions) {
      if (payload.length > payloadMaxBytes || loneSurrogate.test(source)) malformed++;
      // UTF-8 has no form for a lone surrogate, so it is stored and sent on as U+FFFD.
      else if (!loneSurrogate.test(payload)) arriving.push({ source, id, payload });
      else arriving.push({ source, id, payload: payload.replaceAll(loneSurrogates, "\ufffd") });
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ from, transactions: arriving, malformed, resolve, reject });
    });
  }

  /** The oldest run. It stays queued until {@link merged}. */
  peek(): ArrivalRun | undefined {
    const kind = this.#waiting[0]?.from.kind;
    if (kind === undefined) return undefined;
    const end = this.#waiting.findIndex(({ from }) => from.kind !== kind);
    const arrivals = end < 0 ? this.#waiting : this.#waiting.slice(0, end);
    const transactions = arrivals.flatMap((arrival) => arrival.transactions);
    return { kind, arrivals: arrivals.length, transactions };
  }

  /** Each arrival gets its share of the result when that is committed. */
  merged(run: ArrivalRun, received: Received): void {
    const unclaimed =
      run.arrivals === 1 ? undefined : new Set(received.accepted.map(wireOf).map(keyOf));
    for (const arrival of this.#waiting.splice(0, run.arrivals)) {
      const summary =
        unclaimed === undefined
          ? wholeOf(arrival, received)
          : shareOf(arrival, received, unclaimed);
      this.#answered.push({ arrival, summary, index: Infinity });
    }
  }

  /** The merges since the last call are in the journal up to this entry. */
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

function wholeOf(arrival: Arrival, received: Received): ReceivedSummary {
  const { duplicates, missing, forged, evicted } = received;
  const malformed = arrival.malformed + received.malformed;
  return { accepted: received.accepted.length, duplicates, missing, forged, evicted, malformed };
}

/** A new transaction is credited to the first arrival that brought it. */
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
