/**
 * Serves the route table with Fastify's router and hooks. The handling of bodies, errors and
 * headers is ours, and the same for all routes.
 *
 *     onRequest    security headers, host, origin, token, form of the body by its headers
 *     handler      body, query and JSON against their fields, the route's own work, the answer
 */
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from "fastify";
import { type RequestListener, createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { Readable } from "node:stream";
import { type Clock, delay } from "../../base/time/clock.ts";
import { TrubaError, systemErrorCode, asError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type TlsFiles, tlsOptions } from "../../base/network/node-tls.ts";
import type { Grant } from "../access.ts";
import type { ServerContext } from "../server-context.ts";
import { asksForWebSocket } from "../websocket/upgrades.ts";
import { type HttpAccessPolicy, isNavigation } from "./admittance.ts";
import { acceptPatch, checkBodyHeaders, forgetMediaType } from "./bodies.ts";
import { ResponseEvents, eventHeaders } from "./event-output.ts";
import { FastifyCall } from "./fastify-call.ts";
import type { HttpCounters } from "../metrics/http-counters.ts";
import { Pipelines } from "./pipelines.ts";
import {
  Refusal,
  bugProblem,
  codeHeader,
  problemHeaders,
  problemMediaType,
  problemOf,
  wantsJson,
} from "./problem.ts";
import { type Answer, type Route, routesAt, methodsOf } from "./route.ts";
import { securityHeaders } from "./security-headers.ts";
import { countAnswer, roomForAnswer } from "./unread-answer.ts";
import { toWire, jsonBytes } from "./wire.ts";

/** Limits on the number of connections, and their timeouts in milliseconds. */
export type HttpBounds = Readonly<Record<keyof typeof httpBounds, number>>;

export const httpBounds = {
  connectionsMaxCount: limits.httpConnectionsMaxCount,
  headersArrivalMaxMs: limits.httpHeadersArrivalMaxMs,
  requestArrivalMaxMs: limits.requestArrivalMaxMs,
  keepAliveMs: limits.httpKeepAliveMs,
  slowCheckEveryMs: limits.httpSlowCheckEveryMs,
};

export interface FastifyParts {
  readonly routes: readonly Route[];
  readonly context: ServerContext;
  readonly admittance: HttpAccessPolicy;
  readonly counters: HttpCounters;
  readonly tls: TlsFiles | undefined;
  readonly bounds: HttpBounds;
  /** Requests in flight, so that they can be aborted from outside. */
  readonly running: Set<FastifyCall>;
}

export function serverOf(parts: FastifyParts): FastifyInstance {
  const { context } = parts;
  const app = fastify({
    serverFactory: (handler) => nodeServer(handler, parts),
    logger: false,
    exposeHeadRoutes: false,
    return503OnClosing: false,
    routerOptions: { maxParamLength: limits.httpHeadersMaxBytes },
    // Fastify gets no schemas, so its compilers need not be loaded.
    schemaController: {
      compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler },
    },
    frameworkErrors: (error, _request, reply) => {
      void refuse(parts, reply, new TrubaError("ERR", error.message));
    },
  });
  // Every body is encoded already. Under jsdom, Fastify would write a Buffer as JSON again.
  app.setReplySerializer((encoded) => encoded as string);
  app.removeAllContentTypeParsers();
  // The handler reads the body, once the request is authorised.
  app.addContentTypeParser("*", (_request, _payload, done) => done(null, undefined));
  const pipelines = new Pipelines();
  app.addHook("onRequest", async (request, reply) => {
    parts.counters.requests++;
    await pipelines.turn(request.raw, reply.raw);
    void reply.headers(securityHeaders);
    allowOrigin(parts.admittance, request, reply);
    parts.admittance.checkHost(request.raw);
  });
  app.setErrorHandler((error, _request, reply) => refuse(parts, reply, asTrubaError(error)));
  app.setNotFoundHandler((request, reply) => {
    parts.admittance.checkOrigin(request.raw);
    return refuse(parts, reply, missing(parts, request, reply));
  });
  for (const route of parts.routes) addRoute(app, route, parts);
  context.logger.debug({ routes: parts.routes.length }, "http routes");
  return app;
}

