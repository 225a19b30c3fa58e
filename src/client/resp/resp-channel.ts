/**
 * The channel over TCP: RESP on one pipelined connection at a time. After a loss it tries the next
 * address, with back-off. Requests in flight get UNKNOWNOUTCOME. Unsent requests wait for the next
 * connection, or get NOCONNECTION if no address answers. In a spread cluster, `Router` adds
 * connections to the leaders of partitions.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { minLevel } from "../../base/feature-level.ts";
import { isBytes } from "../../base/realm.ts";
import { afterSilence, delayInTicks, type Timer } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { Heartbeat, KeyPlace } from "../../protocol/heartbeat.ts";
import type { Notice } from "../../protocol/notice.ts";
import {
  type AnyRequest,
  type DeliveredSession,
  type DeliveredTask,
  isDocumentVerb,
  type RequestOf,
  type ResponseOf,
  type Verb,
  type WaitingVerb,
} from "../../protocol/verbs/requests.ts";
import { type RespReply, RespError } from "../../protocol/resp/resp-reply.ts";
import { addressText } from "../../base/network/addresses.ts";
import {
  type CallOptions,
  type Channel,
  channelClosed,
  connectionLost,
  type Loss,
  type OutputDemand,
  type QueueLeases,
  type SendReclaim,
  type KeysPage,
  type SessionDemand,
  type SubscriptionSink,
  type TaskDemand,
  type Watching,
  type WatchSink,
} from "../../protocol/channel.ts";
import { Failover, type FailoverOptions } from "./failover.ts";
import { giveBack, giveBackSessions, giveBackTasks } from "../give-back.ts";
import { levelAfter } from "../node-version.ts";
import { isOrdered } from "../write-targets.ts";
import { LeaderLinks } from "./leader-links.ts";
import { anySession, placeOfAtomic, placeOfRequest, type RequestPlace } from "./request-place.ts";
import { atomicExchange, RespCall, type RespExchange, type Unsent } from "./resp-call.ts";
import { noResponse, type RespLink } from "./resp-link.ts";
import { secondsText, writeRequest } from "./resp-requests.ts";
import { documentResponseIn, responseIn, scanReply, textIn, errorIn } from "./resp-responses.ts";
import {
  firstItems,
  type RespSubscription,
  type RespSubscriptionParts,
  RespSubscriptions,
} from "./resp-subscription.ts";
import { Router } from "./router.ts";
import { type Insertion, noInbox } from "../../protocol/insertion.ts";

export interface RespChannelOptions extends FailoverOptions {
  /** How long a request may take. Default: as long as its connection lasts. */
  readonly timeoutMs?: number;
  /** A client in the node's process dies with it, so its work must not be reserved. */
  readonly isInNodeProcess?: () => boolean;
  /** Implements {@link Channel.insert} for the cluster that the heartbeat describes. */
  readonly insert?: (at: Heartbeat, insertion: Insertion) => Promise<void>;
}

/** A request whose wait a subscription can replace. The others wait at the node. */
type WaitingRequest = Extract<
  AnyRequest,
  { verb: Exclude<WaitingVerb, "queue.task" | "doc.evict" | "workflow.ask"> }
>;

export class RespChannel implements Channel {
  moves = 0;
  readonly #options: RespChannelOptions;
  readonly #failover: Failover;
  readonly #leaders: LeaderLinks;
  readonly #router: Router;
  readonly #subscriptions = new RespSubscriptions();
  readonly #unsent: Unsent[] = [];
  readonly #lossListeners = new Map<(loss: Loss) => void, QueueLeases | undefined>();
  readonly #noticeListeners: ((notice: Notice) => void)[] = [];
  /** The latest heartbeat, which is kept while no node is reachable. */
  #heartbeat: Heartbeat | undefined;
  #level = minLevel;
  /** The address of the latest connection. */
  #address: string | undefined;
  #closed = false;
  /** The connections of {@link stream}. */
  readonly #streamLinks = new Set<RespLink>();
  /** The number of reclaims that wait for a connection or a response. */
  #reclaimsCount = 0;
  /** Why no node was reached in the last round, while there is no connection. */
  #unreachable: TrubaError | undefined;
  /** Times out all requests; runs while any is pending. */
  #timer: Timer | undefined;

