/**
 * Keeps the slots of one handler busy. It takes no more than there are free slots, so a backlog
 * stays in the log's state, where every other node can take it.
 *
 * While the breaker is open it sends probes. The work that opened the breaker is first in its
 * queue, and may be bad. So it is set aside in a short search for fresh work.
 */
import type { Timer } from "../base/time/clock.ts";
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Caller, isTriedAgain } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../client/channel.ts";
import type { RemoteHandler } from "./remote-handler.ts";

/** The part of delivery that differs between sessions and tasks. */
export interface Courier<Item> {
  /** May throw TrubaError. */
  subscribe(credit: number, sink: SubscriptionSink<Item>): Subscription;
  /** Holds an item, and keeps it alive until it is delivered or released. */
  hold(item: Item): Delivery;
  /** Drops the deliveries that run. */
  abandon(error: Error): void;
}

export interface Delivery {
  /** Names its task or session. */
  readonly key: string;
  /** Resolves when the item has left this node. Never rejects. */
  deliver(): Promise<void>;
  /** Returns the item unsent and uncounted. Absent if that would count. */
  readonly release: (() => void) | undefined;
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
  /** A subscription that is not refused until then has been accepted. */
  #probation: Timer | undefined;
  /** Work that has met a trouble before, taken in the search for a probe. */
  readonly #setAside: Delivery[] = [];
  #search: Timer | undefined;
  /** A probe with such work is unanswered. */
  #isRetrying = false;
  #adjustsSoon = false;
  #draining = false;

  constructor(caller: Caller, handler: RemoteHandler, courier: Courier<Item>) {
    this.handler = handler;
    this.#caller = caller;
    this.#courier = courier;
    caller.channel.onLoss?.(() =>
      courier.abandon(new Error("the node is cut off from its cluster")),
    );
    handler.onChange = () => this.#adjust();
  }

  run(): void {
    this.#adjust();
  }

  /** Takes nothing more; resolves when the deliveries that run have ended. */
  async drain(): Promise<void> {
    this.#draining = true;
    this.#retry?.cancel();
    this.#unsubscribe();
    this.#endSearch();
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
    const { breaker, settings } = this.handler;
    if (!breaker.mayProbe) this.#endSearch();
    const most = breaker.isOpen ? Number(breaker.mayProbe) : Infinity;
    const free = Math.max(0, Math.min(most, settings.concurrency - this.#running.size));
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
          this.#accepted();
          for (const item of items) this.#take(this.#courier.hold(item));
        },
        ended: (error) => this.#refused(error),
      });
      // The refusal of a partition on another node comes later, so the obstacle stays for a while.
      if (this.handler.obstacle !== undefined)
        this.#probation = this.#caller.clock.after(limits.probeMinMs, () => this.#accepted());
    } catch (error) {
      this.#refused(error);
    }
  }

  #accepted(): void {
    this.handler.obstacle = undefined;
  }

  #unsubscribe(): void {
    this.#probation?.cancel();
    this.#subscription?.close();
    this.#subscription = undefined;
    this.#credit = 0;
  }

  /** No refusal is final: a quorum comes back, and a queue may be created later. */
  #refused(error: unknown): void {
    const { clock, logger } = this.#caller;
    this.#unsubscribe();
    const text = errorText(error);
    if (!isTriedAgain(error)) {
      if (text !== this.handler.obstacle)
        logger.warn({}, `the handler of ${this.handler.title} waits: ${text}`);
      this.handler.obstacle = text;
    }
    this.#retry = clock.after(limits.probeMinMs, () => {
      this.#retry = undefined;
      this.#adjust();
    });
  }

  #take(delivery: Delivery): void {
    const { breaker } = this.handler;
    this.#credit--;
    if (!breaker.isOpen) return void this.#begin(delivery);
    this.#adjustSoon();
    if (breaker.troubledAtMs(delivery.key) === undefined || delivery.release === undefined) {
      breaker.probed();
      this.#endSearch();
      return void this.#begin(delivery);
    }
    if (this.#setAside.push(delivery) >= limits.probeSearchMaxCount) return this.#retryOldest();
    this.#search ??= this.#caller.clock.after(limits.probeSearchMs, () => this.#retryOldest());
  }

  /** No fresh work was found, so the probe is the work that was tried longest ago. */
  #retryOldest(): void {
    const { breaker } = this.handler;
    const triedMs = ({ key }: Delivery): number => breaker.troubledAtMs(key) ?? 0;
    this.#setAside.sort((a, b) => triedMs(a) - triedMs(b));
    // Such work may hang, and must leave the other slots to fresh work.
    const oldest = this.#isRetrying ? undefined : this.#setAside.shift();
    breaker.probed();
    this.#endSearch();
    this.#adjust();
    if (oldest === undefined) return;
    this.#isRetrying = true;
    void this.#begin(oldest).then(() => (this.#isRetrying = false));
  }

  #endSearch(): void {
    this.#search?.cancel();
    this.#search = undefined;
    for (const { release } of this.#setAside.splice(0)) release?.();
  }

  #begin(delivery: Delivery): Promise<void> {
    const running = delivery.deliver().finally(() => {
      this.#running.delete(running);
      this.#adjustSoon();
    });
    this.#running.add(running);
    return running;
  }
}