function nodeServer(handler: RequestListener, { tls, bounds }: FastifyParts) {
  const options = {
    maxHeaderSize: limits.httpHeadersMaxBytes,
    headersTimeout: bounds.headersArrivalMaxMs,
    requestTimeout: bounds.requestArrivalMaxMs,
    keepAliveTimeout: bounds.keepAliveMs,
    connectionsCheckingInterval: bounds.slowCheckEveryMs,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: limits.tcpKeepAliveMs,
    shouldUpgradeCallback: asksForWebSocket,
  };
  return tls === undefined
    ? createServer(options, handler)
    : createSecureServer({ ...options, ...tlsOptions(tls) }, handler);
}

function addRoute(app: FastifyInstance, route: Route, parts: FastifyParts): void {
  const { context, admittance, counters, running } = parts;
  const grants = new WeakMap<FastifyRequest, Grant>();
  app.route({
    method: route.method,
    url: route.path.replaceAll(/\{(\w+)\}/g, ":$1"),
    exposeHeadRoute: methodsOf(route).includes("HEAD"),
    onRequest: async (request) => {
      // A public route has no data and no effect, so other sites may link to it.
      if (route.role !== "public" || !isNavigation(request.headers))
        admittance.checkOrigin(request.raw);
      grants.set(request, await grantOf(admittance, request, route, context.clock));
      checkBodyHeaders(request.raw, route.body);
      forgetMediaType(request.raw, route.body);
    },
    handler: async (request, reply) => {
      const grant = grants.get(request) ?? admittance.grant(request.headers, route.role);
      const call = new FastifyCall({ route, request, reply, grant, context });
      running.add(call);
      reply.raw.once("close", () => running.delete(call));
      const startedMs = context.clock.monotonicMs();
      try {
        await call.read();
        // Writes skip this check: their responses are small, and they can be retried by idempotency
        // key.
        if (route.role !== "public" && route.once !== true)
          await roomForAnswer(context.unread, request.raw);
        const answer = await route.handle(call);
        counters.answered(route.group, answer.status);
        call.onLost(() => answer.lost?.());
        return await send(answer, reply, context);
      } finally {
        counters.durations.observe((context.clock.monotonicMs() - startedMs) / 1_000);
      }
    },
  });
}

/** An unknown token is rejected after a delay, which slows down guessing. */
async function grantOf(
  admittance: HttpAccessPolicy,
  request: FastifyRequest,
  route: Route,
  clock: Clock,
): Promise<Grant> {
  try {
    return admittance.grant(request.headers, route.role);
  } catch (error) {
    if (error instanceof TrubaError && error.code === "WRONGPASS")
      await delay(clock, limits.authenticationFailureDelayMs);
    throw error;
  }
}

async function send(
  answer: Answer,
  reply: FastifyReply,
  { clock, unread }: ServerContext,
): Promise<FastifyReply> {
  const { body } = answer;
  void reply.status(answer.status).headers(answer.headers ?? {});
  switch (body.kind) {
    case "none":
      return reply.send();
    case "json": {
      const bytes = jsonBytes(toWire(body.value));
      countAnswer(unread, reply.raw, bytes.length);
      return reply.header("content-type", "application/json").send(bytes);
    }
    case "bytes":
      countAnswer(unread, reply.raw, body.bytes.length);
      return reply.header("content-type", body.contentType).send(body.bytes);
    case "stream": {
      const stream = Readable.from(body.chunks, { objectMode: false });
      // HTTP/1.0, which nginx uses by default, has no chunks. A plain close would mean success.
      const { httpVersion, socket } = reply.request.raw;
      if (httpVersion === "1.0" && !("encrypted" in socket))
        stream.once("error", () => socket.resetAndDestroy());
      return reply.header("content-type", body.contentType).send(stream);
    }
    case "events": {
      const output = new ResponseEvents(reply.raw, { clock, unread }, () => {
        reply.hijack();
        const headers = reply.getHeaders();
        for (const [name, value] of Object.entries(headers))
          if (value !== undefined) reply.raw.setHeader(name, value);
        reply.raw.writeHead(answer.status, eventHeaders);
      });
      body.open(output);
      return reply;
    }
    default:
      return body satisfies never;
  }
}

