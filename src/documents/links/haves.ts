/**
 * The `have` messages to one peer: first for all documents, then at each heartbeat for a bounded
 * share of the restless documents, in turn. A document is restless while it has tentative or
 * unconfirmed transactions, or while the peer asks for it.
 */
import type { DocumentExchange } from "../exchange.ts";
import type { PeerCursors } from "./peer-cursors.ts";
import type { Control, DocumentHeld } from "./wire.ts";

export interface HavesParts {
  readonly exchange: DocumentExchange;
  readonly cursors: PeerCursors;
  send(control: Control): void;
  /** Hops left for other peers' questions about the document; 0: there are none. */
  askedByOthers(document: string): number;
}

/** Through how many nodes a question goes, at most. */
const openHops = 8;

/** Approximate size of one message. */
const messageBytes = 32_768;
/** Approximate budget of one heartbeat. */
const beatBytes = 131_072;

export class Haves {
  readonly #parts: HavesParts;
  /** Documents for the next heartbeats, in order. */
  readonly #restless = new Set<string>();
  /** Documents of which the peer wants to hear. */
  readonly #asked = new Map<string, number>();

  constructor(parts: HavesParts) {
    this.#parts = parts;
  }

  /** The document is to be told of until it is at rest. */
  restless(document: string): void {
    this.#restless.add(document);
  }

  /** The peer has told of the document, and whether it wants to hear the same. */
  asked(document: string, open: number): void {
    if (open === 0) this.#asked.delete(document);
    else {
      this.#asked.set(document, open);
      this.#restless.add(document);
    }
  }

  /** How far the peer wants its question for the document to go; 0: it asks nothing. */
  askedFor(document: string): number {
    return this.#asked.get(document) ?? 0;
  }

  /** Tells of these, at once. */
  tell(documents: Iterable<string>): void {
    this.#tell(documents, Infinity, () => {});
  }

  /** Tells of all that there are. */
  tellAll(documents: readonly string[]): void {
    this.tell(documents);
    for (const document of documents) this.#restless.add(document);
  }

  beat(): void {
    const documents = [...this.#restless];
    this.#tell(documents, beatBytes, (document, needed) => {
      this.#restless.delete(document);
      // It goes to the end of the queue.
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
    if (head === undefined) return this.#asked.has(document) ? nothingOf(document) : undefined;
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

/** The answer about an unknown document. */
function nothingOf(document: string): DocumentHeld {
  return { document, vclock: {}, clocks: new Map(), hash: null, alike: [], open: 0 };
}
