/**
 * Keeps the slots of one handler busy. It takes only as much work as there are free slots, so a
 * backlog stays in the shared state, where any other node can take it.
 */
import type { Timer } from "../base/time/clock.ts";
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Caller, isTriedAgain } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../protocol/channel.ts";
import type { RemoteHandler } from "./remote-handler.ts";

/** The part of delivery that differs between sessions and tasks. */
export interface Courier<Item> {
  /** May throw TrubaError. */
  subscribe(credit: number, sink: SubscriptionSink<Item>): Subscription;
  /** Posts an item, and keeps it alive meanwhile. Resolves when it is released. Never rejects. */
  deliver(item: Item): Promise<void>;
  /** Aborts the running deliveries. */
  abandon(error: Error): void;
}

export class Dispatcher<Item> {
  readonly handler: RemoteHandler;
  readonly #caller: Caller;
  readonly #courier: Courier<Item>;
  readonly #running = new Set<Promise<void>>();
  #subscription: Subscription | undefined;
  /** How many more items the subscription may deliver. */
  #credit = 0;
  #retry: Timer | undefined;
  /** If the subscription has not been rejected when this fires, it counts as accepted. */
  #acceptTimer: Timer | undefined;
  #adjustsSoon = false;
  #draining = false;

  constructor(caller: Caller, handler: RemoteHandler, courier: Courier<Item>) {
    this.handler = handler;
    this.#caller = caller;
    this.#courier = courier;
    handler.onChange = () => this.#adjust();
  }

  run(): void {
    this.#adjust();
  }

  /** Stops taking work. Resolves when the running deliveries have finished. */
  async drain(): Promise<void> {
    this.#draining = true;
    this.#retry?.cancel();
    this.#unsubscribe();
    await Promise.all(this.#running);
  }

  /** Aborts the remaining deliveries. Call it after {@link drain}, which need not have resolved. */
  stop(error: Error): void {
    this.#courier.abandon(error);
    this.handler.close();
  }

  /** Sets the subscription's credit to the number of free slots. */
  #adjust(): void {
    if (this.#draining || this.#retry !== undefined) return;
    const { breaker, settings } = this.handler;
    const most = breaker.isOpen ? Number(breaker.mayProbe) : Infinity;
    const free = Math.max(0, Math.min(most, settings.concurrency - this.#running.size));
    // Credit cannot be revoked, so lowering it requires a new subscription.
    if (free < this.#credit) this.#unsubscribe();
    const more = free - this.#credit;
    if (more === 0) return;
    this.#credit = free;
    if (this.#subscription === undefined) this.#subscribe();
    else this.#subscription.credit(more);
  }

  /** Defers the adjustment, so that slots freed in the same turn are filled by one take. */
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
          this.#accepted();
          for (const item of items) this.#take(item);
        },
        ended: (error) => this.#rejected(error),
      });
      // A rejection from a remote partition arrives later, so wait before clearing the last error.
      if (this.handler.obstacle !== undefined)
        this.#acceptTimer = this.#caller.clock.after(limits.probeMinMs, () => this.#accepted());
    } catch (error) {
      this.#rejected(error);
    }
  }

  #accepted(): void {
    this.handler.obstacle = undefined;
  }

  #unsubscribe(): void {
    this.#acceptTimer?.cancel();
    this.#subscription?.close();
    this.#subscription = undefined;
    this.#credit = 0;
  }

  /**
   * Retries after every rejection, because a quorum can return and a queue can be created later.
   */
  #rejected(error: unknown): void {
    const { clock, logger } = this.#caller;
    this.#unsubscribe();
    const text = errorText(error);
    if (!isTriedAgain(error)) {
      if (text !== this.handler.obstacle)
        logger.warn({}, `the handler of ${this.handler.title} cannot receive work: ${text}`);
      this.handler.obstacle = text;
    }
    this.#retry = clock.after(limits.probeMinMs, () => {
      this.#retry = undefined;
      this.#adjust();
    });
  }

  #take(item: Item): void {
    const { breaker } = this.handler;
    this.#credit--;
    if (breaker.isOpen) breaker.probed();
    const running = this.#courier.deliver(item).finally(() => {
      this.#running.delete(running);
      this.#adjustSoon();
    });
    this.#running.add(running);
  }
}
