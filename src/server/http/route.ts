/**
 * Routes as data, free of any framework: path, input, role and handler. `fastify-server.ts` serves
 * the table, and `openapi.ts` describes it.
 */
import type { IncomingHttpHeaders } from "node:http";
import { type ErrorCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Field, Fields } from "../../protocol/verbs/field.ts";
import type { Grant, NeededRole } from "../access.ts";
import type { EventOutput } from "./event-output.ts";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE";

/** `public`: needs no token, and other sites may link to it. */
export type RouteRole = NeededRole | "public";

export const groups = {
  records: "Records: small values under UUID keys, linearizable, with versions.",
  queues: "Queues: tasks that workers lease, then acknowledge or return.",
  sessions: "Sessions: multi-step jobs that are redelivered until they are done.",
  workflows:
    "Workflows are functions whose steps survive crashes. Workers run them with the library.",
  schedules: "Schedules push a task, open a session or start a run at each due time.",
  definitions:
    "Programs declare the settings and schedules of queues, session kinds and workflows.",
  groups: "Atomic groups: several requests applied together or not at all.",
  subscriptions: "Tasks and sessions streamed as server-sent events.",
  documents: "Convergent JSON documents that several nodes can change concurrently.",
  exercise: "Document routes with the paths and text formats of the course exercise.",
  verbs: "One POST route per verb, with the request as its JSON body.",
  node: "Health, status, metrics and administration.",
} as const;

export type RouteGroup = keyof typeof groups;

/** The accepted forms of a request body. */
export interface RouteBody {
  readonly json?: Fields;
  /** Whether a request without a body counts as `{}`. */
  readonly optional?: boolean;
  /** Set if a release has ignored this route's body. It still does, unless the text matches. */
  readonly ignoredWithout?: RegExp;
  /** Describes a raw body of any content type. If `json` is also set, JSON bodies use that. */
  readonly raw?: string;
  /** The only media type allowed for a raw body, which must be UTF-8. */
  readonly mediaType?: string;
  /** An example of a raw body. */
  readonly example?: unknown;
  readonly maxBytes: number;
}

/** A request header that the route supports. */
export interface RouteHeader {
  readonly name: string;
  readonly description: string;
  readonly example: string;
}

export interface RouteAnswer {
  readonly description: string;
  readonly json?: Fields | Field;
  /** The media type of a response that is not JSON. */
  readonly mediaType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Route {
  readonly method: Method;
  /** The path pattern in OpenAPI syntax: `/v1/queues/{queue}/pop`. */
  readonly path: string;
  /** OpenAPI's operationId. By default it is derived from the method and path. */
  readonly id?: string;
  readonly group: RouteGroup;
  readonly role: RouteRole;
  readonly summary: string;
  readonly description?: string;
  /** The path parameters, for OpenAPI. The handler checks them. */
  readonly parameters?: Fields;
  readonly query?: Fields;
  /** Allows parameters other than `query`, which probes add, or clients to bypass caches. */
  readonly ignoresUnknownQuery?: boolean;
  readonly headers?: readonly RouteHeader[];
  readonly body?: RouteBody;
  /** Whether the route supports `Idempotency-Key`. */
  readonly once?: boolean;
  /** Successful responses, by HTTP status. */
  readonly answers: Readonly<Record<number, RouteAnswer>>;
  /** Overrides the error table's HTTP status for the codes in `errors`. */
  readonly problemStatus?: number;
  /** Error codes in addition to those that any route may return. */
  readonly errors?: readonly ErrorCode[];
  /** A route of the course exercise. Problems are text unless the client asks for JSON. */
  readonly exercise?: boolean;
  handle(call: HttpCall): Answer | Promise<Answer>;
}

/** A request that has been validated against its route. */
export interface HttpCall {
  readonly parameters: Readonly<Record<string, string>>;
  /** The local address that received the request. */
  readonly localHost?: string | undefined;
  /** The address of the client, or of its proxy. */
  readonly remoteHost?: string | undefined;
  readonly query: Readonly<Record<string, unknown>>;
  readonly headers: IncomingHttpHeaders;
  /** The values of the body, if it is JSON. */
  readonly json: Readonly<Record<string, unknown>> | undefined;
  /** The raw body, if it is not JSON. */
  readonly bytes: Buffer | undefined;
  readonly requestId: string | undefined;
  readonly grant: Grant;
  /** Aborted with a TrubaError when the client disconnects or the port closes. */
  readonly signal: AbortSignal;
}

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: AnswerBody;
  /** Called if the client disconnects before receiving the whole response. */
  lost?(): void;
}

