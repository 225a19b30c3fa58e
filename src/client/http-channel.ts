/**
 * The channel over HTTP, for browsers: a request is a POST, a subscription a stream of server-sent
 * events. Work taken by a POST belongs to no connection: it returns when its lease or silence ends.
 * Work delivered by a stream returns when the stream ends.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Fetch } from "../base/browser-fetch.ts";
import { type Clock, afterSilence } from "../base/clock.ts";
import { errorText, systemErrorCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type {
  AnyDocumentRequest,
  DocumentRequestOf,
  DocumentResponseOf,
  DocumentVerb,
} from "../protocol/document-requests.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
  Verb,
} from "../protocol/requests.ts";
import type {
  CallOptions,
  Channel,
  Subscription,
  SubscriptionSink,
  Watching,
  WatchSink,
} from "./channel.ts";
import { answerOf, documentExchange, documentPath, wholeExchange } from "./http-documents.ts";
import { HttpFailover, type NodeStatus } from "./http-failover.ts";
import { HttpStream } from "./http-stream.ts";
import { badAnswer, refusalIn, fromWire, toWire } from "./http-wire.ts";
import { nodeTroubles } from "./known-nodes.ts";
import { LogTime, type OwnMoment } from "./log-time.ts";
import { SharedStreams } from "./shared-streams.ts";

export interface HttpChannelOptions {
  readonly fetch: Fetch;
  readonly clock: Clock;
  /** How long a request may take. Default 10 s. */
  readonly timeoutMs?: number;
  /** `https://node.example`, without a slash at its end. */
  readonly url: string;
  /** Further nodes, for when that one fails. */
  readonly others?: readonly string[];
  /** Whether to learn further nodes from the cluster. Default true. */
  readonly discover?: boolean | undefined;
  /** For a node that wants one. */
  readonly token?: string | undefined;
}

/** One HTTP request. */
interface Sent {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  /** Of the node that is meant. Default: the one in use. */
  readonly url?: string;
  /** Becomes JSON. */
  readonly body?: unknown;
  /** Instead of `body`: serialised JSON. */
  readonly text?: { readonly text: string; readonly mediaType: string };
  readonly headers?: Readonly<Record<string, string>>;
  readonly requestId?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** How long the node may take to answer, beside the time that every answer may take. */
  readonly waitMs?: number;
  readonly untilMs?: number | undefined;
  /** If no answer comes: whether something may have been changed. */
  readonly changes: boolean;
}

/** After these another node is looked for. */
const failures = new Set([
  ...nodeTroubles,
  "NOCONNECTION",
  "UNKNOWNOUTCOME",
  "SHUTTINGDOWN",
  "STOPPED",
]);

export class HttpChannel implements Channel {
  readonly comesAndGoes = true;
  moves = 0;
  readonly #options: HttpChannelOptions;
  readonly #streams = new Set<HttpStream>();
  readonly #failover: HttpFailover;
  /** Of the node in use. */
  #shared: SharedStreams;
  readonly #inFlight = new Set<AbortController>();
  #closed = false;
  readonly #time: LogTime;
  /** When the node was asked for its time last. */
  #asked: OwnMoment;

