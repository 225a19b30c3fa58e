/**
 * Sends one document to a plain peer or listener: all transactions in arrival order, then each new
 * one. A message is one transaction with three fields. Incoming messages are ignored.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { DocumentExchange } from "../exchange.ts";
import { fillerPayload } from "../order/payload.ts";
import { countIn } from "../vector-clock.ts";
import type { Source, VectorClock } from "../vocabulary.ts";
import { refusalText } from "./link-inbox.ts";
import { type MessageLink, type MessageLinkEvents, closeCodes } from "./message-link.ts";
import { transactionText } from "./wire.ts";

export interface PlainPublisherParts {
  readonly exchange: DocumentExchange;
  readonly link: MessageLink;
  readonly document: string;
  /** The peer's vector clock. Transactions within it are skipped. */
  readonly since: VectorClock;
  ended(trouble: string): void;
}

export class PlainPublisher implements MessageLinkEvents {
  readonly document: string;
  readonly link: MessageLink;
  sent = 0;
  trouble = "";
  readonly #parts: PlainPublisherParts;
  /** The number of transactions processed per source, whether sent or skipped. */
  readonly #passed = new Map<Source, number>();
  #passedCount = 0;
  #skipped = 0;
  #cursor = 0;
  #running = false;
  #again = false;
  #isClosed = false;

  constructor(parts: PlainPublisherParts) {
    this.#parts = parts;
    this.document = parts.document;
    this.link = parts.link;
  }

  begin(): void {
    this.link.bind(this);
    this.wake();
  }

  /** The number of transactions that remain to be sent. */
  get backlog(): number {
    const vclock = this.#parts.exchange.head(this.document)?.vclock ?? {};
    const all = Object.values(vclock).reduce((sum, count) => sum + count, 0);
    return Math.max(0, all - this.#passedCount);
  }

  end(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.link.close(code, reason);
    this.closed("");
  }

  /** Called when there may be new transactions to send. */
  wake(): void {
    this.#again = true;
    if (this.#running) return;
    this.#running = true;
    void this.#run();
  }

  message(): void {}

  binary(): void {}

  drained(): void {
    this.wake();
  }

  closed(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#parts.ended(reason);
  }

  async #run(): Promise<void> {
    try {
      while (this.#again) {
        this.#again = false;
        while (this.#maySend() && (await this.#sendSome()));
      }
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.trouble = refusalText(error);
      this.end(closeCodes.goingAway, error.code);
    } finally {
      // Reset synchronously after the last check, so that no wake-up is lost.
      this.#running = false;
    }
  }

  #maySend(): boolean {
    const { exchange } = this.#parts;
    if (this.#isClosed || this.link.bufferedBytes >= limits.documentLinkBufferMaxBytes)
      return false;
    return exchange.head(this.document) !== undefined;
  }

  /** Sends the next batch. Returns whether there were any transactions. */
  async #sendSome(): Promise<boolean> {
    const { exchange, since } = this.#parts;
    const maxBytes = limits.documentBatchMaxBytes;
    const some = await exchange.sequence(this.document, this.#cursor, maxBytes);
    this.#cursor = some.cursor;
    for (const transaction of some.transactions) {
      const { source, id } = transaction;
      const passed = (this.#passed.get(source) ?? 0) + 1;
      this.#passed.set(source, passed);
      this.#passedCount++;
      if (passed <= countIn(since, source) || transaction.payload === fillerPayload) continue;
      const text = transactionText(transaction);
      const bytes = Buffer.byteLength(text);
      if (bytes > limits.documentPlainMaxBytes) {
        this.#skipped++;
        this.trouble = `${this.#skipped} transactions are too large for plain peers; the latest, ${source}:${id}, is ${bytes} bytes; the limit is ${limits.documentPlainMaxBytes}`;
      } else if (!this.#isClosed) {
        this.sent++;
        this.link.send(text, false);
      }
    }
    return some.transactions.length > 0;
  }
}
