/**
 * Streams tasks or sessions as server-sent events. Each stream has its own owner, so its deliveries
 * are released or reserved as soon as the client disconnects.
 *
 * The client's credit passes to the node one window at a time, and only while the client reads. So
 * a stream keeps at most one window of payloads in memory.
 */
import { randomUUID } from "node:crypto";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Owner } from "../../machines/owner.ts";
import type { ClientFacts } from "../../node/requests/owners.ts";
import type { Requests } from "../../node/requests/requests.ts";
import type { ItemsSink, TakeSubscription } from "../../node/requests/work-dispatcher.ts";
import type { EventOutput } from "./event-output.ts";
import { problemOf } from "./problem.ts";
import { toWire } from "./wire.ts";

const cutOff = "the node is cut off from its cluster; subscribe at another node";

/** The source of a stream's items. */
export interface Subscribed {
  readonly event: "tasks" | "sessions";
  readonly credit: number;
  /** The part of the credit that is for prefetching. */
  readonly ahead?: number | undefined;
  /** The client reclaims its work, so the work is reserved if the stream ends. */
  readonly reclaims?: boolean | undefined;
  /** The client answers the notice `late`. Others may only listen, and would get no more work. */
  readonly confirms?: boolean | undefined;
  readonly from?: Omit<ClientFacts, "via">;
  /** Throws TrubaError. */
  begin(
    owner: Owner,
    lent: { readonly credit: number; readonly ahead: number },
    sink: ItemsSink<object>,
  ): TakeSubscription;
}

export class EventSubscriptions {
  readonly #requests: Requests;
  readonly #open = new Map<string, EventSubscription>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Throws TrubaError before anything is sent. */
  open(subscribed: Subscribed, output: EventOutput): void {
    const id = randomUUID();
    const subscription = new EventSubscription(subscribed, this.#requests, output);
    this.#open.set(id, subscription);
    output.onClosed(() => {
      this.#open.delete(id);
      subscription.closed();
    });
    output.send("subscription", { id });
  }

  /** Adds credit and returns the total. Throws TrubaError NOSUBSCRIPTION or BADVALUE. */
  credit(id: string, count: number, ahead?: number): number {
    return this.#must(id).credit(count, ahead);
  }

  /**
   * Stops deliveries. On disconnect, held items are released uncounted, unless the client still
   * works on them. Throws TrubaError NOSUBSCRIPTION.
   */
  stop(id: string, isWorking = false): void {
    this.#must(id).stop(isWorking);
  }

  /** Items travel on another connection than the response, so an event must follow the last one. */
  confirmStop(id: string): void {
    void this.#must(id).confirmStop();
  }

  /** The holder of the stream's items. Throws TrubaError NOSUBSCRIPTION. */
  ownerOf(id: string): Owner {
    return this.#must(id).owner;
  }

  /** Ends all streams. */
  end(error: TrubaError): void {
    for (const subscription of this.#open.values()) subscription.end(error);
  }

  #must(id: string): EventSubscription {
    const subscription = this.#open.get(id);
    if (subscription !== undefined) return subscription;
    throw new TrubaError(
      "NOSUBSCRIPTION",
      `there is no subscription ${JSON.stringify(id)}; its stream has ended`,
    );
  }
}

class EventSubscription {
  readonly #requests: Requests;
  readonly owner: Owner;
  readonly #output: EventOutput;
  readonly #event: string;
  readonly #subscription: TakeSubscription;
  /** The client's credit not yet passed to the node. */
  #balance: number;
  /** The credit that the node holds. */
  #lent = 0;
  #ahead: number;
  #stopped = false;
  #isOrderly = false;

  constructor(subscribed: Subscribed, requests: Requests, output: EventOutput) {
    this.#requests = requests;
    this.#output = output;
    this.#event = subscribed.event;
    this.owner = requests.openOwner({
      reclaims: subscribed.reclaims === true,
      reportsRequests: subscribed.confirms === true,
      describe: () => ({ via: "http", ...subscribed.from }),
      cutOff: () => this.end(new TrubaError("NOCONNECTION", cutOff)),
      notice: (notice) => output.send("notice", toWire(notice)),
    });
    this.#ahead = subscribed.ahead ?? 0;
    this.#lent = Math.min(subscribed.credit, limits.eventWindowCount);
    this.#balance = subscribed.credit - this.#lent;
    try {
      const lent = { credit: this.#lent, ahead: this.#lentAhead };
      this.#subscription = subscribed.begin(this.owner, lent, {
        items: (items) => this.#items(items),
        ended: (error) => this.end(error),
      });
    } catch (error) {
      requests.closeOwner(this.owner);
      throw error;
    }
    output.onDrained(() => this.#lend());
  }

  /** The prefetch share of the node's credit. Credit for idle handlers is passed on first. */
  get #lentAhead(): number {
    return Math.max(0, this.#ahead - this.#balance);
  }

  credit(count: number, ahead = this.#ahead): number {
    const credit = this.#balance + this.#lent + count;
    if (credit > limits.creditMaxCount)
      throw new TrubaError(
        "BADVALUE",
        `the credit would be ${credit}; the limit is ${limits.creditMaxCount}`,
      );
    this.#requests.owners.heardFrom(this.owner);
    this.#balance += count;
    this.#ahead = ahead;
    this.#lend();
    return credit;
  }

  stop(isWorking = false): void {
    this.#isOrderly ||= !isWorking;
    this.#stopped = true;
    this.#subscription.close();
  }

  async confirmStop(): Promise<void> {
    await this.#subscription.drained?.();
    this.#output.send("stopped", {});
  }

  end(error: TrubaError): void {
    this.stop();
    if (error.retryable) this.#requests.owners.expectReconnect(this.owner);
    this.#output.send("ended", problemOf(error));
    this.#output.end();
  }

  /** Called when the client disconnects. */
  closed(): void {
    const isOrderly = this.#isOrderly;
    this.stop();
    this.#requests.closeOwner(this.owner, isOrderly);
  }

  #items(items: readonly object[]): void {
    this.#lent -= items.length;
    this.#output.send(this.#event, toWire(items));
    this.#lend();
  }

  #lend(): void {
    if (this.#stopped) return;
    const room = this.#output.full ? 0 : limits.eventWindowCount - this.#lent;
    const more = Math.min(this.#balance, room);
    this.#balance -= more;
    this.#lent += more;
    this.#subscription.credit(more, this.#lentAhead);
  }
}