  constructor(options: RespChannelOptions) {
    this.#options = options;
    const ofEveryLink = {
      push: (link: RespLink, items: readonly RespReply[]) => this.#pushed(link, items),
      answered: () => this.#router.advanceSoon(),
    };
    this.#failover = new Failover(options, {
      ...ofEveryLink,
      connected: (link) => {
        const address = addressText(link.address);
        if (address !== (this.#address ?? address)) this.moves++;
        this.#address = address;
        this.#unreachable = undefined;
        if (link.heartbeat?.clusterId !== this.#heartbeat?.clusterId) this.#forgetWork();
        this.#hear(link);
        link.announceWorker(options.isInNodeProcess?.() !== true);
        this.#leaders.follow(link);
        for (const unsent of this.#unsent.splice(0)) unsent.send(link);
      },
      lost: (link, reason) => this.#lose(link, reason, true),
      unreachable: (error) => {
        this.#unreachable = error;
        this.#refuseUnsent(
          () => error,
          ({ keepsWaiting }) => keepsWaiting !== true,
        );
      },
      isReclaiming: () => this.#reclaimsCount > 0,
      beat: (link) => {
        this.#hear(link);
        this.#leaders.follow(link);
      },
    });
    this.#leaders = new LeaderLinks(this.#failover, options, {
      ...ofEveryLink,
      changed: () => this.#router.changed(),
      partitionsOn: (link) => this.#router.partitionsOn(link),
      connected: (link) => link.announceWorker(),
      lost: (link, reason) => this.#lose(link, reason, false),
    });
    this.#router = new Router({
      clock: options.clock,
      leaders: this.#leaders,
      first: () => this.#failover.link,
      leasedQueues: () => this.#leasedQueues(),
    });
  }

  get level(): number {
    return this.#level;
  }

  get isOnDatabase(): boolean {
    return this.#heartbeat?.schema !== undefined;
  }

  get isPipelined(): boolean {
    return this.#options.isInNodeProcess?.() !== true;
  }

  get isNodeReady(): boolean {
    return this.#failover.link?.heartbeat?.ready === true;
  }

  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: CallOptions = {},
  ): Promise<ResponseOf<V>> {
    const asked = { verb, request } as AnyRequest;
    if (isBlocking(asked)) return this.#wait(asked, options) as Promise<ResponseOf<V>>;
    const exchange: RespExchange = {
      // A worker's settlement must stay with its next credit, so that they share a sync.
      maybePass: (link, sink) => isOrdered(verb) && link.maybePass(asked, options.requestId, sink),
      write: ({ out }) => writeRequest(out, asked, options.requestId),
      read: isDocumentVerb(verb) ? documentResponseIn : responseIn,
      abandoned: (response) => giveBack(this, asked, response),
    };
    return this.#ask(options, exchange, this.#router.isActive ? placeOfRequest(asked) : undefined);
  }

  where(key: string, options: CallOptions = {}): Promise<KeyPlace> {
    const words = ["TRUBA.WHERE", key];
    return this.#ask(options, { write: (link) => link.write(words), read: responseIn });
  }

  async recordKeys(cursor: number, options: CallOptions = {}): Promise<KeysPage> {
    const words = ["SCAN", String(cursor), "COUNT", String(limits.listMaxCount)];
    const page = scanReply(await this.command(words, options));
    return { ...page, keys: page.keys.map(String) };
  }

  /** Sends a command that is not a verb. Rejects as {@link call} does. */
  async command(
    words: readonly (string | Uint8Array)[],
    options: CallOptions = {},
  ): Promise<RespReply> {
    const exchange: RespExchange = { write: (link) => link.write(words), read: (reply) => [reply] };
    const [reply] = await this.#ask<[RespReply]>(options, exchange);
    if (reply instanceof RespError) throw errorIn(reply);
    return reply;
  }

  /**
   * Yields the chunks of a command that takes BEGIN and NEXT, over a connection of its own. It is
   * not retried. Throws as {@link call} rejects.
   */
  async *stream(
    command: string,
    words: readonly (string | Uint8Array)[],
    signal?: AbortSignal,
  ): AsyncGenerator<Buffer, void, void> {
    for await (const reply of this.#askBeside([command, "BEGIN", ...words], signal)) {
      if (!isBytes(reply)) return;
      yield reply;
    }
  }

  /** Like {@link stream}, for one command that waits at the node and would delay later replies. */
  async waitBeside(words: readonly [string, ...string[]], signal: AbortSignal): Promise<void> {
    const replies = this.#askBeside(words, signal);
    await replies.next();
    await replies.return();
  }

  /** Yields the reply to `words`, and then those to the command's NEXT. */
  async *#askBeside(
    [command, ...words]: readonly [string, ...(string | Uint8Array)[]],
    signal: AbortSignal | undefined,
  ): AsyncGenerator<RespReply, void, void> {
    const first = await new Promise<RespLink>((send, refuse) =>
      this.#later({ endMs: this.#endMs(undefined), send, refuse }),
    );
    const link = await this.#failover.openBeside(first, {});
    const abort = (): void => link.destroy();
    this.#streamLinks.add(link);
    onAbort(signal, abort);
    try {
      if (this.#closed) throw channelClosed();
      for (let asked = words; ; asked = ["NEXT"]) {
        signal?.throwIfAborted();
        const reply = await link.ask([command, ...asked]);
        if (reply instanceof RespError) throw errorIn(reply);
        if (reply === undefined)
          throw new TrubaError("UNKNOWNOUTCOME", "the connection ended before the response");
        yield reply;
      }
    } finally {
      offAbort(signal, abort);
      this.#streamLinks.delete(link);
      link.destroy();
    }
  }

  atomic(requests: readonly AnyRequest[], options: CallOptions = {}): Promise<readonly unknown[]> {
    if (requests.length === 0) return Promise.resolve([]);
    const place = this.#router.isActive ? placeOfAtomic(requests) : undefined;
    return this.#ask(options, atomicExchange(requests, options.requestId), place);
  }

  insert(insertion: Insertion): Promise<void> {
    if (this.#closed) throw channelClosed();
    if (this.#heartbeat === undefined || this.#options.insert === undefined) throw noInbox();
    return this.#options.insert(this.#heartbeat, insertion);
  }

  tasks(demand: TaskDemand, sink: SubscriptionSink<DeliveredTask>): RespSubscription {
    const { queue, leaseMs, credit, ahead, name, detached } = demand;
    const words = ["QUEUE.SUBSCRIBE", queue];
    if (leaseMs !== undefined) words.push("LEASE", secondsText(leaseMs));
    words.push("COMPACT");
    if (name) words.push("NAME", name);
    if (demand.isolates === true) words.push("ISOLATES");
    if (demand.cautious === true) words.push("CAUTIOUS");
    if (detached === true) words.push("DETACHED");
    if (demand.confirms === true) words.push("CONFIRMS");
    const tooLate = (tasks: readonly DeliveredTask[]) => giveBackTasks(this, queue, tasks);
    return this.#subscribe({ words, detached, queue, credit, ahead, sink, tooLate });
  }

  sessions(demand: SessionDemand, sink: SubscriptionSink<DeliveredSession>): RespSubscription {
    const words = ["SESSION.SUBSCRIBE", demand.kinds.join(",")];
    if (demand.isolates === true) words.push("ISOLATES");
    if (demand.confirms === true) words.push("CONFIRMS");
    const tooLate = (late: readonly DeliveredSession[]) => giveBackSessions(this, late);
    return this.#subscribe({ words, credit: demand.credit, sink, tooLate }, anySession);
  }

  output(
    demand: OutputDemand,
    sink: SubscriptionSink<ResponseOf<"workflow.events">>,
  ): RespSubscription {
    const { workflow, id, after = 0, count = limits.listMaxCount, credit } = demand;
    const words = ["WORKFLOW.FOLLOW", workflow, id, "AFTER", String(after), "COUNT", String(count)];
    return this.#subscribe({ words, credit, sink });
  }

  watch(document: string, sink: WatchSink): Watching {
    return this.#subscribe({ words: ["DOC.WATCH", document], sink });
  }

  onLoss(listener: (loss: Loss) => void, leases?: QueueLeases): void {
    this.#lossListeners.set(listener, leases);
  }

  offLoss(listener: (loss: Loss) => void): void {
    this.#lossListeners.delete(listener);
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
      // A worker started before the placement table arrives would stay on the first connection.
      const send = (): void => resolve(this.#leaders.fetched);
      this.#later({ endMs: this.#endMs(untilMs), send, refuse: reject });
    });
  }

  reconnectNow(): void {
    this.#failover.reconnectNow();
  }

  async close(): Promise<void> {
    const mustWait = (): boolean => this.#subscriptions.awaitsLateTasks;
    if (mustWait()) await delayInTicks(this.#options.clock, limits.lateTasksWaitMs, mustWait);
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    this.#refuseUnsent(channelClosed, () => true);
    for (const link of this.#streamLinks) link.destroy();
    // QUIT lets the node distinguish an orderly close from a crash.
    void this.#failover.link?.ask(["QUIT"]);
    const over = Promise.all([this.#failover.close(), this.#leaders.close()]);
    this.#subscriptions.end(channelClosed());
    await over;
  }

  #ask<Answer>(
    { signal, untilMs }: CallOptions,
    exchange: RespExchange,
    place?: RequestPlace,
  ): Promise<Answer> {
    const call = new RespCall(exchange, this.#endMs(untilMs), signal);
    try {
      signal?.throwIfAborted();
      this.#later(call, place);
    } catch (error) {
      call.refuse(error as Error);
    }
    return call.response as Promise<Answer>;
  }

  /**
   * Replies arrive in order, so a request that blocked at the node would delay all later ones.
   * Instead it is tried without waiting, and then a subscription delivers the first items.
   */
  async #wait(
    { verb, request }: WaitingRequest,
    { signal, untilMs }: CallOptions,
  ): Promise<object> {
    const { clock, timeoutMs } = this.#options;
    const { waitMs = 0, ...now } = request;
    const wait = { clock, timeoutMs, signal, waitMs: Math.min(waitMs, limits.waitMaxMs) };
    if (verb === "workflow.result" || verb === "workflow.answer") {
      const words =
        verb === "workflow.result"
          ? ["WORKFLOW.WATCH", request.workflow, request.id]
          : ["WORKFLOW.WATCHANSWER", request.workflow, request.id, request.question];
      const watch = { words, credit: 1 };
      const [ended] = await firstItems((sink) => this.#subscribe({ ...watch, sink }), wait);
      return ended ?? this.call(verb, now as typeof request, { signal, untilMs });
    }
    if (verb === "workflow.events") {
      const [page] = await firstItems((sink) => this.output({ ...request, credit: 1 }, sink), wait);
      return page ?? this.call(verb, now as typeof request, { signal, untilMs });
    }
    if (verb === "queue.deaths") {
      const watch = {
        words: ["QUEUE.WATCHDEATHS", request.queue],
        queue: request.queue,
        credit: 1,
      };
      await firstItems((sink) => this.#subscribe({ ...watch, sink }), wait);
      return this.call(verb, now as typeof request, { signal, untilMs });
    }
    const credit = request.count ?? 1;
    if (verb === "queue.pop") {
      const taken = await this.call(verb, now as typeof request, { signal, untilMs });
      if (taken.tasks.length > 0) return taken;
      const demand = { ...request, credit };
      return { tasks: await firstItems((sink) => this.tasks(demand, sink), wait) };
    }
    if (verb === "session.take") {
      const taken = await this.call(verb, now as typeof request, { signal, untilMs });
      if (taken.sessions.length > 0) return taken;
      const demand = { ...request, credit };
      return { sessions: await firstItems((sink) => this.sessions(demand, sink), wait) };
    }
    const page = await this.call(verb, now as typeof request, { signal, untilMs });
    if (page.events.length > 0 || page.missed > 0) return page;
    const { queue } = request;
    const watch = { words: ["QUEUE.WATCH", queue, "AFTER", String(page.last)], queue, credit: 1 };
    const [next] = await firstItems((sink) => this.#subscribe({ ...watch, sink }), wait);
    return next ?? page;
  }

  #subscribe(parts: RespSubscriptionParts, place?: RequestPlace): RespSubscription {
    const subscription = this.#subscriptions.add(parts);
    const { queue } = parts;
    this.#later(
      subscription,
      queue === undefined ? place : { slot: slotOfName(queue), way: "holder" },
    );
    return subscription;
  }

  /** Sends now, or once connected. A request without a `place` uses the first connection. */
  #later(unsent: Unsent, place?: RequestPlace): void {
    const { link } = this.#failover;
    const { clientPendingMaxCount: maxCount, clientPendingMaxBytes: maxBytes } = limits;
    const count = this.#pendingCount();
    let bytes = link?.unsentBytes ?? 0;
    if (this.#router.isActive) for (const other of this.#leaders.links) bytes += other.unsentBytes;
    this.#startTimer();
    if (this.#closed) unsent.refuse(channelClosed());
    else if (count >= maxCount || bytes >= maxBytes) {
      const text = `the client has ${count} pending requests; the limit is ${maxCount} requests or ${maxBytes} unsent bytes`;
      const retryAfterMs = limits.overloadedRetryAfterMs;
      unsent.refuse(new TrubaError("OVERLOADED", text, { retryAfterMs }));
    } else if (place !== undefined && this.#router.isActive) this.#router.send(unsent, place);
    else if (link === undefined) this.#unsent.push(unsent);
    else unsent.send(link);
  }

  #pendingCount(): number {
    let count = this.#failover.link?.inFlight ?? this.#unsent.length;
    if (!this.#router.isActive) return count;
    for (const other of this.#leaders.links) count += other.inFlight;
    return count + this.#router.waitingCount;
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
      const nowMs = clock.monotonicMs();
      let known: string | undefined;
      const text = (): string => (known ??= noResponse(this.#options.network, timeoutMs));
      const notSent = (): TrubaError => this.#unreachable ?? new TrubaError("NOCONNECTION", text());
      for (const link of [this.#failover.link, ...this.#leaders.links])
        link?.refuseOverdue(nowMs, () => new TrubaError("UNKNOWNOUTCOME", text()));
      this.#refuseUnsent(notSent, ({ endMs = Infinity }) => endMs <= nowMs);
      if (this.#pendingCount() > 0) this.#startTimer();
    });
  }

  #pushed(link: RespLink, [kind, id, ...content]: readonly RespReply[]): void {
    if (typeof id === "number") this.#subscriptions.find(link, id)?.pushed(textIn(kind), content);
    else if (id instanceof Map && textIn(kind) === "truba.notice") {
      const notice = responseIn(id) as Notice;
      // Any request shows the node that this process responds again.
      if (notice.type === "late") void link.askTime();
      for (const listener of this.#noticeListeners) listener(notice);
    }
  }

  /** The first connection, if there is one. */
  protected get link(): RespLink | undefined {
    return this.#failover.link;
  }

  *#leasedQueues(): Iterable<string> {
    for (const leases of this.#lossListeners.values())
      if (leases?.isIdle === false) yield leases.queue;
    yield* this.#subscriptions.queues();
  }

  #lose(link: RespLink, reason: string, isFirst: boolean): void {
    const router = this.#router;
    router.changed();
    const loss = { reclaim: this.#reclaim };
    // Report the loss of held work before any unknown outcome.
    for (const [listener, leases] of this.#lossListeners)
      if (leases && router.isActive ? router.holderOf(leases.queue) === link : isFirst)
        listener(loss);
    this.#subscriptions.end(connectionLost(reason), link);
  }

  /** A reclaim keeps its place, so it reaches the next node before any request for more work. */
  readonly #reclaim: SendReclaim = async (verb, request, options) => {
    const asked = { verb, request } as AnyRequest;
    const exchange: RespExchange = {
      keepsWaiting: true,
      write: ({ out }) => writeRequest(out, asked, undefined),
      read: responseIn,
    };
    this.#reclaimsCount++;
    try {
      return await this.#ask(options, exchange, placeOfRequest(asked));
    } finally {
      this.#reclaimsCount--;
    }
  };

  #hear({ heartbeat }: RespLink): void {
    this.#heartbeat = heartbeat;
    this.#level = levelAfter(this.#level, heartbeat ?? {});
  }

  /** A single node has returned with other data, in which the same leases may be another's. */
  #forgetWork(): void {
    for (const listener of this.#lossListeners.keys()) listener({ hasOtherData: true });
    this.#refuseUnsent(
      () => new TrubaError("LEASELOST", "the node now belongs to another cluster"),
      ({ keepsWaiting }) => keepsWaiting === true,
    );
  }

  #refuseUnsent(error: () => TrubaError, isRefused: (unsent: Unsent) => boolean): void {
    for (const unsent of this.#unsent.splice(0)) {
      if (isRefused(unsent)) unsent.refuse(error());
      else this.#unsent.push(unsent);
    }
    this.#router.refuse(error, isRefused);
  }
}

function isBlocking(asked: AnyRequest): asked is WaitingRequest {
  const { verb, request } = asked;
  return (
    "waitMs" in request &&
    request.waitMs > 0 &&
    verb !== "queue.task" &&
    verb !== "doc.evict" &&
    verb !== "workflow.ask"
  );
}
