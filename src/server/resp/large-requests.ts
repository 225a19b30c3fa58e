/**
 * Limits how many large requests are received concurrently. Other connections with large requests
 * are paused, so their data stays with the sender instead of exhausting a small memory limit.
 */
import type { ClientConnection } from "./client-connection.ts";

type Sender = Pick<
  ClientConnection,
  "hasPartialRequest" | "heldBytes" | "closed" | "isPaused" | "holdUntil"
>;

/** Larger than a single socket read. */
const largeBytes = 131_072;

export class LargeRequests {
  readonly #maxCount: number;
  readonly #arriving = new Set<Sender>();
  readonly #waiting = new Map<Sender, () => void>();

  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  /** Called after a client has received input. */
  fed(client: Sender): void {
    if (client.hasPartialRequest && client.heldBytes > largeBytes && !this.#arriving.has(client)) {
      if (this.#waiting.size === 0 && this.#arriving.size < this.#maxCount)
        this.#arriving.add(client);
      else client.holdUntil(new Promise((resolve) => this.#waiting.set(client, resolve)), () => {});
    }
    this.serve();
  }

  /** Releases the permits of completed requests and resumes waiting clients. */
  serve(): void {
    if (this.#waiting.size === 0) return;
    for (const client of this.#arriving)
      if (client.closed || (client.heldBytes <= largeBytes && !client.isPaused))
        this.#arriving.delete(client);
    for (const [client, resume] of this.#waiting) {
      if (this.#arriving.size >= this.#maxCount) return;
      this.#waiting.delete(client);
      this.#arriving.add(client);
      resume();
    }
  }

  /** Periodically revokes all permits so that slow senders cannot block the others. */
  rotate(): void {
    this.#arriving.clear();
    this.serve();
  }
}
