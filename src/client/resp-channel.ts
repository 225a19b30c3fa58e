/**
 * The channel over TCP: RESP on one pipelined connection at a time. After a loss it tries the next
 * address, with back-off. Requests in flight get UNKNOWNOUTCOME. Unsent requests wait for the next
 * connection, or get NOCONNECTION if no address answers.
 */
import { afterSilence, type Timer } from "../base/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type {
  AnyDocumentRequest,
  DocumentRequestOf,
  DocumentResponseOf,
  DocumentVerb,
} from "../protocol/document-requests.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { Notice } from "../protocol/notice.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
  Verb,
} from "../protocol/requests.ts";
import {
  type CallOptions,
  type Channel,
  channelClosed,
  connectionLost,
  type SessionDemand,
  type SubscriptionSink,
  type TaskDemand,
  type Watching,
  type WatchSink,
} from "./channel.ts";
import { Failover, type FailoverOptions } from "./failover.ts";
import { groupExchange, RespCall, type RespExchange, type Unsent } from "./resp-call.ts";
import { documentAnswerIn } from "./resp-documents.ts";
import { secondsText, writeRequest } from "./resp-requests.ts";
import { responseIn, textIn } from "./resp-responses.ts";
import { firstItems, RespSubscription, type RespSubscriptionParts } from "./resp-subscription.ts";

export interface RespChannelOptions extends FailoverOptions {
  /** How long a request may take. Default: as long as its connection lasts. */
  readonly timeoutMs?: number;
}

export class RespChannel implements Channel {
  readonly #options: RespChannelOptions;
  readonly #failover: Failover;
  readonly #subscriptions = new Set<RespSubscription>();
  /** Of the present connection, by the node's ids. */
  readonly #byId = new Map<number, RespSubscription>();
  readonly #unsent: Unsent[] = [];
  #lossListeners: (() => void)[] = [];
  readonly #noticeListeners: ((notice: Notice) => void)[] = [];
  #level = 1;
  #closed = false;
  /** Why no node was reached in the last round, while there is no connection. */
  #unreachable: TrubaError | undefined;
  /** Times out all requests; runs while any is pending. */
  #timer: Timer | undefined;

