/**
 * Spans for OpenTelemetry. A push or a new session stores the context of its span, and each later
 * span of that task or session is its descendant, in whichever process. The program passes in the
 * API package, so Truba does not depend on it and costs nothing without it.
 */
import type { InContext } from "../base/async-context.ts";
import { TrubaError } from "../base/errors.ts";
import { isError } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { QueueSettings } from "../protocol/results/queue-results.ts";
import type { AnyRequest, RequestOf, ResponseOf, Verb } from "../protocol/verbs/requests.ts";
import { isTraceparent } from "../protocol/traceparent.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import { Caller, type WriteOptions } from "./caller.ts";
import type { InboxReceipt } from "./queues/transaction.ts";
import {
  attributesOf,
  createdAttributes,
  errorAttributes,
  factsOf,
  factsOfGroup,
  type SpanFacts,
} from "./span-attributes.ts";
import type { SqlTransaction } from "../protocol/insertion.ts";

interface SpanContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly traceFlags: number;
  readonly isRemote?: boolean;
}

interface Span {
  spanContext(): SpanContext;
  setAttributes?(attributes: object): unknown;
  setStatus(status: { code: number; message?: string }): unknown;
  recordException(exception: Error | string): void;
  end(): void;
}

interface Tracer {
  startSpan(name: string, options: object, context: unknown): Span;
}

/** The part of `@opentelemetry/api` 1.x that Truba uses. */
export interface OpenTelemetry {
  readonly ROOT_CONTEXT: unknown;
  readonly context: {
    active(): unknown;
    with<T>(context: unknown, run: () => T): T;
  };
  readonly trace: {
    getTracer(name: string): Tracer;
    getSpanContext(context: unknown): SpanContext | undefined;
    setSpanContext(context: unknown, span: SpanContext): unknown;
    setSpan(context: unknown, span: Span): unknown;
  };
}

/** A request, a task or a session that may belong to a trace. */
export interface Traced {
  readonly traceparent?: string | undefined;
}

/** Values of the API's `SpanKind` and `SpanStatusCode`. */
const spanKinds = { internal: 0, client: 2, producer: 3, consumer: 4 } as const;
const errorStatus = 2;

export class TracedCaller extends Caller {
  readonly #api: OpenTelemetry;
  readonly #tracer: Tracer;
  readonly #deliveries = new WeakSet<SpanContext>();

  /** Throws TrubaError BADVALUE unless `api` is the API package. */
  constructor(parts: ConstructorParameters<typeof Caller>[0], api: OpenTelemetry) {
    super(parts);
    this.#api = checkedOpenTelemetry(api);
    this.#tracer = api.trace.getTracer("truba");
  }

  override async call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options?: WriteOptions & Traced,
  ): Promise<ResponseOf<V>> {
    if (!verbs[verb].traits.traced) return super.call(verb, request, options);
    const facts = factsOf(verb, request);
    const spanKind = isProducer(verb) ? "producer" : "client";
    return this.#inSpan(spanKind, facts, this.#parentIn(options), async (trace, span) => {
      const response = await super.call(verb, sentIn(trace, verb, request), options);
      if (isProducer(verb) && facts.count === undefined)
        span.setAttributes?.(createdAttributes(response));
      return answeredIn(trace, verb, response);
    });
  }

  override insert(
    tx: SqlTransaction,
    { verb, request }: AnyRequest,
    settings?: QueueSettings,
  ): Promise<InboxReceipt> {
    return this.#inSpan("producer", factsOf(verb, request), this.#api.context.active(), (trace) =>
      super.insert(tx, { verb, request: sentIn(trace, verb, request) } as AnyRequest, settings),
    );
  }

  override insertEach(
    tx: SqlTransaction,
    requests: readonly RequestOf<"queue.push">[],
    settings: QueueSettings,
  ): Promise<InboxReceipt[]> {
    const pushes = requests.map((request) => ({ verb: "queue.push", request }) as const);
    const facts = factsOfGroup("pusheach", pushes);
    return this.#inSpan("producer", facts, this.#api.context.active(), (trace) =>
      super.insertEach(
        tx,
        requests.map((request) => sentIn(trace, "queue.push", request)),
        settings,
      ),
    );
  }

  override pushPart(
    pushes: readonly AnyRequest[],
    options: WriteOptions,
  ): Promise<readonly unknown[]> {
    const facts = factsOfGroup("pusheach", pushes);
    return this.#inSpan("producer", facts, this.#api.context.active(), (trace) =>
      this.#groupIn(trace, pushes, options),
    );
  }

  override atomic(
    requests: readonly AnyRequest[],
    options?: WriteOptions,
  ): Promise<readonly unknown[]> {
    const active = this.#api.context.active();
    const send = (trace: Traced) => this.#groupIn(trace, requests, options);
    // A worker's group uses the span of its delivery or call, and its rejection may be expected.
    const first = requests[0]?.verb;
    if (first === "workflow.turn" || first === "workflow.receipt")
      return send(traceOf(this.#api.trace.getSpanContext(active)));
    return this.#inSpan("client", factsOfGroup("atomic", requests), active, send, "atomic");
  }

  /** Runs a handler. Ignores the active context, which is that of the `work` call. */
  consume<T>(work: Traced & Omit<SpanFacts, "operation">, run: () => Promise<T>): Promise<T> {
    const { ROOT_CONTEXT: root, trace } = this.#api;
    const stored = spanContextOf(work);
    const parent = stored === undefined ? root : trace.setSpanContext(root, stored);
    return this.#inSpan(
      "consumer",
      { ...work, operation: "process", type: "process" },
      parent,
      (_, span) => {
        this.#deliveries.add(span.spanContext());
        return run();
      },
    );
  }

  /** The code of a run in memory still has the span of an earlier delivery. This one replaces it. */
  enter<T>(inContext: InContext, run: () => T): T {
    const { context, trace } = this.#api;
    const delivery = trace.getSpanContext(context.active());
    return inContext(() => {
      const own = trace.getSpanContext(context.active());
      const isOutdated = delivery && own && own !== delivery && this.#deliveries.has(own);
      return isOutdated
        ? context.with(trace.setSpanContext(context.active(), delivery), run)
        : run();
    });
  }

  /** Runs one attempt of a workflow's step, within the span of the run's delivery. */
  step<T>(facts: SpanFacts, run: (trace: Traced) => Promise<T>): Promise<T> {
    return this.#inSpan("internal", facts, this.#api.context.active(), run);
  }

  /** Runs a call that takes several requests. */
  exchange<T>(facts: SpanFacts, run: () => Promise<T>): Promise<T> {
    return this.#inSpan("client", facts, this.#api.context.active(), run);
  }

  async #groupIn(
    trace: Traced,
    requests: readonly AnyRequest[],
    options: WriteOptions | undefined,
  ): Promise<unknown[]> {
    const sent = requests.map(
      ({ verb, request }) => ({ verb, request: sentIn(trace, verb, request) }) as AnyRequest,
    );
    const responses = await super.atomic(sent, options);
    return requests.map(({ verb }, i) => answeredIn(trace, verb, responses[i]));
  }

  /** The active context, unless that would leave the trace of the session. */
  #parentIn(session: Traced | undefined): unknown {
    const { context, trace } = this.#api;
    const active = context.active();
    const stored = session && spanContextOf(session);
    if (stored === undefined || stored.traceId === trace.getSpanContext(active)?.traceId)
      return active;
    return trace.setSpanContext(active, stored);
  }

  async #inSpan<T>(
    kind: keyof typeof spanKinds,
    facts: SpanFacts,
    parent: unknown,
    run: (trace: Traced, span: Span) => Promise<T>,
    name = nameOf(facts),
  ): Promise<T> {
    const { context, trace } = this.#api;
    const attributes = attributesOf(facts);
    const span = this.#tracer.startSpan(name, { kind: spanKinds[kind], attributes }, parent);
    try {
      return await context.with(trace.setSpan(parent, span), () =>
        run(traceOf(span.spanContext()), span),
      );
    } catch (error) {
      const message = reasonOf(error);
      span.recordException(isError(error) ? error : message);
      span.setAttributes?.(errorAttributes(error));
      span.setStatus({ code: errorStatus, message });
      throw error;
    } finally {
      span.end();
    }
  }
}