/** CORS (Fetch standard §3.3): lets pages of the configured origins read the response. */
function allowOrigin(
  admittance: HttpAccessPolicy,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const { origin } = request.headers;
  void reply.header("vary", "Origin");
  if (origin === undefined || !admittance.allowsOrigin(origin)) return;
  void reply.headers({
    "access-control-allow-origin": origin,
    "access-control-expose-headers": exposedHeaders,
    "cross-origin-resource-policy": "cross-origin",
  });
}

const exposedHeaders = [
  "ETag",
  "Retry-After",
  "Allow",
  "Accept-Patch",
  "WWW-Authenticate",
  "Truba-Vclock",
  "Truba-Transactions",
  "Truba-Final",
  "Truba-Rejected",
  "Truba-Error",
].join(", ");

/** Handles an unknown path, an unsupported method, or a CORS preflight. */
function missing(
  parts: FastifyParts,
  request: FastifyRequest,
  reply: FastifyReply,
): TrubaError | undefined {
  const [path = ""] = request.url.split("?");
  const routes = routesAt(parts.routes, path);
  if (routes.length === 0)
    return new TrubaError(
      "NOROUTE",
      `there is nothing at ${path.slice(0, 200)}; /api lists what there is`,
    );
  const allow = [...new Set(routes.flatMap(methodsOf))].join(", ");
  if (
    request.method === "OPTIONS" &&
    request.headers["access-control-request-method"] !== undefined
  ) {
    void reply.headers({
      "access-control-allow-methods": allow,
      "access-control-allow-headers":
        "Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, Last-Event-ID, traceparent, tracestate",
      "access-control-max-age": "600",
    });
    return undefined;
  }
  if (request.method === "OPTIONS") {
    const patches = routes.some(({ method, body }) => method === "PATCH" && body?.mediaType);
    void reply.headers({ allow, ...(patches ? acceptPatch : {}) });
    return undefined;
  }
  return new Refusal("BADMETHOD", `${path} takes ${allow}, not ${request.method}`, {
    headers: { allow },
  });
}

/** Returns `undefined` for an unexpected error, which is a bug. */
function asTrubaError(error: unknown): TrubaError | Error {
  if (error instanceof TrubaError) return error;
  const code = systemErrorCode(error);
  if (code === "FST_ERR_CTP_INVALID_MEDIA_TYPE")
    return new TrubaError("BADCONTENTTYPE", "the content type is not one (RFC 9110 §8.3)");
  if (code?.startsWith("FST_ERR_CTP_") === true && Error.isError(error))
    return new TrubaError("ERR", error.message);
  return asError(error);
}

/** Answers with a problem, or with 204 if there is no error. */
function refuse(parts: FastifyParts, reply: FastifyReply, error: Error | undefined): FastifyReply {
  if (error === undefined) return reply.status(204).send();
  const { context, counters } = parts;
  if (error instanceof TrubaError) {
    const problem = problemOf(error);
    counters.refused(error.code, problem.status);
    void reply.status(problem.status).headers({ ...securityHeaders, ...problemHeaders(error) });
    if (isToldAsText(parts, reply.request))
      return reply
        .headers({ [codeHeader]: error.code, "content-type": "text/plain; charset=utf-8" })
        .send(`${problem.detail}\n`);
    return reply.header("content-type", problemMediaType).send(jsonBytes(problem));
  }
  context.logger.error(
    {
      url: reply.request.url.split("?")[0],
      method: reply.request.method,
      error: error.stack ?? error.message,
    },
    "bug: a request was not answered",
  );
  counters.refused("ERR", bugProblem.status);
  return reply
    .status(bugProblem.status)
    .header("content-type", problemMediaType)
    .send(jsonBytes(bugProblem));
}

/** Exercise routes report problems as text, unless the client asks for JSON. */
function isToldAsText({ routes }: FastifyParts, { url, headers }: FastifyRequest): boolean {
  const [path = ""] = url.split("?");
  return !wantsJson(headers.accept) && routesAt(routes, path).some(({ exercise }) => exercise);
}

function noCompiler(): never {
  throw new Error("a route must not give Fastify a schema");
}
