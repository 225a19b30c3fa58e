/**
 * Keeps the slots of one handler busy. It takes no more than there are free slots, so a backlog
 * stays in the log's state, where every other node can take it.
 */
import type { Timer } from "../base/clock.ts";
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Caller, isTriedAgain } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../client/channel.ts";
import type { RemoteHandler } from "./remote-handler.ts";

/** The part of delivery that differs between sessions and tasks. */
export interface Courier<Item> {
  /** May throw TrubaError. */
  subscribe(credit: number, sink: SubscriptionSink<Item>): Subscription;
  /** Resolves when the item is out of this node's hands. Never rejects. */
  deliver(item: Item): Promise<void>;
  /** Drops the deliveries that run. */
  abandon(error: Error): void;
}

export class Dispatcher<Item> {
  readonly handler: RemoteHandler;
  readonly #caller: Caller;
  readonly #courier: Courier<Item>;
  readonly #running = new Set<Promise<void>>();
  #subscription: Subscription | undefined;
  /** Items that the subscription may still bring. */
  #credit = 0;
  #retry: Timer | undefined;
  #lastRefusal = "";
  #adjustsSoon = false;
  #draining = false;

  constructor(caller: Caller, handler: RemoteHandler, courier: Courier<Item>) {
    this.handler = handler;
    this.#caller = caller;
    this.#courier = courier;
    caller.channel.onLoss?.(() =>
      courier.abandon(new Error("the node is cut off from its cluster")),
    );
    handler.onSlots = () => this.#adjust();
  }

  run(): void {
    this.#adjust();
  }

  /** Takes nothing more; resolves when the deliveries that run have ended. */
  async drain(): Promise<void> {
    this.#draining = true;
    this.#retry?.cancel();
    this.#unsubscribe();
    await Promise.all(this.#running);
  }

  /** Follows {@link drain}, which need not have resolved. */
  stop(error: Error): void {
    this.#courier.abandon(error);
    this.handler.close();
  }

  /** Makes the credit equal to the free slots. */
  #adjust(): void {
    if (this.#draining || this.#retry !== undefined) return;
    const free = Math.max(0, this.handler.slots - this.#running.size);
    // Credit cannot be taken back.
    if (free < this.#credit) this.#unsubscribe();
    const more = free - this.#credit;
    if (more === 0) return;
    this.#credit = free;
    if (this.#subscription === undefined) this.#subscribe();
    else this.#subscription.credit(more);
  }

  /** Slots that become free in one turn are filled by one take. */
  #adjustSoon(): void {
    if (this.#adjustsSoon) return;
    this.#adjustsSoon = true;
    this.#caller.clock.soon(() => {
      this.#adjustsSoon = false;
      this.#adjust();
    });
  }

  #subscribe(): void {
    try {
      this.#subscription = this.#courier.subscribe(this.#credit, {
        items: (items) => {
          for (const item of items) this.#begin(item);
        },
        ended: (error) => this.#refused(error),
      });
      this.#lastRefusal = "";
    } catch (error) {
      this.#refused(error);
    }
  }

  #unsubscribe(): void {
    this.#subscription?.close();
    this.#subscription = undefined;
    this.#credit = 0;
  }

  /** No refusal is final: a quorum comes back, and a queue may be created later. */
  #refused(error: unknown): void {
    const { clock, logger } = this.#caller;
    this.#unsubscribe();
    const text = errorText(error);
    if (!isTriedAgain(error) && text !== this.#lastRefusal)
      logger.warn({}, `the handler of ${this.handler.title} waits: ${text}`);
    this.#lastRefusal = text;
    this.#retry = clock.after(limits.probeMinMs, () => {
      this.#retry = undefined;
      this.#adjust();
    });
  }

  #begin(item: Item): void {
    this.#credit--;
    const delivery = this.#courier.deliver(item).finally(() => {
      this.#running.delete(delivery);
      this.#adjustSoon();
    });
    this.#running.add(delivery);
  }
}
