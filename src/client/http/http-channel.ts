/**
 * The HTTP channel, for browsers: a request is a POST, and a subscription is a stream of
 * server-sent events. Work taken by a POST belongs to no connection, so it is released when its
 * lease or silence timeout expires. Work delivered by a stream is released when the stream ends.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { minLevel } from "../../base/feature-level.ts";
import type { Fetch } from "../../base/network/browser-fetch.ts";
import { isError } from "../../base/realm.ts";
import { afterSilence, type Clock, delayInTicks } from "../../base/time/clock.ts";
import { errorText, systemErrorCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { KeyPlace } from "../../protocol/heartbeat.ts";
import type { Notice } from "../../protocol/notice.ts";
import {
  type AnyRequest,
  type DeliveredSession,
  type DeliveredTask,
  type DocumentRequest,
  isDocumentVerb,
  type RequestOf,
  type ResponseOf,
  type Verb,
} from "../../protocol/verbs/requests.ts";
import {
  type CallOptions,
  type Channel,
  channelClosed,
  type KeysPage,
  type SessionDemand,
  type SubscriptionSink,
  type TaskDemand,
  type Watching,
  type WatchSink,
} from "../../protocol/channel.ts";
import { levelAfter } from "../node-version.ts";
import { answerOf, documentExchange, documentPath, wholeExchange } from "./http-documents.ts";
import { HttpFailover, type NodeStatus } from "./http-failover.ts";
import { giveBackSessions, giveBackTasks } from "../give-back.ts";
import { HttpStream } from "./http-stream.ts";
import {
  badAnswer,
  fromWire,
  type HttpExchange,
  post,
  queryText,
  errorInResponse,
} from "./http-wire.ts";
import { nodeLocalErrors } from "../known-nodes.ts";
import { type ClockReading, LogTime } from "../../base/time/log-time.ts";
import { SharedStreams } from "./shared-streams.ts";

export interface HttpChannelOptions {
  readonly fetch: Fetch;
  readonly clock: Clock;
  /** How long a request may take. Default 10 s. */
  readonly timeoutMs?: number;
  /** `https://node.example`, without a trailing slash. */
  readonly url: string;
  /** Other nodes to try if `url` fails. */
  readonly others?: readonly string[];
  /** Whether to learn further nodes from the cluster. Default true. */
  readonly discover?: boolean | undefined;
  /** The access token, if the node requires one. */
  readonly token?: string | undefined;
  readonly processLabel?: string | undefined;
}

/** The errors that a ready node may return for one partition. */
const partitionErrors = new Set([...nodeLocalErrors, "UNKNOWNOUTCOME"]);

/** The error codes that may start a search for another node. */
const failures = new Set([...partitionErrors, "NOCONNECTION", "SHUTTINGDOWN", "STOPPED"]);

export class HttpChannel implements Channel {
  readonly isUnreliable = true;
  moves = 0;
  level = minLevel;
  isNodeReady = false;
  isOnDatabase = false;
  readonly #noticeListeners: ((notice: Notice) => void)[] = [];
  readonly #options: HttpChannelOptions;
  readonly #streams = new Set<HttpStream>();
  readonly #failover: HttpFailover;
  /** The streams of the current node. */
  #shared: SharedStreams;
  /** Aborted when the client leaves the current node, whose status is then of no use. */
  #stay = new AbortController();
  readonly #inFlight = new Set<AbortController>();
  /** While it is closing, streams may still send requests, but no new stream begins. */
  #state: "open" | "closing" | "closed" = "open";
  readonly #time: LogTime;
  /** When the node was last asked for its time. */
  #asked: ClockReading;
  /** Requests wait for this check of the node's cluster id. */
  #checking: Promise<void> | undefined;
  /** Set while the node is asked whether it is ready. */
  #isAskingNode = false;
  /** The requests that a close waits for: writes, and the return of a detached worker's late tasks. */
  #awaitedCount = 0;

