/**
 * The other processes of a shared directory that would take over from its owner. An empty node may
 * restore an archive once it is marked as closed, so only the directory's last process may do that.
 *
 * A process counts from its TRUBA.WANTPORTS, which it sends to each new owner, until its TRUBA.LEAVE
 * or the end of its connection. Once a stopping owner has counted on it, it cannot leave: it must
 * take the directory over, and close the archive itself.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Clock, delay } from "../base/time/clock.ts";

/** A connection. Its signal is aborted when it closes. */
interface Client {
  readonly gone: AbortSignal;
}

export class Successors {
  readonly #clock: Clock;
  readonly #clients = new Set<Client>();
  /** Until this monotonic time, processes of the previous owner may still be connecting. */
  readonly #completeAtMs: number;
  #isFinal = false;

  constructor(clock: Clock, { isTakeover }: { readonly isTakeover: boolean }) {
    this.#clock = clock;
    this.#completeAtMs = clock.monotonicMs() + (isTakeover ? limits.sharedReconnectMaxMs : 0);
  }

  add(client: Client): void {
    if (client.gone.aborted || this.#clients.has(client)) return;
    this.#clients.add(client);
    client.gone.addEventListener("abort", () => this.#clients.delete(client));
  }

  /** Throws TrubaError STOPPED if it is too late. */
  remove(client: Client): void {
    if (this.#isFinal) throw new TrubaError("STOPPED", "the owner of the directory is stopping");
    this.#clients.delete(client);
  }

  /** Resolves with whether there is one. Call it at a stop, while the socket still listens. */
  async settle(): Promise<boolean> {
    while (this.#clients.size === 0 && this.#clock.monotonicMs() < this.#completeAtMs)
      await delay(this.#clock, limits.finishWorkCheckMs);
    this.#isFinal = this.#clients.size > 0;
    return this.#isFinal;
  }
}