  constructor(options: RespChannelOptions) {
    this.#options = options;
    this.#failover = new Failover(options, {
      connected: (link) => {
        const level = link.heartbeat?.level;
        this.#unreachable = undefined;
        this.#level = level ?? 1;
        // A node that reports no level has no notices either.
        if (level !== undefined) void link.ask(["SUBSCRIPTION.NOTICES"]);
        for (const unsent of this.#unsent.splice(0)) unsent.send(link);
      },
      lost: (_link, reason) => this.#lose(reason),
      unreachable: (error) => {
        this.#unreachable = error;
        this.#refuseUnsent(error);
      },
      beat: ({ heartbeat }) => (this.#level = heartbeat?.level ?? 1),
      push: ([kind, id, ...content]) => {
        if (typeof id === "number") this.#byId.get(id)?.pushed(textIn(kind), content);
        else if (id instanceof Map && textIn(kind) === "truba.notice")
          for (const listener of this.#noticeListeners) listener(responseIn(id) as Notice);
      },
    });
  }

  get level(): number {
    return this.#level;
  }

  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: CallOptions = {},
  ): Promise<ResponseOf<V>> {
    const asked = { verb, request } as AnyRequest;
    if (isBlocking(asked)) return this.#wait(asked, options) as Promise<ResponseOf<V>>;
    return this.#ask(options, {
      write: ({ out }) => writeRequest(out, asked, options.requestId),
      read: responseIn,
      abandoned: (response) => this.#giveBack(asked, response),
    });
  }

  document<V extends DocumentVerb>(
    verb: V,
    request: DocumentRequestOf<V>,
    options: CallOptions = {},
  ): Promise<DocumentResponseOf<V>> {
    return this.#ask(options, {
      write: ({ out }) => writeRequest(out, { verb, request } as AnyDocumentRequest, undefined),
      read: documentAnswerIn,
    });
  }

  where(key: string, options: CallOptions = {}): Promise<KeyPlace> {
    const words = ["TRUBA.WHERE", key];
    return this.#ask(options, { write: (link) => link.write(words), read: responseIn });
  }

  atomic(requests: readonly AnyRequest[], options: CallOptions = {}): Promise<readonly unknown[]> {
    if (requests.length === 0) return Promise.resolve([]);
    return this.#ask(options, groupExchange(requests, options.requestId));
  }

  tasks(demand: TaskDemand, sink: SubscriptionSink<DeliveredTask>): RespSubscription {
    const { queue, leaseMs, credit, ahead } = demand;
    const lease = leaseMs === undefined ? [] : ["LEASE", secondsText(leaseMs)];
    const tooLate = (tasks: readonly DeliveredTask[]): void => this.#giveBackTasks(queue, tasks);
    const words = ["QUEUE.SUBSCRIBE", queue, ...lease];
    return this.#subscribe({ words, credit, ahead, sink, tooLate });
  }

  sessions(demand: SessionDemand, sink: SubscriptionSink<DeliveredSession>): RespSubscription {
    const words = ["SESSION.SUBSCRIBE", demand.kinds.join(",")];
    const tooLate = (late: readonly DeliveredSession[]): void => this.#giveBackSessions(late);
    return this.#subscribe({ words, credit: demand.credit, sink, tooLate });
  }

  watch(document: string, sink: WatchSink): Watching {
    return this.#subscribe({ words: ["DOC.WATCH", document], sink });
  }

  onLoss(listener: () => void): void {
    this.#lossListeners.push(listener);
  }

  onNotice(listener: (notice: Notice) => void): void {
    this.#noticeListeners.push(listener);
  }

  serverNowMs(): number {
    return this.#failover.time.now();
  }

  askTime(): Promise<void> {
    return this.#failover.link?.askTime() ?? Promise.resolve();
  }

  onTimeJump(listener: () => void): void {
    this.#failover.time.onJump(listener);
  }

  /** Resolves when connected. Rejects with CLOSED, or the last error once all addresses failed. */
  ready(untilMs?: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#later({ endMs: this.#endMs(untilMs), send: () => resolve(), refuse: reject });
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    this.#refuseUnsent(channelClosed());
    // It tells an orderly end from a crash.
    void this.#failover.link?.ask(["QUIT"]);
    const over = this.#failover.close();
    this.#endSubscriptions(channelClosed());
    await over;
  }

  #ask<Answer>({ signal, untilMs }: CallOptions, exchange: RespExchange): Promise<Answer> {
    const call = new RespCall(exchange, this.#endMs(untilMs), signal);
    try {
      signal?.throwIfAborted();
      this.#later(call);
    } catch (error) {
      call.refuse(error as Error);
    }
    return call.response as Promise<Answer>;
  }

  /**
   * Replies come in order, so a request that blocked at the node would delay all later ones.
   * Instead it is tried without waiting, and then a subscription brings the first items.
   */
  async #wait({ verb, request }: Blocking, { signal, untilMs }: CallOptions): Promise<object> {
    const { clock, timeoutMs } = this.#options;
    const { waitMs = 0, ...now } = request;
    const wait = { clock, timeoutMs, signal, waitMs: Math.min(waitMs, limits.waitMaxMs) };
    const credit = request.count ?? 1;
    if (verb === "queue.pop") {
      const taken = await this.call(verb, now as typeof request, { signal, untilMs });
      if (taken.tasks.length > 0) return taken;
      return { tasks: await firstItems((sink) => this.tasks({ ...request, credit }, sink), wait) };
    }
    if (verb === "session.take") {
      const taken = await this.call(verb, now as typeof request, { signal, untilMs });
      if (taken.sessions.length > 0) return taken;
      const demand = { ...request, credit };
      return { sessions: await firstItems((sink) => this.sessions(demand, sink), wait) };
    }
    const page = await this.call(verb, now as typeof request, { signal, untilMs });
    if (page.events.length > 0 || page.missed > 0) return page;
    const words = ["QUEUE.WATCH", request.queue, "AFTER", String(page.last)];
    const [next] = await firstItems((sink) => this.#subscribe({ words, credit: 1, sink }), wait);
    return next ?? page;
  }

  #subscribe(parts: RespSubscriptionParts): RespSubscription {
    const subscription = new RespSubscription(parts, {
      opened: (id) => this.#byId.set(id, subscription),
      over: (id) => {
        this.#subscriptions.delete(subscription);
        if (id !== undefined && this.#byId.get(id) === subscription) this.#byId.delete(id);
      },
    });
    this.#subscriptions.add(subscription);
    this.#later(subscription);
    return subscription;
  }

  /** Sends at once, or when there is a connection. */
  #later(unsent: Unsent): void {
    const { link } = this.#failover;
    const { clientPendingMaxCount: maxCount, clientPendingMaxBytes: maxBytes } = limits;
    const count = link?.inFlight ?? this.#unsent.length;
    this.#startTimer();
    if (this.#closed) unsent.refuse(channelClosed());
    else if (count >= maxCount || (link?.unsentBytes ?? 0) >= maxBytes) {
      const text = `the client has ${count} requests without an answer; the limit is ${maxCount}, or ${maxBytes} bytes that have not left`;
      const retryAfterMs = limits.overloadedRetryAfterMs;
      unsent.refuse(new TrubaError("OVERLOADED", text, { retryAfterMs }));
    } else if (link === undefined) this.#unsent.push(unsent);
    else unsent.send(link);
  }

  /** The deadline of a new request: its own, or else the default timeout. */
  #endMs(untilMs: number | undefined): number {
    return untilMs ?? this.#options.clock.monotonicMs() + (this.#options.timeoutMs ?? Infinity);
  }

  #startTimer(): void {
    const { clock, timeoutMs } = this.#options;
    if (this.#timer !== undefined || this.#closed || timeoutMs === undefined) return;
    // After a stall of the process, received replies are read first.
    this.#timer = afterSilence(clock, Math.min(1_000, Math.max(5, timeoutMs / 10)), () => {
      this.#timer = undefined;
      const { link } = this.#failover;
      const nowMs = clock.monotonicMs();
      const text = `no answer within ${timeoutMs} ms`;
      link?.refuseOverdue(nowMs, () => new TrubaError("UNKNOWNOUTCOME", text));
      for (const one of this.#unsent.splice(0)) {
        if ((one.endMs ?? Infinity) > nowMs) this.#unsent.push(one);
        else one.refuse(this.#unreachable ?? new TrubaError("NOCONNECTION", text));
      }
      if (this.#unsent.length > 0 || (link?.inFlight ?? 0) > 0) this.#startTimer();
    });
  }

  #lose(reason: string): void {
    // Report the loss of held work before any unknown outcome.
    for (const listener of this.#lossListeners) listener();
    this.#endSubscriptions(connectionLost(reason));
  }

  #endSubscriptions(error: TrubaError): void {
    this.#byId.clear();
    for (const subscription of this.#subscriptions) subscription.refuse(error);
  }

  #refuseUnsent(error: TrubaError): void {
    for (const unsent of this.#unsent.splice(0)) unsent.refuse(error);
  }

  /** Returns the items of a take whose caller has gone. */
  #giveBack(asked: AnyRequest, response: object): void {
    if (asked.verb === "queue.pop")
      this.#giveBackTasks(asked.request.queue, (response as ResponseOf<"queue.pop">).tasks);
    if (asked.verb === "session.take")
      this.#giveBackSessions((response as ResponseOf<"session.take">).sessions);
  }

  #giveBackTasks(queue: string, tasks: readonly DeliveredTask[]): void {
    if (tasks.length === 0 || this.#closed) return;
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    // If it cannot be told, the lease ends by itself.
    this.call("queue.nack", { queue, leases, uncounted: true }).catch(() => {});
  }

  #giveBackSessions(sessions: readonly DeliveredSession[]): void {
    if (this.#closed) return;
    for (const { session, epoch } of sessions) {
      const told =
        this.#level < 2
          ? this.call("session.store", { session, epoch, afterMs: 0 })
          : this.call("session.turn", { session, epoch, next: "release" });
      // If it cannot be told, its silence tells it.
      told.catch(() => {});
    }
  }
}

type Blocking = Extract<AnyRequest, { verb: "queue.pop" | "session.take" | "queue.events" }>;

function isBlocking(asked: AnyRequest): asked is Blocking {
  const { verb, request } = asked;
  const mayBlock = verb === "queue.pop" || verb === "session.take" || verb === "queue.events";
  return mayBlock && (request.waitMs ?? 0) > 0;
}
