/**
 * A node's memory budget for request ids. No id is forgotten early, so when it is full, new
 * requests with ids wait. If it stays full they are refused before the log, surely not done.
 *
 * An eighth is reserved for the ids of Truba's library, which are small and made all the time. So
 * workers go on acknowledging when other clients have filled the rest.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import { RequestIdReader } from "../machines/once/request-id.ts";

const libraryShare = 1 / 8;

export class RequestIdRoom {
  readonly #clock: Clock;
  readonly #maxBytes: number;
  #bytes = 0;
  /** By partition. */
  readonly #parts: number[] = [];
  /** Monotonic time since when ids of others have no room; Infinity while they have. */
  #fullSinceMs = Infinity;
  #waiting: (() => void)[] = [];
  readonly #id = new RequestIdReader();

  constructor(clock: Clock, maxBytes: number = limits.requestIdsBytes) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
  }

  /** Whether {@link isFull} has to be asked. */
  get isTight(): boolean {
    return this.#fullSinceMs < Infinity;
  }

  /** Whether this id, if new, must {@link wait}. Requests already admitted are still taken. */
  isFull(id: string | Buffer): boolean {
    if (!this.isTight) return false;
    if (this.#bytes >= this.#maxBytes) return true;
    const bytes = typeof id === "string" ? Buffer.from(id, "utf8") : id;
    this.#id.read(bytes, 0, bytes.length);
    return this.#id.counter === 0;
  }

  /** Records the bytes that a partition's ids take now. */
  note(partition: number, bytes: number): void {
    this.#bytes += bytes - (this.#parts[partition] ?? 0);
    this.#parts[partition] = bytes;
    if (this.#bytes >= this.#maxBytes * (1 - libraryShare)) {
      if (!this.isTight) this.#fullSinceMs = this.#clock.monotonicMs();
      return;
    }
    this.#fullSinceMs = Infinity;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const go of waiting) go();
  }

  /** Resolves when there is room, or after {@link limits.requestIdWaitMaxMs} without any. */
  wait(): Promise<void> {
    const leftMs = this.#fullSinceMs + limits.requestIdWaitMaxMs - this.#clock.monotonicMs();
    if (!this.isTight || leftMs <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const go = (): void => {
        timer.cancel();
        resolve();
      };
      const timer = this.#clock.after(leftMs, () => {
        this.#waiting = this.#waiting.filter((each) => each !== go);
        resolve();
      });
      this.#waiting.push(go);
    });
  }

  refusal(): ErrorOutcome {
    return errorOutcome(
      "OVERLOADED",
      `the request ids of the last ten minutes take ${this.#bytes} bytes; the limit (request-ids-bytes) is ${this.#maxBytes}. Nothing of the request was done`,
      limits.requestIdRetryAfterMs,
    );
  }
}
