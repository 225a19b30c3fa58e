/**
 * A node-wide limit on unread responses across all connections and streams. Above it, reads pause
 * for clients that have unread responses. While other clients are waiting, long-stalled clients are
 * closed, largest backlog first. Clients that keep reading are still served.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";

/** A connection or stream. */
export interface Reader {
  /** Bytes that the client has not read yet. */
  readonly unreadBytes: number;
  /** Closes it; unread bytes are lost. */
  destroy(): void;
}

interface Counted {
  bytes: number;
  /** When the client last read anything (monotonic ms). */
  sinceMs: number;
}

/** Smaller backlogs are not tracked. */
const countedMinBytes = 16_384;
/** The share of the limit open to all clients. The rest is reserved for those with no backlog. */
const unreservedRatio = 3 / 4;
const checkEveryMs = 250;

export class UnreadAnswers {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly maxBytes: number;
  readonly #tightBytes: number;
  readonly #readers = new Map<Reader, Counted>();
  readonly #waiting = new Set<() => void>();
  #bytes = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, logger: Logger, maxBytes: number = limits.unreadAnswersMaxBytes) {
    this.#clock = clock;
    this.#logger = logger;
    this.maxBytes = maxBytes;
    this.#tightBytes = maxBytes * unreservedRatio;
  }

  /** Total unread bytes, as last counted. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether usage is high enough that callers must check {@link admits}. */
  get isTight(): boolean {
    return this.#bytes > this.#tightBytes;
  }

  /** Updates a reader's count. Call it after writing to the reader or after its client reads. */
  count(reader: Reader): void {
    const bytes = reader.unreadBytes;
    if (bytes < countedMinBytes && this.#readers.size === 0) return;
    const counted = this.#readers.get(reader);
    if (bytes < countedMinBytes) {
      if (counted !== undefined) this.forget(reader);
      return;
    }
    if (counted === undefined) {
      this.#readers.set(reader, { bytes, sinceMs: this.#clock.monotonicMs() });
      this.#bytes += bytes;
      return;
    }
    if (bytes < counted.bytes) counted.sinceMs = this.#clock.monotonicMs();
    this.#bytes += bytes - counted.bytes;
    counted.bytes = bytes;
  }

  /** Stops tracking a reader that has closed or caught up. */
  forget(reader: Reader): void {
    const counted = this.#readers.get(reader);
    if (counted === undefined) return;
    this.#readers.delete(reader);
    this.#bytes -= counted.bytes;
  }

  /**
   * Whether a read may run now; if not, `retry` is called later. `isCaughtUp`: the client has read
   * all its responses.
   */
  admits(isCaughtUp: boolean, retry: () => void): boolean {
    if (this.#bytes <= (isCaughtUp ? this.maxBytes : this.#tightBytes)) return true;
    this.#waiting.add(retry);
    if (this.#timer === undefined)
      this.#timer = this.#clock.after(checkEveryMs, () => this.#check());
    return false;
  }

  #check(): void {
    this.#timer = undefined;
    for (const reader of this.#readers.keys()) this.count(reader);
    if (this.isTight) this.#closeStalled();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const retry of waiting) retry();
  }

  /** Closes long-stalled readers, largest backlog first, until usage is low enough. */
  #closeStalled(): void {
    const latestMs = this.#clock.monotonicMs() - limits.unreadStallMaxMs;
    const stalled = [...this.#readers].filter(([, { sinceMs }]) => sinceMs <= latestMs);
    for (const [reader, { bytes }] of stalled.sort(([, a], [, b]) => b.bytes - a.bytes)) {
      if (!this.isTight) return;
      this.#logger.warn(
        { bytes, ofAll: this.#bytes },
        "closed connection: client is not reading its responses and is blocking other clients",
      );
      this.forget(reader);
      reader.destroy();
    }
  }
}
