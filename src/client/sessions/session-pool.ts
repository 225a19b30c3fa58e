/**
 * Takes due sessions of one kind and keeps them alive, for session handlers and workflow workers.
 */
import type { DeliveredSession } from "../../protocol/requests.ts";
import type { Running } from "../feed-reader.ts";
import { HandlerPool, type PoolOptions } from "../handler-pool.ts";
import { type HeldSession, type SessionKeeper, heartbeatsPerSilence } from "./held-session.ts";
import { LastingSubscription } from "../lasting-subscription.ts";

export interface SessionPoolParts {
  readonly keeper: SessionKeeper;
  readonly kind: string;
  readonly running: Set<Running>;
}

export abstract class SessionPool<Subject> extends HandlerPool<Subject> {
  /** Set if a partition may get the kind only after the pool has subscribed. */
  protected awaitsKind = false;
  readonly #parts: SessionPoolParts;
  #subscription: LastingSubscription<DeliveredSession> | undefined;
  readonly #held = new Set<HeldSession>();

  constructor(parts: SessionPoolParts, of: string, options: PoolOptions<Subject>) {
    super(parts.keeper.caller, parts.running, of, options);
    this.#parts = parts;
  }

  /** The number of sessions currently being handled. */
  get inHand(): number {
    return this.#held.size;
  }

  /** Handles one delivery to its end. It must not reject. */
  protected abstract handle(held: HeldSession, delivered: DeliveredSession): Promise<void>;

  protected isBusy(): boolean {
    return this.#held.size > 0;
  }

  protected unsubscribe(): void {
    this.#subscription?.close();
  }

  /**
   * Subscribes once `silenceOf` resolves with the silence timeout in ms. A rejection stops the
   * pool.
   */
  protected begin(silenceOf: () => Promise<number>): void {
    this.start();
    silenceOf().then(
      (silenceMs) => this.#subscribe(silenceMs / heartbeatsPerSilence),
      (error: unknown) => this.fail(error as Error),
    );
  }

  #subscribe(touchEveryMs: number): void {
    if (!this.isTaking) return;
    const { keeper, kind } = this.#parts;
    const { channel } = keeper.caller;
    this.#subscription = new LastingSubscription({
      caller: keeper.caller,
      credit: this.concurrency,
      subscribe: (credit, sink) => channel.sessions({ kinds: [kind], credit }, sink),
      items: (sessions) => {
        for (const one of sessions) this.#take(one, touchEveryMs);
      },
      // A session's credit returns only after its last write.
      settled: () => Promise.resolve(),
      lost: (loss) => keeper.disconnected(loss, this.#held),
      retries: ({ code }) => code === "NOKIND" && this.awaitsKind,
      ended: (error) => this.fail(error),
    });
  }

  #take(delivered: DeliveredSession, touchEveryMs: number): void {
    const held = this.#parts.keeper.hold(delivered, { detached: false, touchEveryMs });
    this.#held.add(held);
    void this.inContext(() => this.handle(held, delivered)).finally(() => {
      this.#held.delete(held);
      this.#subscription?.giveBack(1);
      this.maybeFinish();
    });
  }
}
