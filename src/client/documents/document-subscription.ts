/** A document's updates as an async iterator, applied to a local copy. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { Json } from "../../base/json.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import { parseJson } from "../../patch/json-text.ts";
import { decodePatch } from "../../patch/patch.ts";
import { Tree } from "../../patch/tree.ts";
import type { DocumentEvent, VectorClock, VerdictOf } from "../../protocol/documents.ts";
import { type DocumentFeed, documentReader } from "./document-feed.ts";
import type { DocumentParts } from "./document-values.ts";
import type { FeedReader } from "../feed-reader.ts";
import type { NamesOf } from "../options.ts";

/** Options of `subscribe`. */
export interface DocumentSubscribeOptions {
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

export const subscribeNames: NamesOf<DocumentSubscribeOptions> = { signal: true };

/** A document and its latest change. */
export interface DocumentUpdate<Out> {
  /** `snapshot` for the first update, and in place of any changes that were missed. */
  readonly kind: "snapshot" | "change";
  /**
   * The document; do not modify it. Without a schema this is the live copy, which changes when the
   * loop asks for the next update. Use `structuredClone` to keep it longer.
   */
  readonly value: Out;
  /** For a change: the JSON Patch from the previous update, including undos for reordering. */
  readonly operations: readonly Json[];
  /** For a change: the verdicts that are new, have changed, or have become final. */
  readonly verdicts: readonly VerdictOf[];
  readonly vclock: VectorClock;
  /** The number of transactions: in total, final, and rejected. */
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
}

/** No limit: the node has applied the change already. */
const anyChange = { upsert: false, maxWeight: Infinity };

/**
 * A document as it changes: `for await (const update of subscription)`. The iteration ends when the
 * loop is left, the signal aborts or the database is closed. It throws NOPERM, DOCUMENTDAMAGED, or
 * BADVALUE if the document does not fit its schema. A reconnect shows only as a snapshot.
 */
export class DocumentSubscription<Out>
  implements AsyncIterableIterator<DocumentUpdate<Out>>, AsyncDisposable
{
  static {
    guardMethods(this, "subscription", { only: ["close"] });
  }

  readonly #parts: DocumentParts<never, Out>;
  readonly #reader: FeedReader<DocumentFeed>;
  #tree: Tree | undefined;
  /** Serializes calls of `next`. */
  #last: Promise<unknown> = Promise.resolve();

  /** Internal; call `subscribe` on a document instead. */
  constructor(parts: DocumentParts<never, Out>, { signal }: DocumentSubscribeOptions) {
    this.#parts = parts;
    this.#reader = documentReader(parts, signal);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /**
   * Waits for the next update.
   * @example const { value: snapshot } = await subscription.next();
   */
  next(): Promise<IteratorResult<DocumentUpdate<Out>, undefined>> {
    const step = this.#last.then(() => this.#next());
    this.#last = step.catch(() => {});
    return step;
  }

  /**
   * Ends the iteration. A loop calls it on early exit.
   * @example await subscription.return();
   */
  return(): Promise<IteratorResult<DocumentUpdate<Out>, undefined>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /**
   * Ends the iteration.
   * @example subscription.close();
   */
  close(): void {
    this.#reader.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async #next(): Promise<IteratorResult<DocumentUpdate<Out>, undefined>> {
    for (;;) {
      const event = this.#reader.feed.take();
      if (event === undefined) {
        if (await this.#reader.wait()) continue;
        return { done: true, value: undefined };
      }
      const value = this.#apply(event);
      if (value !== undefined) return { done: false, value: await this.#updateOf(event, value) };
      // The event does not apply to the local copy. That should not happen; reload from the node.
      this.#tree = undefined;
      this.#reader.feed.restart();
    }
  }

  /** Applies the event and returns the document, or `undefined` if the event does not apply. */
  #apply(event: DocumentEvent): Json | undefined {
    if (event.kind === "snapshot") {
      // A browser's own SHA-256 is asynchronous, and missing on pages served over plain HTTP.
      if (bytesToHex(sha256(utf8ToBytes(event.text))) !== event.hash) return undefined;
      this.#tree = new Tree(parseJson(event.text, "the document"));
    } else {
      const failure = this.#tree?.apply(decodePatch(event.operations), undefined, anyChange);
      if (failure !== undefined) return undefined;
    }
    return this.#tree?.value;
  }

  async #updateOf(event: DocumentEvent, json: Json): Promise<DocumentUpdate<Out>> {
    let value: Out;
    try {
      value = await this.#parts.values.check(json);
    } catch (error) {
      this.close();
      throw error;
    }
    const { kind, vclock, transactions, final, rejected } = event;
    const { operations, verdicts } = kind === "change" ? event : { operations: [], verdicts: [] };
    return { kind, value, operations, verdicts, vclock, transactions, final, rejected };
  }
}