/** Runs the handler of a task or a session, within a span if the caller traces. */
export function processing<T>(
  caller: Caller,
  work: Parameters<TracedCaller["consume"]>[0],
  run: () => Promise<T>,
): Promise<T> {
  return caller instanceof TracedCaller ? caller.consume(work, run) : run();
}

/** Runs a step in the async context of its call. Call it in that of the delivery. */
export function inCallContext<T>(caller: Caller, inContext: InContext, run: () => T): T {
  return caller instanceof TracedCaller ? caller.enter(inContext, run) : inContext(run);
}

/** As {@link processing}, for a step of a workflow. */
export function inStepSpan<T>(
  caller: Caller,
  facts: SpanFacts,
  run: (trace?: Traced) => Promise<T>,
): Promise<T> {
  return caller instanceof TracedCaller ? caller.step(facts, run) : run();
}

/** As {@link processing}, for a question and the wait for its answer. */
export function inClientSpan<T>(
  caller: Caller,
  facts: SpanFacts,
  run: () => Promise<T>,
): Promise<T> {
  return caller instanceof TracedCaller ? caller.exchange(facts, run) : run();
}

/** Throws TrubaError BADVALUE. */
export function checkedOpenTelemetry(api: OpenTelemetry): OpenTelemetry {
  if (["ROOT_CONTEXT", "context", "trace"].every((name) => name in Object(api))) return api;
  throw new TrubaError(
    "BADVALUE",
    `opentelemetry is ${shown(api)}; it must be the whole package: import * as opentelemetry from "@opentelemetry/api"`,
  );
}

function nameOf({ operation, destination }: SpanFacts): string {
  return destination === undefined ? operation : `${operation} ${destination}`;
}

/** Whether the verb creates work that stores the context of its span. */
function isProducer(verb: Verb): boolean {
  return "traceparent" in verbs[verb].request;
}

/** A traceparent supplied by the program takes precedence. */
function sentIn<Request>(trace: Traced, verb: Verb, request: Request): Request {
  return isProducer(verb) ? { ...trace, ...request } : request;
}

/** The owner of a new session keeps its trace, as a handler does with a delivery's. */
function answeredIn<Response>(trace: Traced, verb: Verb, response: Response): Response {
  return verb === "session.new" ? { ...trace, ...response } : response;
}

/** Empty for the no-op span that the API returns while no SDK is registered. */
function traceOf(context: SpanContext | undefined): Traced {
  if (context === undefined) return {};
  const { traceId, spanId, traceFlags } = context;
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
  return isTraceparent(traceparent) ? { traceparent } : {};
}

function spanContextOf({ traceparent }: Traced): SpanContext | undefined {
  if (traceparent === undefined) return undefined;
  const [, traceId = "", spanId = "", flags = ""] = traceparent.split("-");
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
}