export type AnswerBody =
  | { readonly kind: "none" }
  /** A protocol response, converted to JSON by wire.ts. */
  | { readonly kind: "json"; readonly value: object }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array; readonly contentType: string }
  /** A body of unknown length. If `chunks` throws, the connection closes without the last chunk. */
  | {
      readonly kind: "stream";
      readonly chunks: AsyncIterable<Uint8Array>;
      readonly contentType: string;
    }
  /** Server-sent events. `open` may throw TrubaError before it uses the output. */
  | { readonly kind: "events"; open(output: EventOutput): void };

/** A JSON body, which may be left out if all its fields are optional. */
export function jsonBody(json: Fields): RouteBody {
  const optional = Object.values(json).every(({ facts }) => facts.optional === true);
  return { json, optional, maxBytes: limits.httpBodyMaxBytes };
}

export function jsonAnswer(value: object, status = 200): Answer {
  return { status, body: { kind: "json", value } };
}

export function bytesAnswer(bytes: Uint8Array, contentType: string, headers = {}): Answer {
  return { status: 200, headers, body: { kind: "bytes", bytes, contentType } };
}

export const eventAnswers = {
  200: { description: "server-sent events", mediaType: "text/event-stream" },
};

export const streamAnswers = {
  200: { description: "the file, as a stream", mediaType: "application/octet-stream" },
};

export function eventsAnswer(open: (output: EventOutput) => void): Answer {
  return { status: 200, body: { kind: "events", open } };
}

export function sendsEvents({ answers }: Pick<Route, "answers">): boolean {
  return answers[200] === eventAnswers[200];
}

/** Streams do not support HEAD: they have no length, and opening one has side effects. */
export function methodsOf({ method, answers }: Route): readonly string[] {
  const takesHead = method === "GET" && !sendsEvents({ answers }) && answers !== streamAnswers;
  return takesHead ? [method, "HEAD"] : [method];
}

/** The routes that match a request path, in table order. */
export function routesAt(routes: readonly Route[], path: string): readonly Route[] {
  if (path !== "/" && path.split("/").includes("", 1)) return [];
  return routes.filter((route) => matchesPath(route.path, path));
}

/** Whether a request path matches a route's pattern. */
export function matchesPath(pattern: string, path: string): boolean {
  const [own, given] = [pattern.split("/"), path.split("/")];
  return (
    own.length === given.length && own.every((part, i) => part === given[i] || part[0] === "{")
  );
}

/** Decodes the parameters of a path that matches the pattern. Throws TrubaError BADVALUE. */
export function parametersIn(pattern: string, path: string): Record<string, string> {
  const [own, given] = [pattern.split("/"), path.split("/")];
  return Object.fromEntries(
    parametersOf(pattern).map((name) => {
      const part = given[own.indexOf(`{${name}}`)] ?? "";
      try {
        return [name, decodeURIComponent(part)];
      } catch {
        throw new TrubaError(
          "BADVALUE",
          `path segment ${JSON.stringify(part.slice(0, 200))} has invalid percent-encoding`,
        );
      }
    }),
  );
}

/** The parameters of a path, in order. */
export function parametersOf(path: string): readonly string[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => String(name));
}
