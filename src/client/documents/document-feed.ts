/**
 * A bounded buffer of a document's events. A lost watch restarts with back-off. A reader that
 * misses events gets a snapshot.
 */
import type { Timer } from "../../base/time/clock.ts";
import type { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { weightOf } from "../../patch/weight.ts";
import type { DocumentEvent } from "../../protocol/documents.ts";
import { isTriedAgain } from "../caller.ts";
import type { Watching } from "../../protocol/channel.ts";
import type { DocumentParts } from "./document-values.ts";
import { type FeedListener, FeedReader } from "../feed-reader.ts";

type FeedParts = Pick<DocumentParts<never, unknown>, "caller" | "name"> & FeedListener;

/** Begins to watch a document. */
export function documentReader(
  { caller, name, running }: DocumentParts<never, unknown>,
  signal: AbortSignal | undefined,
): FeedReader<DocumentFeed> {
  const open = (listener: FeedListener) => new DocumentFeed({ caller, name, ...listener });
  return new FeedReader(running, signal, open);
}

export class DocumentFeed {
  readonly #options: FeedParts;
  #pending: DocumentEvent[] = [];
  #pendingBytes = 0;
  #watching: Watching | undefined;
  #failures = 0;
  #retry: Timer | undefined;
  #open = true;
  /** The buffer overflowed: the watch is stopped until the next `take`. */
  #overflowed = false;
  /** Numbers the watches, so that late events of an old watch are ignored. */
  #generation = 0;

  constructor(options: FeedParts) {
    this.#options = options;
    // Deferred, because the owner's constructor is still running.
    options.caller.clock.soon(() => this.#watch());
  }

  /** Returns the next event, or `undefined` if none is buffered. */
  take(): DocumentEvent | undefined {
    if (this.#overflowed) {
      this.#overflowed = false;
      this.#watch();
      return undefined;
    }
    const event = this.#pending.shift();
    if (event !== undefined) this.#pendingBytes -= bytesOf(event);
    return event;
  }

  /** Restarts from a snapshot, after an event that could not be applied. */
  restart(): void {
    this.#stop();
    this.#scheduleRetry(undefined);
  }

  close(): void {
    this.#open = false;
    this.#retry?.cancel();
    this.#stop();
  }

  #watch(): void {
    this.#retry = undefined;
    if (!this.#open) return;
    const round = ++this.#generation;
    try {
      const { caller, name } = this.#options;
      const watching = caller.channel.watch(name, {
        items: (events) => {
          if (round === this.#generation) for (const event of events) this.#buffer(event);
        },
        ended: (error) => {
          if (round === this.#generation) this.#lose(error);
        },
      });
      // The watch may have ended before `watch` returned.
      if (round === this.#generation) this.#watching = watching;
      else watching.close();
    } catch (error) {
      this.#lose(error as Error);
    }
  }

  #buffer(event: DocumentEvent): void {
    if (!this.#open || this.#overflowed) return;
    if (event.kind === "snapshot") {
      // A snapshot includes all earlier events.
      this.#clear();
    } else this.#failures = 0;
    this.#pending.push(event);
    this.#pendingBytes += bytesOf(event);
    const isTooMuch =
      this.#pending.length > limits.clientDocumentPendingMaxCount ||
      (this.#pending.length > 1 && this.#pendingBytes > limits.clientDocumentPendingMaxBytes);
    if (isTooMuch) {
      this.#stop();
      this.#overflowed = true;
    }
    this.#options.ready();
  }

  /** Stops the watch and drops the buffered events. */
  #stop(): void {
    this.#generation++;
    this.#watching?.close();
    this.#watching = undefined;
    this.#clear();
  }

  #clear(): void {
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  #lose(error: Error): void {
    this.#generation++;
    this.#watching = undefined;
    if (!this.#open) return;
    if (isTriedAgain(error)) this.#scheduleRetry(error);
    else {
      this.#open = false;
      this.#options.ended(error);
    }
  }

  #scheduleRetry(error: TrubaError | undefined): void {
    const { caller } = this.#options;
    const waitMs = caller.waitMs(++this.#failures, error);
    this.#retry = caller.clock.after(waitMs, () => this.#watch());
  }
}

/** Approximate size in memory. */
function bytesOf(event: DocumentEvent): number {
  return event.kind === "snapshot" ? event.text.length : weightOf(event.operations);
}
