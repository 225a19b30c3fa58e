/**
 * Sends a Truba peer its missing transactions in batches, in order for each source. Nothing is
 * queued: while the connection's buffer is full, the peer's cursors wait.
 */
import type { Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { DocumentExchange } from "../exchange.ts";
import type { MessageLink } from "./message-link.ts";
import type { PeerCursors } from "./peer-cursors.ts";
import { transactionText } from "./wire.ts";

/** Messages of at least this length are compressed. They occur mostly during catch-up. */
export const compressFromBytes = 4_096;

export interface PumpParts {
  readonly exchange: DocumentExchange;
  readonly clock: Clock;
  readonly link: MessageLink;
  readonly cursors: PeerCursors;
  /** Whether sending is currently allowed. */
  readonly open: () => boolean;
  /** Called if the document's transactions could not be read. */
  readonly failed: (document: string, error: TrubaError) => void;
}

/** A message that is being assembled. */
interface OutgoingMessage {
  readonly texts: string[];
  bytes: number;
}

export class LinkPump {
  /** The number of transactions sent. */
  sent = 0;
  readonly #parts: PumpParts;
  /** Documents that may have something to send, in order. */
  readonly #dirty = new Set<string>();
  /** Documents with transactions that the peer is expected to receive over other links. */
  readonly #leftToOtherLinks = new Set<string>();
  /** For each paused document, the time at which sending resumes. */
  readonly #heldUntilMs = new Map<string, number>();
  #running = false;
  #again = false;

  constructor(parts: PumpParts) {
    this.#parts = parts;
  }

  /** Called when the document may have new transactions to send. */
  changed(document: string): void {
    this.#dirty.add(document);
    this.wake();
  }

  /** Pauses sending a document, because the peer rejected it or it could not be read. */
  hold(document: string, forMs: number): void {
    this.#heldUntilMs.set(document, this.#parts.clock.monotonicMs() + forMs);
  }

  /** Resumes sending a paused document. */
  release(document: string): void {
    if (this.#heldUntilMs.delete(document)) this.changed(document);
  }

  /** At each heartbeat, reconsiders documents that were held back or left to other links. */
  beat(): void {
    const { clock, cursors } = this.#parts;
    for (const document of this.#leftToOtherLinks) this.#dirty.add(document);
    this.#leftToOtherLinks.clear();
    const nowMs = clock.monotonicMs();
    for (const [document, untilMs] of this.#heldUntilMs) {
      if (nowMs < untilMs) continue;
      this.#heldUntilMs.delete(document);
      cursors.rewind(document);
      this.#dirty.add(document);
    }
    this.wake();
  }

  /** The number of transactions that remain to be sent. */
  get backlog(): number {
    const { exchange, cursors } = this.#parts;
    let backlog = 0;
    for (const document of new Set([
      ...this.#dirty,
      ...this.#leftToOtherLinks,
      ...this.#heldUntilMs.keys(),
    ]))
      backlog += cursors.backlog(document, exchange.head(document)?.vclock ?? {});
    return backlog;
  }

  /** Resumes sending, if sending is allowed and anything is pending. */
  wake(): void {
    this.#again = true;
    if (this.#running) return;
    this.#running = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    try {
      while (this.#again) {
        this.#again = false;
        while (this.#maySend() && this.#dirty.size > 0) await this.#sendBatch();
      }
    } finally {
      // Reset synchronously after the last check, so that no wake-up is lost.
      this.#running = false;
    }
  }

  #maySend(): boolean {
    const { link, open } = this.#parts;
    return link.bufferedBytes < limits.documentLinkBufferMaxBytes && open();
  }

  /** Fills one message from the dirty documents. */
  async #sendBatch(): Promise<void> {
    const batch: OutgoingMessage = { texts: [], bytes: 0 };
    const { link, open } = this.#parts;
    for (const document of this.#dirty) {
      this.#dirty.delete(document);
      if (this.#heldUntilMs.has(document)) continue;
      if (!(await this.#gather(document, batch))) {
        // Move the document to the end, so that a large backlog does not starve the others.
        this.#dirty.add(document);
        break;
      }
    }
    if (batch.texts.length === 0 || !open()) return;
    this.sent += batch.texts.length;
    const text = `[${batch.texts.join(",")}]`;
    link.send(text, text.length >= compressFromBytes);
  }

  /**
   * Adds the document's transactions to the batch. Returns whether it is done with the document.
   */
  async #gather(document: string, batch: OutgoingMessage): Promise<boolean> {
    const { exchange, clock, cursors } = this.#parts;
    const head = exchange.head(document);
    if (head === undefined) return true;
    // This link is the peer's direct link for this node's own sources, even after a rename.
    const own = [exchange.sourceOf(document), exchange.source];
    const nowMs = clock.monotonicMs();
    const left = (): void => {
      this.#leftToOtherLinks.add(document);
    };
    for (const { source, count } of cursors.behind(document, head.vclock, own, nowMs, left)) {
      let from = count;
      for (;;) {
        const remainingBytes = limits.documentBatchMaxBytes - batch.bytes;
        if (remainingBytes <= 0) return false;
        const more = await this.#read(document, source, from, remainingBytes);
        if (more === undefined) return true;
        // Later transactions are announced when they are durable.
        if (more.length === 0) break;
        if (!cursors.sent(document, source, from, more.length, clock.monotonicMs())) return false;
        for (const transaction of more) {
          const text = transactionText(transaction, document);
          batch.texts.push(text);
          batch.bytes += text.length;
        }
        from += more.length;
        if (from >= (head.vclock[source] ?? 0)) break;
      }
    }
    return true;
  }

  async #read(document: string, source: string, count: number, maxBytes: number) {
    const { exchange, failed } = this.#parts;
    try {
      return await exchange.after(document, source, count, maxBytes);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.hold(document, limits.documentRedialMaxMs);
      failed(document, error);
      return undefined;
    }
  }
}
