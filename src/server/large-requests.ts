/**
 * Lets only so many large requests arrive at once. The other connections are not read meanwhile, so
 * their bytes stay with the senders instead of filling a small memory limit.
 */
import type { ClientConnection } from "./client-connection.ts";

type Sender = Pick<ClientConnection, "holds" | "heldBytes" | "closed" | "isPaused" | "holdUntil">;

/** More than one read of a socket. */
const largeBytes = 131_072;

export class LargeRequests {
  readonly #maxCount: number;
  readonly #arriving = new Set<Sender>();
  readonly #waiting = new Map<Sender, () => void>();

  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  /** The client has been given input. */
  fed(client: Sender): void {
    if (client.holds && client.heldBytes > largeBytes && !this.#arriving.has(client)) {
      if (this.#waiting.size === 0 && this.#arriving.size < this.#maxCount)
        this.#arriving.add(client);
      else client.holdUntil(new Promise((resolve) => this.#waiting.set(client, resolve)), () => {});
    }
    this.serve();
  }

  /** Passes on the places of requests that were taken. */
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

  /** Called regularly, so that slow senders do not block the others. They queue up again. */
  rotate(): void {
    this.#arriving.clear();
    this.serve();
  }
}
