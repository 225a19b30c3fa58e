/** A subscription to tasks or sessions that keeps its credit and resubscribes with back-off. */
import { assert } from "../base/assert.ts";
import type { Timer } from "../base/time/clock.ts";
import { type Caller, isTriedAgain } from "./caller.ts";
import type { Subscription, SubscriptionSink } from "./channel.ts";

export interface LastingOptions<Item> {
  readonly caller: Caller;
  /** Items that may be with the consumer at one time. */
  readonly credit: number;
  /** May throw the same errors that `ended` reports. */
  subscribe(credit: number, sink: SubscriptionSink<Item>, ahead?: number): Subscription;
  /** The part of the credit that is for prefetching now; `undefined`: the node is not told. */
  ahead?(): number | undefined;
  items(items: readonly Item[]): void;
  /** Resolves when the node has been told of all that was given back. */
  settled(): Promise<void>;
  /** The connection was lost and the delivered items have gone back. A resubscribe follows. */
  lost(error: Error): void;
  /** It will not begin anew. Told once, and not after {@link LastingSubscription.close}. */
  ended(error: Error): void;
}

export class LastingSubscription<Item> {
  readonly #options: LastingOptions<Item>;
  #current: Subscription | undefined;
  /** Unused credit: granted to the channel, or about to be. */
  #free: number;
  /** The part of it that is not granted yet. */
  #untold = 0;
  #toldAhead: number | undefined;
  #tellingSoon = false;
  #failures = 0;
  #retry: Timer | undefined;
  #open = true;
  /** Numbers the subscriptions, so that late events of an old one are ignored. */
  #round = 0;

  constructor(options: LastingOptions<Item>) {
    this.#options = options;
    this.#free = options.credit;
    // Not at once: the owner is still being made.
    options.caller.clock.soon(() => this.#subscribe());
  }

  /** Returns the credit of `count` finished items. The channel gets it once per turn. */
  giveBack(count: number): void {
    this.#free += count;
    assert(this.#free <= this.#options.credit, "no more items come back than came");
    if (!this.#open) this.#maybeRelease();
    if (!this.#open || this.#retry !== undefined) return;
    this.#untold += count;
    this.tellSoon();
  }

  /** The credit, or the part of it that is for prefetching, may have changed. */
  tellSoon(): void {
    if (this.#tellingSoon) return;
    this.#tellingSoon = true;
    this.#options.caller.clock.soon(() => this.#tell());
  }

  /** Brings nothing more. */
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

  #tell(): void {
    this.#tellingSoon = false;
    if (!this.#open || this.#retry !== undefined) return;
    const ahead = this.#options.ahead?.();
    const newAhead = ahead === this.#toldAhead ? undefined : ahead;
    if (this.#untold === 0 && newAhead === undefined) return;
    if (this.#current === undefined) this.#subscribe();
    else {
      this.#current.credit(this.#untold, newAhead);
      this.#untold = 0;
      this.#toldAhead = ahead;
    }
  }

  /** With all of the free credit; if there is none, as soon as there is some. */
  #subscribe(): void {
    this.#retry = undefined;
    this.#untold = 0;
    if (!this.#open || this.#current !== undefined || this.#free === 0) return;
    const round = ++this.#round;
    const sink: SubscriptionSink<Item> = {
      items: (items) => {
        if (round === this.#round) this.#take(items);
      },
      ended: (error) => {
        if (round === this.#round) this.#lose(error);
      },
    };
    try {
      this.#toldAhead = this.#options.ahead?.();
      const subscription = this.#options.subscribe(this.#free, sink, this.#toldAhead);
      // It may have ended before it was here.
      if (round === this.#round) this.#current = subscription;
    } catch (error) {
      this.#lose(error as Error);
    }
  }

  #take(items: readonly Item[]): void {
    this.#failures = 0;
    this.#free -= items.length;
    assert(this.#free >= 0, "a subscription brings no more than its credit");
    this.#options.items(items);
  }

  #lose(error: Error): void {
    this.#round++;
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
