/** A link's incoming transactions. Reading pauses while too many of them are uncommitted. */
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { DocumentExchange, ReceivedSummary, Sender, WireTransaction } from "../exchange.ts";
import type { MessageLink } from "./message-link.ts";
import type { PlacedOnWire } from "./wire.ts";

export interface InboxParts {
  readonly exchange: DocumentExchange;
  readonly link: MessageLink;
  /** Called once the transactions are durable. */
  readonly taken: (document: string, summary: ReceivedSummary) => void;
  /** Called if the transactions were rejected. */
  readonly refused: (document: string, error: TrubaError) => void;
}

export class LinkInbox {
  /** The number of transactions received. */
  received = 0;
  readonly #parts: InboxParts;
  #held = 0;
  #paused = false;

  constructor(parts: InboxParts) {
    this.#parts = parts;
  }

  /** Whether reading is paused for backpressure. */
  get paused(): boolean {
    return this.#paused;
  }

  /** `weight` is the size of the message that contained the transactions, or their share of it. */
  take(
    document: string,
    transactions: readonly WireTransaction[],
    weight: number,
    from: Sender,
  ): void {
    if (transactions.length === 0) return;
    this.received += transactions.length;
    this.#held += weight;
    if (!this.#paused && this.#held > limits.documentLinkBufferMaxBytes) {
      this.#paused = true;
      this.#parts.link.pause();
    }
    void this.#receive(document, transactions, from).finally(() => {
      this.#held -= weight;
      if (!this.#paused || this.#held > limits.documentLinkBufferMaxBytes / 2) return;
      this.#paused = false;
      this.#parts.link.resume();
    });
  }

  async #receive(
    document: string,
    transactions: readonly WireTransaction[],
    from: Sender,
  ): Promise<void> {
    const { exchange, taken, refused } = this.#parts;
    let summary: ReceivedSummary;
    try {
      summary = await exchange.receive(document, transactions, from);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      refused(document, error);
      return;
    }
    taken(document, summary);
  }
}

/** Describes any transactions that the peer should not have sent, or returns `undefined`. */
export function describeViolation(summary: ReceivedSummary, document: string): string | undefined {
  const { forged, evicted, malformed } = summary;
  const [first] = forged;
  if (first?.isFilled === true)
    return `transaction ${first.id} of ${first.source} in ${document} has arrived after a node had skipped its Id, so that node does not apply it; send its patch again as a new change`;
  if (first !== undefined)
    return `the peer sent a different transaction with the existing Id ${first.id} of ${first.source} in ${document}; keeping the original. Either that node restarted without its log and is reusing Ids, or two nodes have the same name`;
  if (evicted > 0)
    return `the peer sent ${evicted} transactions from an evicted member in ${document}`;
  if (malformed > 0) return `the peer sent ${malformed} malformed transactions in ${document}`;
  return undefined;
}

/** How long the peer should wait before resending after this error. */
export function retryMsOf(error: TrubaError): number {
  return error.retryAfterMs ?? limits.documentRedialMaxMs;
}

export function refusalText(error: TrubaError): string {
  return `${error.code}: ${errorText(error)}`;
}

/** Groups a message's transactions by document, preserving their order. */
export function byDocument(transactions: readonly PlacedOnWire[]): Map<string, WireTransaction[]> {
  const documents = new Map<string, WireTransaction[]>();
  for (const { document, transaction } of transactions) {
    const others = documents.get(document);
    if (others === undefined) documents.set(document, [transaction]);
    else others.push(transaction);
  }
  return documents;
}
