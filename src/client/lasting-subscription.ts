/**
 * A subscription to tasks or sessions that keeps its credit and resubscribes with back-off.
 * Credit cannot be taken back. A consumer that wants less closes it, and opens another one.
 */
import { assert } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { Timer } from "../base/time/clock.ts";
import { type Caller, isTriedAgain } from "./caller.ts";
import type { Loss, SendReclaim, Subscription, SubscriptionSink } from "../protocol/channel.ts";

export interface LastingOptions<Item> {
  readonly caller: Caller;
  /** How many more items the consumer would accept now. It may be negative. */
  wanted(): number;
  /** May throw the same errors that `ended` reports. */
  subscribe(credit: number, sink: SubscriptionSink<Item>, ahead?: number): Subscription;
  /** The number of items that may be prefetched, given this unused credit. */
  ahead?(credit: number): number;
  items(items: readonly Item[]): void;
  /** Resolves when all pending settlements have reached the node. */
  settled(): Promise<unknown>;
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
  /** The unused credit of {@link #current}. */
  #credit = 0;
  /** The number of delivered items that are not finished. */
  #heldCount = 0;
  #sentAhead: number | undefined;
  #withholdsCredit = false;
  #flushScheduled = false;
  #failures = 0;
  #retry: Timer | undefined;
  #open = true;
  /** Numbers the subscriptions, so that late events of an old one are ignored. */
  #generation = 0;
  #hasLostStream = false;

  constructor(options: LastingOptions<Item>) {
    this.#options = options;
    // Deferred, because the owner's constructor is still running.
    this.scheduleFlush();
  }

  /** One of its items is no longer held. */
  finished(): void {
    assert(this.#heldCount > 0, "an item is finished that was not delivered");
    this.#heldCount--;
    if (!this.#open) this.#maybeRelease();
  }

  /**
   * A finished item is held again, because its settlement was refused. Returns how to reclaim it, if
   * its stream may have been lost meanwhile.
   */
  holdAgain(): SendReclaim | undefined {
    this.#heldCount++;
    return this.#hasLostStream ? this.#reclaim : undefined;
  }

  /** Call when `wanted` or `ahead` may have changed. Credit is sent once per event loop turn. */
  scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#options.caller.clock.soon(() => this.#flush());
  }

  /** Stops deliveries. Resolves after `earlier`, once the items that were on their way are back. */
  close(earlier: Promise<void>): Promise<void> {
    this.#open = false;
    this.#retry?.cancel();
    this.#current?.close();
    const drained = this.#current?.drained?.();
    this.#maybeRelease();
    return earlier.then(() => drained);
  }

  #maybeRelease(): void {
    if (this.#heldCount > 0 || this.#current === undefined) return;
    const release = (): void => {
      if (this.#heldCount > 0) return;
      const current = this.#current;
      this.#current = undefined;
      current?.release?.();
    };
    // The node must receive the last settlements before the subscription ends. The caller of
    // `finished` has yet to begin its own.
    queueMicrotask(() => void this.#options.settled().then(release));
  }

  #flush(): void {
    this.#flushScheduled = false;
    if (!this.#open || this.#retry !== undefined) return;
    const count = Math.max(0, this.#options.wanted() - this.#credit);
    const ahead = this.#options.ahead?.(this.#credit + count);
    const newAhead = ahead === this.#sentAhead ? undefined : ahead;
    // While the node knows of more free handlers than this would add, a request can be saved.
    const knownCount = this.#credit - (this.#sentAhead ?? 0);
    this.#withholdsCredit = count > 0 && newAhead === undefined && knownCount > count;
    if (this.#withholdsCredit) return;
    this.#credit += count;
    this.#sentAhead = ahead;
    if (this.#current === undefined) {
      if (count > 0) this.#subscribeWith(count, ahead);
    } else if (count > 0 || newAhead !== undefined) this.#current.credit(count, newAhead);
  }

  /** Moves items to a new stream, even after `close`. It gets credit only after the response. */
  readonly #reclaim: SendReclaim = async (verb, request, options) => {
    if (this.#current === undefined && this.#heldCount > 0) {
      this.#retry?.cancel();
      this.#retry = undefined;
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
    this.#heldCount += items.length;
    this.#credit -= items.length;
    assert(this.#credit >= 0, "deliveries exceed the credit");
    this.#options.items(items);
    if (this.#withholdsCredit) this.scheduleFlush();
  }

  #lose(error: Error): void {
    const { caller } = this.#options;
    const reclaim = this.#current?.reclaim && this.#reclaim;
    this.#hasLostStream ||= reclaim !== undefined;
    this.#generation++;
    this.#credit = 0;
    this.#current = undefined;
    if (!(error instanceof TrubaError && this.#retries(error))) {
      if (!this.#open) return;
      this.#open = false;
      return this.#options.ended(error);
    }
    if (this.#open) {
      const waitMs = caller.waitMs(++this.#failures, error);
      // A result that is being sent again may be late, and counts only if it precedes a delivery.
      const retry = (this.#retry = caller.clock.after(waitMs, () => {
        void this.#options.settled().then(() => {
          if (this.#retry === retry) this.#retry = undefined;
          this.#flush();
        });
      }));
    }
    if (error.code === "NOCONNECTION" && caller.channel.onLoss === undefined)
      this.#options.lost({ reclaim });
  }

  #retries(error: TrubaError): boolean {
    return this.#options.retries?.(error) === true || isTriedAgain(error);
  }
}