  constructor(options: HttpChannelOptions) {
    this.#options = options;
    this.#shared = this.#sharedStreams(options.url);
    this.#failover = new HttpFailover({
      urls: [options.url, ...(options.others ?? [])],
      discover: options.discover,
      status: (url) => this.#status(url, options.clock.monotonicMs() + limits.clientConnectMaxMs),
      moved: () => {
        this.moves++;
        this.#shared = this.#sharedStreams(this.#failover.url);
        const left = new TrubaError("NOCONNECTION", "the client has gone to another node");
        for (const stream of Array.from(this.#streams)) stream.end(left);
      },
    });
    this.#time = new LogTime(options.clock);
    this.#asked = this.#time.moment();
  }

  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options?: CallOptions,
  ): Promise<ResponseOf<V>>;
  async call(verb: Verb, request: object, options: CallOptions = {}): Promise<object> {
    const { requestId, signal, untilMs } = options;
    const waitMs = "waitMs" in request ? Number(request.waitMs) : 0;
    const changes = requestId !== undefined;
    const path = `/v1/${verb}`;
    const body = toWire(request);
    return fromWire(
      await this.#send({ method: "POST", path, body, requestId, signal, waitMs, untilMs, changes }),
    );
  }

  async atomic(
    requests: readonly AnyRequest[],
    options: CallOptions = {},
  ): Promise<readonly unknown[]> {
    if (requests.length === 0) return [];
    const { requestId, signal, untilMs } = options;
    const body = toWire({ requests });
    const path = "/v1/batch";
    const answer = await this.#send({
      method: "POST",
      path,
      body,
      requestId,
      signal,
      untilMs,
      changes: true,
    });
    const { responses } = answer as { readonly responses?: unknown };
    if (!Array.isArray(responses)) throw badAnswer("a batch without responses");
    return responses.map(fromWire);
  }

  tasks(
    request: { readonly queue: string; readonly leaseMs?: number; readonly credit: number },
    sink: SubscriptionSink<DeliveredTask>,
  ): Subscription {
    const { queue, leaseMs, credit } = request;
    const query = new URLSearchParams({ credit: String(credit) });
    if (leaseMs !== undefined) query.set("leaseMs", String(leaseMs));
    return this.#stream(`/v1/queues/${encodeURIComponent(queue)}/tasks?${query.toString()}`, sink);
  }

  sessions(
    request: { readonly kinds: readonly string[]; readonly credit: number },
    sink: SubscriptionSink<DeliveredSession>,
  ): Subscription {
    const { kinds, credit } = request;
    const query = new URLSearchParams({ kinds: kinds.join(","), credit: String(credit) });
    return this.#stream(`/v1/sessions/due?${query.toString()}`, sink);
  }

  document<V extends DocumentVerb>(
    verb: V,
    request: DocumentRequestOf<V>,
    options?: Omit<CallOptions, "requestId">,
  ): Promise<DocumentResponseOf<V>>;
  async document(
    verb: DocumentVerb,
    request: object,
    { signal, untilMs }: Omit<CallOptions, "requestId"> = {},
  ): Promise<object> {
    const asked = { verb, request } as AnyDocumentRequest;
    const exchange = documentExchange(asked);
    return this.#send({ ...exchange, signal, untilMs }, async (response) => {
      const whole = wholeExchange(asked, response);
      if (whole === undefined) return answerOf(asked, response);
      return (await this.#send({ ...whole, signal, untilMs })) as object;
    });
  }

  where(key: string, { signal, untilMs }: CallOptions = {}): Promise<KeyPlace> {
    const path = `/v1/where?${new URLSearchParams({ key }).toString()}`;
    return this.#send({
      method: "GET",
      path,
      signal,
      untilMs,
      changes: false,
    }) as Promise<KeyPlace>;
  }

  watch(document: string, sink: WatchSink): Watching {
    const stream = this.#stream(`${documentPath(document)}/events`, sink);
    // Nothing that it brought is held, so it need not stay.
    return { close: () => stream.release() };
  }

  /** HTTP has no heartbeats, so reading the time refreshes it now and then. */
  serverNowMs(): number {
    if (this.#time.sinceMs(this.#asked) >= limits.clientSilenceMs) void this.askTime();
    return this.#time.now();
  }

  askTime(): Promise<void> {
    return this.ready().catch(() => {
      // The estimate runs on by the local clocks.
    });
  }

  onTimeJump(listener: () => void): void {
    this.#time.onJump(listener);
  }

  /** Resolves when the node has told its time. Rejects with TrubaError. */
  async ready(untilMs?: number): Promise<void> {
    const asked = this.#time.moment();
    this.#asked = asked;
    const { url } = this.#failover;
    const status = await this.#status(url, untilMs);
    this.#time.stamped(status.timeMs, asked);
    this.#failover.learn(url, status);
    if (!status.ready) this.#failover.failed(url);
  }

  close(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#closed = true;
    for (const stream of this.#streams) stream.release();
    for (const controller of this.#inFlight) controller.abort(closed());
    return Promise.resolve();
  }

  async #status(url: string, untilMs: number | undefined): Promise<NodeStatus> {
    const sent = { method: "GET", url, path: "/v1/status", untilMs, changes: false } as const;
    const status = (await this.#send(sent)) as NodeStatus | undefined;
    if (typeof status?.timeMs !== "number") throw badAnswer("a status without its time");
    return status;
  }

  #sharedStreams(url: string): SharedStreams {
    return new SharedStreams({
      clock: this.#options.clock,
      fetch: (method, path, { signal, body }) =>
        this.#options.fetch(url + path, {
          method,
          headers: this.#headers(
            method === "GET"
              ? { accept: "text/event-stream" }
              : { "content-type": "application/json" },
          ),
          ...(signal === undefined ? {} : { signal }),
          ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        }),
    });
  }

  #stream<Item>(path: string, sink: SubscriptionSink<Item>): HttpStream {
    if (this.#closed) throw closed();
    const stream = new HttpStream({
      clock: this.#options.clock,
      open: (signal) => this.#shared.open(path, signal),
      post: (suffix, body) => this.#tell("POST", `/v1/subscriptions/${suffix}`, body),
      remove: (id) => this.#tell("DELETE", `/v1/subscriptions/${id}`),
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

  /** About a subscription. If it does not arrive, the stream has ended, and tells that itself. */
  #tell(method: "POST" | "DELETE", path: string, body?: unknown): void {
    this.#send({ method, path, body, changes: false }).catch(() => {});
  }

  #send(sent: Sent): Promise<unknown>;
  #send<Answer>(sent: Sent, read: (response: Response) => Promise<Answer>): Promise<Answer>;
  async #send(
    sent: Sent,
    read: (response: Response) => Promise<unknown> = jsonOf,
  ): Promise<unknown> {
    if (this.#closed) throw closed();
    sent.signal?.throwIfAborted();
    const controller = new AbortController();
    const abort = (): void => controller.abort(sent.signal?.reason);
    onAbort(sent.signal, abort);
    const maxMs = this.#maxMs(sent);
    const timer = afterSilence(this.#options.clock, maxMs, () =>
      controller.abort(new Error(`no answer within ${Math.round(maxMs)} ms`)),
    );
    this.#inFlight.add(controller);
    const { moving } = this.#failover;
    if (moving !== undefined && sent.url === undefined)
      await Promise.race([moving, new Promise<void>((end) => onAbort(controller.signal, end))]);
    const { url = this.#failover.url } = sent;
    try {
      return await this.#exchange(url, sent, controller.signal, read);
    } catch (error) {
      if (sent.signal?.aborted === true) throw error;
      const isCut = controller.signal.aborted && !(error instanceof TrubaError);
      const failure = failureOf(isCut ? controller.signal.reason : error, url, sent);
      if (failures.has(failure.code)) this.#failover.failed(url);
      throw failure;
    } finally {
      timer.cancel();
      offAbort(sent.signal, abort);
      this.#inFlight.delete(controller);
    }
  }

  /** A silent node is asked again while there is time. */
  #maxMs({ waitMs = 0, untilMs }: Sent): number {
    const { clock, timeoutMs = Infinity } = this.#options;
    const leftMs = untilMs === undefined ? timeoutMs + waitMs : untilMs - clock.monotonicMs();
    return Math.max(0, Math.min(leftMs, limits.clientSilenceMs * 2 + waitMs));
  }

  async #exchange(
    url: string,
    sent: Sent,
    signal: AbortSignal,
    read: (response: Response) => Promise<unknown>,
  ): Promise<unknown> {
    const { method, path, body, requestId } = sent;
    const headers = this.#headers({
      ...sent.headers,
      ...(requestId === undefined ? {} : { "idempotency-key": requestId }),
    });
    const text =
      body === undefined
        ? sent.text
        : { text: JSON.stringify(body), mediaType: "application/json" };
    const response = await this.#options.fetch(url + path, {
      method,
      signal,
      headers: text === undefined ? headers : { ...headers, "content-type": text.mediaType },
      ...(text === undefined ? {} : { body: text.text }),
    });
    if (response.ok) return read(response);
    const error = await refusalIn(response);
    // A read has no outcome to be in doubt about.
    if (error.code === "UNKNOWNOUTCOME" && !sent.changes)
      throw new TrubaError("NOCONNECTION", error.message);
    throw error;
  }

  #headers(more: Readonly<Record<string, string>>): Record<string, string> {
    const { token } = this.#options;
    return token === undefined ? { ...more } : { ...more, authorization: `Bearer ${token}` };
  }
}

/** The JSON of an answer; `undefined` if it has none. */
export async function jsonOf(response: Response): Promise<unknown> {
  const text = await response.text();
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

function failureOf(cause: unknown, url: string, { changes }: Sent): TrubaError {
  if (cause instanceof TrubaError) return cause;
  // Node's fetch tells that nothing was sent; a browser's does not.
  const isUnsent = cause instanceof Error && systemErrorCode(cause.cause) === "ECONNREFUSED";
  const code = changes && !isUnsent ? "UNKNOWNOUTCOME" : "NOCONNECTION";
  return new TrubaError(code, `${url}: ${errorText(cause)}`, { cause });
}

function closed(): TrubaError {
  return new TrubaError("CLOSED", "the client is closed");
}
