/** One subscription of a RESP channel: opened by a command, fed by pushes, closed by a command. */
import { offAbort, onAbort } from "../../base/abort.ts";
import type { Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { YoungMap, YoungSet } from "../../base/young-map.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { Subscription, SubscriptionSink } from "../../protocol/channel.ts";
import type { Unsent } from "./resp-call.ts";
import type { RespLink } from "./resp-link.ts";
import {
  badAnswer,
  codeOf,
  documentResponseIn,
  errorIn,
  itemsIn,
  textIn,
} from "./resp-responses.ts";

export interface RespSubscriptionParts {
  /** The command that opens it, without the credit. */
  readonly words: readonly string[];
  /** The queue, for a subscription to tasks or events. */
  readonly queue?: string;
  /** The leases of its tasks outlast the connection. */
  readonly detached?: boolean | undefined;
  /** Absent for a document, which needs none. */
  readonly credit?: number;
  readonly ahead?: number | undefined;
  readonly sink: SubscriptionSink<object>;
  /** Gives back items that arrived after `close`. */
  tooLate?(items: readonly object[]): Promise<void>;
}

/** Keeps subscriptions by the id that their pushes name. */
interface SubscriptionRegistry {
  opened(link: RespLink, id: number): void;
  over(id: number | undefined): void;
}

export class RespSubscription implements Subscription, Unsent {
  readonly #parts: RespSubscriptionParts;
  readonly #registry: SubscriptionRegistry;
  #link: RespLink | undefined;
  #id: number | undefined;
  /** Credit that has not been sent yet. */
  #credit: number;
  /** A changed prefetch share that has not been sent yet. */
  #ahead: number | undefined;
  #state: "open" | "closing" | "over" = "open";
  #takesLateItems = false;
  readonly #returns: Promise<void>[] = [];
  #onOver: (() => void) | undefined;

  constructor(parts: RespSubscriptionParts, registry: SubscriptionRegistry) {
    this.#parts = parts;
    this.#registry = registry;
    this.#credit = parts.credit ?? 0;
    this.#ahead = parts.ahead;
  }

  /** `undefined` until it is sent. */
  get link(): RespLink | undefined {
    return this.#link;
  }

  get queue(): string | undefined {
    return this.#parts.queue;
  }

  /** Whether tasks may still arrive that the end of the connection would not release. */
  get awaitsLateTasks(): boolean {
    return this.#state === "closing" && this.#parts.detached === true;
  }

  /** Subscribes over a connection. The channel reports the loss of that connection. */
  send(link: RespLink): void {
    if (this.#state !== "open") return;
    const { words, credit } = this.#parts;
    this.#link = link;
    link.write(credit === undefined ? words : [...words, "CREDIT", ...this.#takeCredit()]);
    link.expect({ reply: (value) => this.#opened(link, value) });
  }

  credit(count: number, ahead = this.#ahead): void {
    if (this.#state !== "open") return;
    this.#ahead = ahead;
    this.#credit += count;
    this.#flush();
  }

  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    if (this.#link === undefined) this.#end();
    else this.#flush();
  }

  /** Like {@link close}, but passes late items to the sink. */
  closeGently(): void {
    this.#takesLateItems = true;
    this.close();
  }

  async drained(): Promise<void> {
    if (this.#state !== "over") await new Promise<void>((resolve) => (this.#onOver = resolve));
    await Promise.all(this.#returns);
  }

  /** Handles a push from the node. Throws TrubaError BADANSWER. */
  pushed(kind: string, [content, text]: readonly RespReply[]): void {
    if (kind === "truba.ended") this.refuse(new TrubaError(codeOf(textIn(content)), textIn(text)));
    else if (kind === "truba.document") this.#deliver([documentResponseIn(content ?? null)]);
    else if (kind === "truba.result") this.#deliverLast(itemsIn(content));
    else if (/^truba\.(tasks|sessions|events|output|deaths)$/.test(kind))
      this.#deliver(itemsIn(content));
  }

  /** Ends the subscription with an error from the node or the connection. */
  refuse(error: Error): void {
    if (this.#state === "over") return;
    if (this.#state === "open" || this.#takesLateItems) this.#parts.sink.ended(error);
    this.#end();
  }

  #deliver(items: readonly object[]): void {
    if (this.#state === "open" || this.#takesLateItems) this.#parts.sink.items(items);
    else if (this.#parts.tooLate !== undefined) this.#returns.push(this.#parts.tooLate(items));
  }

  /** The node has ended the subscription with this push, so it needs no close. */
  #deliverLast(items: readonly object[]): void {
    const isWanted = this.#state === "open" || this.#takesLateItems;
    this.#end();
    if (isWanted) this.#parts.sink.items(items);
  }

  #opened(link: RespLink, value: RespReply): void {
    if (this.#state === "over") return;
    if (value instanceof RespError) this.refuse(errorIn(value));
    else if (typeof value !== "number") this.refuse(badAnswer("a subscription's id", value));
    else {
      this.#id = value;
      this.#registry.opened(link, value);
      this.#flush();
    }
  }

  /** Sends the close or the new credit, once the id is known. */
  #flush(): void {
    const link = this.#link;
    if (link === undefined || this.#id === undefined) return;
    if (!link.isOpen) {
      if (this.#state === "closing") this.#end();
    } else if (this.#state === "closing") {
      link.write(["SUBSCRIPTION.CLOSE", String(this.#id)]);
      link.expect({ reply: () => this.#end(), lost: () => this.#end() });
    } else if (this.#credit > 0 || this.#ahead !== undefined) {
      // The reply does not matter, even if the subscription has just ended.
      void link.ask(["SUBSCRIPTION.CREDIT", String(this.#id), ...this.#takeCredit()]);
    }
  }

  #takeCredit(): string[] {
    const words = [String(this.#credit)];
    if (this.#ahead !== undefined) words.push("AHEAD", String(this.#ahead));
    this.#credit = 0;
    this.#ahead = undefined;
    return words;
  }

  #end(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#registry.over(this.#id);
    this.#onOver?.();
  }
}

/** The subscriptions of a channel. Each connection numbers its own. */
export class RespSubscriptions {
  readonly #all = new YoungSet<RespSubscription>();
  readonly #byId = new WeakMap<RespLink, YoungMap<number, RespSubscription>>();

  add(parts: RespSubscriptionParts): RespSubscription {
    let ofLink: YoungMap<number, RespSubscription> | undefined;
    const subscription = new RespSubscription(parts, {
      opened: (link, id) => {
        ofLink = this.#byId.get(link) ?? new YoungMap();
        this.#byId.set(link, ofLink.set(id, subscription));
      },
      over: (id) => {
        this.#all.delete(subscription);
        if (id !== undefined && ofLink?.get(id) === subscription) ofLink.delete(id);
      },
    });
    this.#all.add(subscription);
    return subscription;
  }

  find(link: RespLink, id: number): RespSubscription | undefined {
    return this.#byId.get(link)?.get(id);
  }

  get awaitsLateTasks(): boolean {
    return [...this.#all].some((one) => one.awaitsLateTasks);
  }

  /** The queues of the subscriptions that have been sent. */
  *queues(): Iterable<string> {
    for (const { link, queue } of this.#all)
      if (link !== undefined && queue !== undefined) yield queue;
  }

  /** Ends the subscriptions of one connection, or of all connections. */
  end(error: TrubaError, link?: RespLink): void {
    for (const one of this.#all) if (link === undefined || one.link === link) one.refuse(error);
  }
}

interface ItemsWait {
  readonly clock: Clock;
  readonly waitMs: number;
  /** How long the node may take to confirm the close. */
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/**
 * The first items of a subscription; empty if none come in time. All items that arrive before the
 * node confirms the close are included, so none is lost.
 */
export function firstItems(
  subscribe: (sink: SubscriptionSink<object>) => RespSubscription,
  { clock, waitMs, timeoutMs, signal }: ItemsWait,
): Promise<readonly object[]> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const received: object[] = [];
    let isClosing = false;
    const stopWaiting = (): void => {
      timer.cancel();
      offAbort(signal, abort);
    };
    const finish = (): void => {
      if (isClosing) return;
      isClosing = true;
      stopWaiting();
      // Hand out the received items even if the node hangs: they are leased already.
      if (timeoutMs !== undefined) timer = clock.after(timeoutMs, () => resolve(received));
      subscription.closeGently();
      void subscription.drained().then(() => {
        timer.cancel();
        resolve(received);
      });
    };
    const ended = (error: Error): void => {
      stopWaiting();
      reject(error);
    };
    const abort = (): void => {
      // The channel gives back late items.
      subscription.close();
      ended(signal?.reason as Error);
    };
    let timer = clock.after(waitMs, finish);
    onAbort(signal, abort);
    const subscription = subscribe({
      items: (items) => {
        received.push(...items);
        finish();
      },
      ended,
    });
  });
}
