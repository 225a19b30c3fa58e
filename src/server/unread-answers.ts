/**
 * One node-wide limit on the unread answers of all connections and streams. Above it, reads pause
 * for clients with unread answers. While others wait for room, long-stalled clients are closed,
 * largest backlog first. Clients that keep reading are still served.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";

/** A connection or stream. */
export interface Reader {
  /** Bytes that its client has not taken. */
  readonly unreadBytes: number;
  /** Closes it; unread bytes are lost. */
  destroy(): void;
}

interface Counted {
  bytes: number;
  /** When it last took something (monotonic ms). */
  sinceMs: number;
}

/** Less is not counted. */
const countedMinBytes = 16_384;
/** The rest is reserved for clients that have read all their answers. */
const othersRatio = 3 / 4;
const lookEveryMs = 250;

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
    this.#tightBytes = maxBytes * othersRatio;
  }

  /** As far as it was counted. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether {@link admits} has to be asked. */
  get isTight(): boolean {
    return this.#bytes > this.#tightBytes;
  }

  /** To be called when something was written for a reader, or was taken. */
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

  /** The reader is gone, or has taken all. */
  forget(reader: Reader): void {
    const counted = this.#readers.get(reader);
    if (counted === undefined) return;
    this.#readers.delete(reader);
    this.#bytes -= counted.bytes;
  }

  /**
   * Whether a read may run now; if not, `goOn` is called for a retry. `takes`: the client has read
   * all its answers.
   */
  admits(takes: boolean, goOn: () => void): boolean {
    if (this.#bytes <= (takes ? this.maxBytes : this.#tightBytes)) return true;
    this.#waiting.add(goOn);
    if (this.#timer === undefined) this.#timer = this.#clock.after(lookEveryMs, () => this.#look());
    return false;
  }

  #look(): void {
    this.#timer = undefined;
    for (const reader of this.#readers.keys()) this.count(reader);
    if (this.isTight) this.#closeGreediest();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const goOn of waiting) goOn();
  }

  /** Of the readers that have taken nothing for long. */
  #closeGreediest(): void {
    const latestMs = this.#clock.monotonicMs() - limits.unreadStallMaxMs;
    const stalled = [...this.#readers].filter(([, { sinceMs }]) => sinceMs <= latestMs);
    for (const [reader, { bytes }] of stalled.sort(([, a], [, b]) => b.bytes - a.bytes)) {
      if (!this.isTight) return;
      this.#logger.warn(
        { bytes, ofAll: this.#bytes },
        "closed: the client does not take its answers, and others wait for room",
      );
      this.forget(reader);
      reader.destroy();
    }
  }
}