  constructor(options: HttpChannelOptions) {
    this.#options = options;
    this.#shared = this.#sharedStreams(options.url);
    this.#failover = new HttpFailover({
      urls: [options.url, ...(options.others ?? [])],
      discover: options.discover,
      clock: options.clock,
      status: (url, signal) =>
        this.#status(url, {
          signal,
          untilMs: options.clock.monotonicMs() + limits.clientConnectMaxMs,
        }),
      moved: (from) => {
        this.moves++;
        this.#shared = this.#sharedStreams(this.#failover.url);
        const left = new TrubaError("NOCONNECTION", "the client switched to another node");
        for (const stream of Array.from(this.#streams)) stream.leave(from, left);
        this.#stay.abort(left);
        this.#stay = new AbortController();
      },
    });
    this.#time = new LogTime(options.clock);
    this.#asked = this.#time.moment();
  }

  get isMoving(): boolean {
    return this.#failover.moving !== undefined;
  }

  async call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: CallOptions = {},
  ): Promise<ResponseOf<V>> {
    if (isDocumentVerb(verb))
      return (await this.#sendRest({ verb, request } as DocumentRequest, options)) as ResponseOf<V>;
    const waitMs = "waitMs" in request ? request.waitMs : 0;
    const changes = options.requestId !== undefined;
    const answer = await this.#send({ ...options, ...post(verb, request), waitMs, changes });
    return fromWire(answer) as ResponseOf<V>;
  }

  async atomic(requests: readonly AnyRequest[], options?: CallOptions): Promise<unknown[]> {
    if (requests.length === 0) return [];
    const answer = await this.#send({ ...options, ...post("batch", { requests }), changes: true });
    const { responses } = answer as { readonly responses?: unknown };
    if (!Array.isArray(responses)) throw badAnswer("a batch without responses");
    return responses.map(fromWire);
  }

  tasks(demand: TaskDemand, sink: SubscriptionSink<DeliveredTask>): HttpStream {
    const { queue, leaseMs, credit, ahead, name } = demand;
    const cautious = demand.cautious ? "true" : undefined;
    const query = queryText({
      credit,
      leaseMs,
      ahead,
      cautious,
      detached: demand.detached ? "true" : undefined,
      name,
      isolates: demand.isolates ? "true" : undefined,
      confirms: demand.confirms ? "true" : undefined,
      reclaims: "true",
    });
    const path = `/v1/queues/${encodeURIComponent(queue)}/tasks${query}`;
    return this.#stream(path, sink, (late) => {
      const returned = giveBackTasks(this, queue, late);
      if (demand.detached !== true) return returned;
      this.#awaitedCount++;
      return returned.then(() => {
        this.#awaitedCount--;
      });
    });
  }

  sessions(demand: SessionDemand, sink: SubscriptionSink<DeliveredSession>): HttpStream {
    const { kinds, credit } = demand;
    const query = queryText({
      kinds: kinds.join(","),
      credit,
      isolates: demand.isolates ? "true" : undefined,
      confirms: demand.confirms ? "true" : undefined,
      reclaims: "true",
    });
    return this.#stream(`/v1/sessions/due${query}`, sink, (late) => giveBackSessions(this, late));
  }

  where(key: string, options?: CallOptions): Promise<KeyPlace> {
    const path = `/v1/where${queryText({ key })}`;
    return this.#send({ ...options, method: "GET", path }) as Promise<KeyPlace>;
  }

  recordKeys(cursor: number, options: CallOptions = {}): Promise<KeysPage> {
    const path = `/v1/records${queryText({ cursor, count: limits.listMaxCount })}`;
    return this.#send({ ...options, method: "GET", path }) as Promise<KeysPage>;
  }

  watch(document: string, sink: WatchSink): Watching {
    const stream = this.#stream(`${documentPath(document)}/events`, sink);
    // A watch holds no work, so its stream can be released immediately.
    return { close: () => stream.release() };
  }

  onNotice(listener: (notice: Notice) => void): void {
    this.#noticeListeners.push(listener);
  }

  /** HTTP has no heartbeats, so reading the time periodically refreshes it. */
  serverNowMs(): number {
    if (this.#time.sinceMs(this.#asked) >= limits.clientSilenceMs) void this.askTime();
    return this.#time.now();
  }

  askTime(): Promise<void> {
    return this.ready().catch(() => {
      // The estimate keeps advancing with the local clocks.
    });
  }

  onTimeJump(listener: () => void): void {
    this.#time.onJump(listener);
  }

  /** Like {@link ready}, for a new client: if the node is slow, it asks the others too. */
  reach(untilMs?: number): Promise<void> {
    const { url } = this.#failover;
    const timer = afterSilence(this.#options.clock, limits.clientHeadStartMs, () =>
      this.#failover.failed(url),
    );
    return this.ready(untilMs).finally(() => timer.cancel());
  }

  /** Resolves when the node has reported its time. Rejects with TrubaError. */
  async ready(untilMs?: number): Promise<void> {
    const asked = this.#time.moment();
    this.#asked = asked;
    const { url } = this.#failover;
    const status = await this.#status(url, { untilMs, signal: this.#stay.signal });
    await this.#failover.check(url, status);
    this.#time.stamped(status.timeMs, asked);
    this.level = levelAfter(this.level, status);
    this.isNodeReady = status.ready;
    this.isOnDatabase = status.database !== undefined;
    if (!status.ready) this.#failover.failed(url);
  }

  async close(): Promise<void> {
    if (this.#state === "closed") return;
    this.#state = "closing";
    await Promise.all([...this.#streams].map((stream) => stream.finish(limits.clientCloseWaitMs)));
    await delayInTicks(this.#options.clock, limits.clientCloseWaitMs, () => this.#awaitedCount > 0);
    this.#state = "closed";
    for (const controller of this.#inFlight) controller.abort(channelClosed());
  }

  async #status(url: string, options: CallOptions): Promise<NodeStatus> {
    const sent = { ...options, method: "GET", url, path: "/v1/status" } as const;
    const status = (await this.#send(sent)) as NodeStatus | undefined;
    if (typeof status?.timeMs !== "number") throw badAnswer("a status without its time");
    return status;
  }

  /**
   * The failover or cluster id check that a request must await, if any. Rejects with TrubaError.
   */
  #nodeChosen(): Promise<void> | undefined {
    const check = (): Promise<void> | undefined => {
      if (!this.#failover.isInDoubt) return undefined;
      return (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
    };
    return this.#failover.moving?.then(check) ?? check();
  }

  /** A node that is not ready may be about to close, so the search for another has a head start. */
  async #check(): Promise<void> {
    await this.ready();
    await delayInTicks(this.#options.clock, limits.clientHeadStartMs, () => this.isMoving);
  }

  #sharedStreams(url: string): SharedStreams {
    const { clock } = this.#options;
    return new SharedStreams({ clock, fetch: (sent) => this.#fetch(url, sent) });
  }

  #stream<Item>(
    path: string,
    sink: SubscriptionSink<Item>,
    tooLate?: (items: readonly Item[]) => Promise<void>,
  ): HttpStream {
    if (this.#state !== "open") throw channelClosed();
    const stream = new HttpStream({
      clock: this.#options.clock,
      open: async (signal) => {
        const chosen = this.#nodeChosen();
        if (chosen !== undefined) await chosen.then(() => signal.throwIfAborted());
        return this.#shared.open(path, signal);
      },
      send: (sent) => this.#send(sent),
      notice: (notice) => {
        for (const listener of this.#noticeListeners) listener(notice);
      },
      tooLate: tooLate && ((items) => tooLate(items as readonly Item[])),
      sink: {
        items: (items: readonly Item[]) => sink.items(items),
        ended: (error) => {
          // The node's status shows whether more than this stream is lost.
          if (error instanceof TrubaError && failures.has(error.code)) void this.askTime();
          sink.ended(error);
        },
      },
      over: () => void this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    stream.begin();
    return stream;
  }

  #sendRest(request: DocumentRequest, options: CallOptions): Promise<unknown> {
    return this.#send({ ...options, ...documentExchange(request) }, (response) => {
      const whole = wholeExchange(request, response);
      return whole === undefined
        ? answerOf(request, response)
        : this.#send({ ...options, ...whole });
    });
  }

  async #send(sent: HttpExchange, read = jsonOf): Promise<unknown> {
    if (this.#state === "closed") throw channelClosed();
    sent.signal?.throwIfAborted();
    const controller = new AbortController();
    const abort = (): void => controller.abort(sent.signal?.reason);
    onAbort(sent.signal, abort);
    const maxMs = this.#maxMs(sent);
    const timer = afterSilence(this.#options.clock, maxMs, () =>
      controller.abort(new Error(`no response within ${Math.round(maxMs)} ms`)),
    );
    this.#inFlight.add(controller);
    const isAwaited = sent.changes === true && !sent.waitMs;
    if (isAwaited) this.#awaitedCount++;
    /** Set when the request is sent. */
    let url: string | undefined;
    try {
      const chosen = sent.url === undefined ? this.#nodeChosen() : undefined;
      if (chosen !== undefined)
        await Promise.race([chosen, new Promise<void>((end) => onAbort(controller.signal, end))]);
      controller.signal.throwIfAborted();
      url = sent.url ?? this.#failover.url;
      const response = await this.#fetch(url, { ...sent, signal: controller.signal });
      if (sent.url === undefined) this.#failover.answered(url);
      if (!response.ok) throw await errorInResponse(response, sent.changes);
      return await read(response);
    } catch (error) {
      sent.signal?.throwIfAborted();
      const isCut = controller.signal.aborted && !(error instanceof TrubaError);
      const cause: unknown = isCut ? controller.signal.reason : error;
      const failure = failureOf(
        cause,
        url ?? this.#failover.url,
        url !== undefined && sent.changes,
      );
      if (url !== undefined && failures.has(failure.code)) {
        // A partition without a majority fails at every node, so the node's status decides.
        const isAnswer = error instanceof TrubaError && sent.url === undefined;
        if (isAnswer && partitionErrors.has(failure.code)) this.#checkNode();
        else this.#failover.failed(url);
      }
      throw failure.code === "NOCONNECTION" ? (this.#failover.foreign ?? failure) : failure;
    } finally {
      timer.cancel();
      offAbort(sent.signal, abort);
      this.#inFlight.delete(controller);
      if (isAwaited) this.#awaitedCount--;
    }
  }

  #checkNode(): void {
    if (this.#isAskingNode) return;
    this.#isAskingNode = true;
    void this.askTime().then(() => (this.#isAskingNode = false));
  }

  /** The timeout of one attempt. It is capped, so that there is time to retry a silent node. */
  #maxMs({ waitMs = 0, untilMs }: HttpExchange): number {
    const { clock, timeoutMs = Infinity } = this.#options;
    const leftMs = untilMs === undefined ? timeoutMs + waitMs : untilMs - clock.monotonicMs();
    return Math.max(0, Math.min(leftMs, limits.clientSilenceMs * 2 + waitMs));
  }

  #fetch(url: string, sent: HttpExchange): Promise<Response> {
    const { method, path, body, requestId, signal } = sent;
    const { token, processLabel } = this.#options;
    const headers = present({
      authorization: token === undefined ? undefined : `Bearer ${token}`,
      "content-type": body === undefined ? undefined : "application/json",
      "idempotency-key": requestId,
      "user-agent": processLabel && `truba (${processLabel})`,
      ...sent.headers,
    });
    return this.#options.fetch(url + path, { method, headers, ...present({ signal, body }) });
  }
}

/** Parses the response body; `undefined` if it is not JSON. */
async function jsonOf(response: Response): Promise<unknown> {
  const text = await response.text();
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

function failureOf(cause: unknown, url: string, changes = false): TrubaError {
  if (cause instanceof TrubaError) return cause;
  // Node's fetch reports that nothing was sent; a browser's does not.
  const isUnsent = isError(cause) && systemErrorCode(cause.cause) === "ECONNREFUSED";
  const code = changes && !isUnsent ? "UNKNOWNOUTCOME" : "NOCONNECTION";
  return new TrubaError(code, `${url}: ${errorText(cause)}`, { cause });
}
