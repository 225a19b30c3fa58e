/**
 * Runs a mounted console's request against the route table, without a socket or Fastify. Routes
 * for workers and for the exercise's plain peers are left out.
 */
import { parse } from "node:querystring";
import { PassThrough } from "node:stream";
import { TrubaError, asError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { stopping } from "../../node/readiness.ts";
import type { ConsoleBackend, ConsoleHead, ConsoleRequest } from "../../protocol/console.ts";
import { allows } from "../access.ts";
import type { ActivityRecorder } from "../status/activity-recorder.ts";
import { checkBodyHeaders } from "../http/bodies.ts";
import { checkedBody, checkedHead } from "../http/call-check.ts";
import { DocumentStreams } from "../http/document-streams.ts";
import { ResponseEvents, eventHeaders } from "../http/event-output.ts";
import {
  Refusal,
  bugProblem,
  problemHeaders,
  problemMediaType,
  problemOf,
} from "../http/problem.ts";
import { type Answer, type Route, methodsOf, parametersIn, routesAt } from "../http/route.ts";
import { routeTable, withDescription } from "../http/route-table.ts";
import { toWire, jsonBytes } from "../http/wire.ts";
import { metricsText } from "../metrics/metrics-text.ts";
import type { ServerContext } from "../server-context.ts";

interface Response extends ConsoleHead {
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

export class MountedRoutes {
  readonly #context: ServerContext;
  readonly #routes: readonly Route[];
  readonly #documentStreams: DocumentStreams;

  constructor(context: ServerContext, activity: ActivityRecorder) {
    const { node, version } = context;
    this.#context = context;
    this.#documentStreams = new DocumentStreams(node.documents);
    const routes = routeTable({
      context,
      activity,
      documentStreams: this.#documentStreams,
      metrics: {
        contentType: "text/plain; version=0.0.4; charset=utf-8",
        metrics: () => metricsText(node),
      },
      http: () => ({ address: "", connections: 0 }),
    });
    this.#routes = withDescription(
      routes.filter(({ group }) => group !== "exercise"),
      version,
    );
  }

  async *answer(request: ConsoleRequest, signal: AbortSignal): ReturnType<ConsoleBackend> {
    let answer: Answer | undefined;
    let response: Response;
    try {
      answer = await this.#handle(request, signal);
      response = this.#responseOf(answer, signal);
    } catch (error) {
      response = this.#problem(error);
    }
    const { chunks, ...head } = response;
    let isSent = false;
    try {
      yield jsonBytes(head);
      yield* chunks;
      isSent = true;
    } finally {
      if (!isSent) answer?.lost?.();
    }
  }

  stop(): void {
    this.#documentStreams.end(stopping());
  }

  #handle({ role, method, url, headers, body }: ConsoleRequest, signal: AbortSignal) {
    const [, path = "", query = ""] = /^([^?]*)\??(.*)$/s.exec(url) ?? [];
    const route = this.#routeAt(method, path);
    const grant = { name: "console", role, isMounted: true };
    if (route.role !== "public" && !allows(grant, route.role))
      throw new TrubaError(
        "NOPERM",
        `this console has the role ${role}; the request requires ${route.role}`,
      );
    checkBodyHeaders(
      { headers: { ...headers, "content-length": String(body.length) } },
      route.body,
    );
    return route.handle({
      parameters: parametersIn(route.path, path),
      ...checkedHead(route, headers, parse(query)),
      ...checkedBody(route, headers, body.length === 0 ? undefined : Buffer.from(body)),
      headers,
      grant,
      signal,
    });
  }

  #routeAt(method: string, path: string): Route {
    const routes = routesAt(this.#routes, path);
    const route = routes.find((each) => methodsOf(each).includes(method));
    if (route !== undefined) return route;
    if (routes.length === 0)
      throw new TrubaError(
        "NOROUTE",
        `the console has nothing at ${shown(path)}; if it is mounted there, set its option path`,
      );
    const allow = [...new Set(routes.flatMap(methodsOf))].join(", ");
    throw new Refusal("BADMETHOD", `${path} takes ${allow}, not ${method}`, { headers: { allow } });
  }

  #responseOf({ status, headers = {}, body }: Answer, signal: AbortSignal): Response {
    const typed = (type: string, chunks: Response["chunks"]): Response => ({
      status,
      headers: { ...headers, "content-type": type },
      chunks,
    });
    switch (body.kind) {
      case "none":
        return { status, headers, chunks: [] };
      case "json":
        return typed("application/json", [jsonBytes(toWire(body.value))]);
      case "bytes":
        return typed(body.contentType, [body.bytes]);
      case "stream":
        return typed(body.contentType, body.chunks);
      case "events": {
        const events = new PassThrough();
        body.open(new ResponseEvents(events, this.#context, () => {}));
        if (signal.aborted) events.destroy();
        else signal.addEventListener("abort", () => events.destroy());
        // An application's compression would hold the events back.
        const uncompressed = { "cache-control": "no-store, no-transform" };
        return {
          status,
          headers: { ...eventHeaders, ...uncompressed },
          chunks: untilClosed(events),
        };
      }
      default:
        return body satisfies never;
    }
  }

  #problem(error: unknown): Response {
    const isRefusal = error instanceof TrubaError;
    if (!isRefusal)
      this.#context.logger.error(
        { error: asError(error).stack },
        "bug: a request was not answered",
      );
    const problem = isRefusal ? problemOf(error) : bugProblem;
    const headers = { ...(isRefusal && problemHeaders(error)), "content-type": problemMediaType };
    return { status: problem.status, headers, chunks: [jsonBytes(problem)] };
  }
}

async function* untilClosed(events: PassThrough): AsyncGenerator<Uint8Array> {
  try {
    yield* events;
  } catch {
    throw new TrubaError("CLOSED", "the client disconnected, or stopped reading");
  }
}
