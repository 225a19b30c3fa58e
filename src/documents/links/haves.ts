/**
 * Sends `have` messages to one peer: first for all documents, then on each heartbeat for a bounded
 * number of the restless documents, in rotation. A document is restless while it has tentative or
 * unconfirmed transactions, or while the peer requests reports on it.
 */
import type { DocumentExchange } from "../exchange.ts";
import type { PeerCursors } from "./peer-cursors.ts";
import type { Control, DocumentHeld } from "./wire.ts";

export interface HaveSenderOptions {
  readonly exchange: DocumentExchange;
  readonly cursors: PeerCursors;
  send(control: Control): void;
  /** The hops left for other peers' report requests for the document, or 0 if there are none. */
  askedByOthers(document: string): number;
}

/** The maximum number of nodes that a report request passes through. */
const openHops = 8;

/** The approximate size of one message. */
const messageBytes = 32_768;
/** The approximate number of bytes sent per heartbeat. */
const beatBytes = 131_072;

export class HaveSender {
  readonly #parts: HaveSenderOptions;
  /** The documents to report on in the next heartbeats, in order. */
  readonly #restless = new Set<string>();
  /** The documents that the peer wants reports on, with the hops left for each request. */
  readonly #asked = new Map<string, number>();

  constructor(parts: HaveSenderOptions) {
    this.#parts = parts;
  }

  /** Marks the document to be reported on each heartbeat until it is no longer restless. */
  restless(document: string): void {
    this.#restless.add(document);
  }

  /** Records whether the peer's report on the document requested one in return (`open` above 0). */
  asked(document: string, open: number): void {
    if (open === 0) this.#asked.delete(document);
    else {
      this.#asked.set(document, open);
      this.#restless.add(document);
    }
  }

  /** The hops left for the peer's report request for the document, or 0 if there is none. */
  askedFor(document: string): number {
    return this.#asked.get(document) ?? 0;
  }

  /** Reports on these documents immediately. */
  tell(documents: Iterable<string>): void {
    this.#tell(documents, Infinity, () => {});
  }

  /** Reports on all documents immediately, and marks them as restless. */
  tellAll(documents: readonly string[]): void {
    this.tell(documents);
    for (const document of documents) this.#restless.add(document);
  }

  beat(): void {
    const documents = [...this.#restless];
    this.#tell(documents, beatBytes, (document, needed) => {
      this.#restless.delete(document);
      // Move the document to the end of the queue.
      if (needed) this.#restless.add(document);
    });
  }

  #tell(
    documents: Iterable<string>,
    maxBytes: number,
    told: (document: string, needed: boolean) => void,
  ): void {
    let held: DocumentHeld[] = [];
    let bytes = 0;
    let allBytes = 0;
    const flush = (): void => {
      if (held.length > 0) this.#parts.send({ type: "have", documents: held });
      held = [];
      bytes = 0;
    };
    for (const document of documents) {
      if (allBytes > maxBytes) break;
      const one = this.#held(document);
      told(document, one !== undefined && (one.open > 0 || this.#asked.has(document)));
      if (one === undefined) continue;
      held.push(one);
      const more = 200 + 80 * one.clocks.size + 20 * Object.keys(one.vclock).length;
      bytes += more;
      allBytes += more;
      if (bytes > messageBytes) flush();
    }
    flush();
  }

  #held(document: string): DocumentHeld | undefined {
    const { exchange, cursors } = this.#parts;
    const head = exchange.head(document);
    if (head === undefined) return this.#asked.has(document) ? emptyReport(document) : undefined;
    const own = exchange.sourceOf(document);
    const clocks = new Map(head.clocks);
    const promise = exchange.clockFor(document);
    if (promise !== undefined) clocks.set(promise.source, promise);
    return {
      document,
      ...(own === exchange.source ? {} : { source: own }),
      vclock: head.vclock,
      clocks,
      hash: head.hash ?? null,
      alike: head.alike,
      open:
        head.tentative || cursors.unconfirmed(document)
          ? openHops
          : Math.max(0, this.#parts.askedByOthers(document) - 1),
    };
  }
}

/** The report for a document that this node does not know. */
function emptyReport(document: string): DocumentHeld {
  return { document, vclock: {}, clocks: new Map(), hash: null, alike: [], open: 0 };
}
