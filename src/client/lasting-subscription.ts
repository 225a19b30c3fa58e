/** A subscription to tasks or sessions that keeps its credit and resubscribes with back-off. */
import { assert } from "../base/assert.ts";
import type { Timer } from "../base/time/clock.ts";
import { type Caller, isTriedAgain } from "./caller.ts";
import type { Subscription, SubscriptionSink } from "./channel.ts";

export interface LastingOptions<Item> {
  readonly caller: Caller;
  /** The maximum number of items that the consumer holds at a time. */
  readonly credit: number;
  /** May throw the same errors that `ended` reports. */
  subscribe(credit: number, sink: SubscriptionSink<Item>, ahead?: number): Subscription;
  /** The part of the credit currently used for prefetching; `undefined`: not sent to the node. */
  ahead?(): number | undefined;
  items(items: readonly Item[]): void;
  /** Resolves when all pending settlements have reached the node. */
  settled(): Promise<void>;
  /** The connection was lost and the delivered items have gone back. A resubscribe follows. */
  lost(error: Error): void;
  /** The subscription has failed permanently. Called once, and never after `close`. */
  ended(error: Error): void;
}

export class LastingSubscription<Item> {
  readonly #options: LastingOptions<Item>;
  #current: Subscription | undefined;
  /** Unused credit: granted to the channel, or about to be. */
  #free: number;
  /** The part of the unused credit that has not been sent yet. */
  #unsent = 0;
  #sentAhead: number | undefined;
  #flushScheduled = false;
  #failures = 0;
  #retry: Timer | undefined;
  #open = true;
  /** Numbers the subscriptions, so that late events of an old one are ignored. */
  #generation = 0;

  constructor(options: LastingOptions<Item>) {
    this.#options = options;
    this.#free = options.credit;
    // Deferred, because the owner's constructor is still running.
    options.caller.clock.soon(() => this.#subscribe());
  }

  /** Returns the credit of `count` finished items. Credit is sent once per event loop turn. */
  giveBack(count: number): void {
    this.#free += count;
    assert(this.#free <= this.#options.credit, "returned credit exceeds the total");
    if (!this.#open) this.#maybeRelease();
    if (!this.#open || this.#retry !== undefined) return;
    this.#unsent += count;
    this.scheduleFlush();
  }

  /** Schedules sending the credit, because it or its prefetch share may have changed. */
  scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#options.caller.clock.soon(() => this.#flush());
  }

  /** Stops deliveries. */
  close(): void {
    this.#open = false;
    this.#retry?.cancel();
    this.#current?.close();
    this.#maybeRelease();
  }

  #maybeRelease(): void {
    const current = this.#current;
    if (this.#free < this.#options.credit || current === undefined) return;
    this.#current = undefined;
    // The node must receive the last settlements before the subscription ends.
    void this.#options.settled().then(() => current.release?.());
  }

  #flush(): void {
    this.#flushScheduled = false;
    if (!this.#open || this.#retry !== undefined) return;
    const ahead = this.#options.ahead?.();
    const newAhead = ahead === this.#sentAhead ? undefined : ahead;
    if (this.#unsent === 0 && newAhead === undefined) return;
    if (this.#current === undefined) this.#subscribe();
    else {
      this.#current.credit(this.#unsent, newAhead);
      this.#unsent = 0;
      this.#sentAhead = ahead;
    }
  }

  /** Subscribes with all free credit. If there is none, `#flush` subscribes when some returns. */
  #subscribe(): void {
    this.#retry = undefined;
    this.#unsent = 0;
    if (!this.#open || this.#current !== undefined || this.#free === 0) return;
    const round = ++this.#generation;
    const sink: SubscriptionSink<Item> = {
      items: (items) => {
        if (round === this.#generation) this.#take(items);
      },
      ended: (error) => {
        if (round === this.#generation) this.#lose(error);
      },
    };
    try {
      this.#sentAhead = this.#options.ahead?.();
      const subscription = this.#options.subscribe(this.#free, sink, this.#sentAhead);
      // The subscription may have ended before `subscribe` returned.
      if (round === this.#generation) this.#current = subscription;
    } catch (error) {
      this.#lose(error as Error);
    }
  }

  #take(items: readonly Item[]): void {
    this.#failures = 0;
    this.#free -= items.length;
    assert(this.#free >= 0, "deliveries exceed the credit");
    this.#options.items(items);
  }

  #lose(error: Error): void {
    this.#generation++;
    this.#current = undefined;
    if (!this.#open) return;
    if (!isTriedAgain(error)) {
      this.#open = false;
      this.#options.ended(error);
      return;
    }
    const { caller } = this.#options;
    const waitMs = caller.waitMs(++this.#failures, error);
    this.#retry = caller.clock.after(waitMs, () => this.#subscribe());
    if (error.code === "NOCONNECTION") this.#options.lost(error);
  }
}
