/**
 * A node's memory budget for request ids. Ids never expire early, so when the budget is exhausted,
 * new requests with ids wait. If it stays exhausted, they are rejected before they reach the log.
 *
 * An eighth is reserved for the ids of Truba's client library, which are small and frequent. This
 * lets workers keep acknowledging tasks when other clients have used up the rest.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import { RequestIdReader } from "../machines/once/request-id.ts";

const libraryShare = 1 / 8;

export class RequestIdBudget {
  readonly #clock: Clock;
  readonly #maxBytes: number;
  #bytes = 0;
  /** The bytes used by each partition. */
  readonly #bytesByPartition: number[] = [];
  /** The monotonic time since which the unreserved budget is exhausted; Infinity if it is not. */
  #fullSinceMs = Infinity;
  #waiting: (() => void)[] = [];
  readonly #id = new RequestIdReader();

  constructor(clock: Clock, maxBytes: number = limits.requestIdsBytes) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
  }

  /** Whether the unreserved budget is exhausted, so that {@link isFull} must be checked. */
  get isTight(): boolean {
    return this.#fullSinceMs < Infinity;
  }

  /** Whether a new request with this id must {@link wait}. Admitted requests are not affected. */
  isFull(id: string | Buffer): boolean {
    if (!this.isTight) return false;
    if (this.#bytes >= this.#maxBytes) return true;
    const bytes = typeof id === "string" ? Buffer.from(id, "utf8") : id;
    this.#id.read(bytes, 0, bytes.length);
    return this.#id.counter === 0 || this.#id.givenBytes > 0;
  }

  /** Records how many bytes a partition's ids currently use. */
  note(partition: number, bytes: number): void {
    this.#bytes += bytes - (this.#bytesByPartition[partition] ?? 0);
    this.#bytesByPartition[partition] = bytes;
    if (this.#bytes >= this.#maxBytes * (1 - libraryShare)) {
      if (!this.isTight) this.#fullSinceMs = this.#clock.monotonicMs();
      return;
    }
    this.#fullSinceMs = Infinity;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resume of waiting) resume();
  }

  /**
   * Resolves when capacity is available, or after {@link limits.requestIdWaitMaxMs} without any.
   */
  wait(): Promise<void> {
    const leftMs = this.#fullSinceMs + limits.requestIdWaitMaxMs - this.#clock.monotonicMs();
    if (!this.isTight || leftMs <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const resume = (): void => {
        timer.cancel();
        resolve();
      };
      const timer = this.#clock.after(leftMs, () => {
        this.#waiting = this.#waiting.filter((each) => each !== resume);
        resolve();
      });
      this.#waiting.push(resume);
    });
  }

  refusal(): ErrorOutcome {
    return errorOutcome(
      "OVERLOADED",
      `the request ids of the last ten minutes use ${this.#bytes} bytes; the limit (request-ids-bytes) is ${this.#maxBytes}; nothing was done`,
      limits.requestIdRetryAfterMs,
    );
  }
}
