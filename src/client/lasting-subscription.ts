/** A subscription to tasks or sessions that keeps its credit and resubscribes with back-off. */
import { assert } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { Timer } from "../base/time/clock.ts";
import { type Caller, isTriedAgain } from "./caller.ts";
import type { Loss, SendReclaim, Subscription, SubscriptionSink } from "../protocol/channel.ts";

export interface LastingOptions<Item> {
  readonly caller: Caller;
  /** The maximum number of items that the consumer holds at a time. */
  readonly credit: number;
  /** The part of the credit that items of an earlier subscription still use. */
  readonly used?: number;
  /** May throw the same errors that `ended` reports. */
  subscribe(credit: number, sink: SubscriptionSink<Item>, ahead?: number): Subscription;
  /** The part of the credit currently used for prefetching; `undefined`: not sent to the node. */
  ahead?(): number | undefined;
  items(items: readonly Item[]): void;
  /** Resolves when all pending settlements have reached the node. */
  settled(): Promise<void>;
  /** In a channel without connections: the stream that held the delivered items was lost. */
  lost(loss: Loss): void;
  /** Whether to subscribe again after this error, which is normally permanent. */
  retries?(error: TrubaError): boolean;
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
    this.#free = options.credit - (options.used ?? 0);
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
    if (!this.#open || this.#current !== undefined) return;
    this.#unsent = 0;
    if (this.#free > 0) this.#subscribeWith(this.#free, this.#options.ahead?.());
  }

  /** Moves items to a new stream, even after `close`. It gets credit only after the response. */
  readonly #reclaim: SendReclaim = async (verb, request, options) => {
    if (this.#current === undefined && this.#free < this.#options.credit) {
      this.#retry?.cancel();
      this.#retry = undefined;
      this.#unsent = this.#free;
      this.#subscribeWith(0, undefined);
    }
    try {
      const reclaim = this.#current?.reclaim;
      if (reclaim === undefined) throw new TrubaError("CLOSED", "the subscription has ended");
      return await reclaim(verb, request, options);
    } finally {
      this.scheduleFlush();
    }
  };

  #subscribeWith(credit: number, ahead: number | undefined): void {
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
      this.#sentAhead = ahead;
      const subscription = this.#options.subscribe(credit, sink, ahead);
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
    const { caller } = this.#options;
    const reclaim = this.#current?.reclaim && this.#reclaim;
    this.#generation++;
    this.#current = undefined;
    if (!(error instanceof TrubaError && this.#retries(error))) {
      if (!this.#open) return;
      this.#open = false;
      return this.#options.ended(error);
    }
    if (this.#open) {
      const waitMs = caller.waitMs(++this.#failures, error);
      this.#retry = caller.clock.after(waitMs, () => this.#subscribe());
    }
    if (error.code === "NOCONNECTION" && caller.channel.onLoss === undefined)
      this.#options.lost({ reclaim });
  }

  #retries(error: TrubaError): boolean {
    return this.#options.retries?.(error) === true || isTriedAgain(error);
  }
}
