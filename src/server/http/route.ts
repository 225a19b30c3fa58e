/**
 * Routes as data, free of any framework: path, input, role and handler. `fastify-server.ts` serves
 * the table, and `openapi.ts` describes it.
 */
import type { IncomingHttpHeaders } from "node:http";
import { type ErrorCode, TrubaError } from "../../base/errors.ts";
import type { Grant, NeededRole } from "../access.ts";
import type { EventOutput } from "./event-output.ts";
import type * as z from "zod";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE";

/** `public`: without a token, and read by any page. */
export type RouteRole = NeededRole | "public";

export const groups = {
  records: "Records: small values under UUID keys, linearizable, with versions.",
  queues: "Queues of tasks that are lent out, and acknowledged or given back.",
  sessions: "Sessions: jobs in steps that come back until they are done.",
  workflows:
    "Workflows are functions whose steps survive crashes. Workers run them with the library.",
  schedules: "Schedules push a task, open a session or start a run at each due time.",
  groups: "Several requests as one.",
  subscriptions: "Tasks and sessions as they come, by server-sent events.",
  documents: "JSON documents that several nodes change at any time and that converge.",
  exercise: "The same documents at the addresses and in the forms of the course exercise, as text.",
  verbs: "Every request of the vocabulary in its plain form: the request is the body.",
  node: "The node itself.",
} as const;

export type RouteGroup = keyof typeof groups;

/** The accepted forms of a request body. */
export interface RouteBody {
  readonly json?: z.ZodType;
  /** Whether a request without a body counts as `{}`. */
  readonly optional?: boolean;
  /** Bytes as they are, under any content type, but for JSON where there is `json`. */
  readonly raw?: string;
  /** The only media type that raw bytes may have; they are in UTF-8. */
  readonly mediaType?: string;
  /** Of raw bytes. */
  readonly example?: unknown;
  readonly maxBytes: number;
}

/** A request header that means something here. */
export interface RouteHeader {
  readonly name: string;
  readonly description: string;
  readonly example: string;
}

export interface RouteAnswer {
  readonly description: string;
  readonly json?: z.ZodType;
  /** The media type of an answer that is not JSON. */
  readonly mediaType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Route {
  readonly method: Method;
  /** As OpenAPI writes it: `/v1/queues/{queue}/pop`. */
  readonly path: string;
  /** OpenAPI's operationId. Default: made of method and path. */
  readonly id?: string;
  readonly group: RouteGroup;
  readonly role: RouteRole;
  readonly summary: string;
  readonly description?: string;
  /** Of each part of the path in braces. */
  readonly parameters?: Readonly<Record<string, z.ZodType>>;
  readonly query?: z.ZodObject;
  readonly headers?: readonly RouteHeader[];
  readonly body?: RouteBody;
  /** Whether it takes an `Idempotency-Key`. */
  readonly once?: boolean;
  /** By status. */
  readonly answers: Readonly<Record<number, RouteAnswer>>;
  /** Of all problems, where it is not the error table's. */
  readonly problemStatus?: number;
  /** Codes beside those that any route may answer. */
  readonly errors?: readonly ErrorCode[];
  /**
   * A route of the course exercise. Problems are text unless the client asks for JSON;
   * admittance.ts decides which pages may use it.
   */
  readonly exercise?: boolean;
  handle(call: HttpCall): Answer | Promise<Answer>;
}

/** One request, checked as its route says. */
export interface HttpCall {
  readonly parameters: Readonly<Record<string, string>>;
  /** The address at which the request came in. */
  readonly localHost?: string | undefined;
  readonly query: Readonly<Record<string, unknown>>;
  readonly headers: IncomingHttpHeaders;
  /** JSON, if the request has such a body. */
  readonly json: unknown;
  /** The body as it is, if it is not JSON. */
  readonly bytes: Buffer | undefined;
  readonly requestId: string | undefined;
  readonly grant: Grant;
  /** Aborted when the client is gone, or the port closes: then the reason is a TrubaError. */
  readonly signal: AbortSignal;
  /** Throws TrubaError unless the value fits the schema; `where` prefixes the field's name. */
  check(schema: z.ZodType, value: unknown, where: string): void;
}

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: AnswerBody;
  /** Called if the client disconnects before it has the whole answer. */
  lost?(): void;
}

export type AnswerBody =
  | { readonly kind: "none" }
  /** A value of the vocabulary. */
  | { readonly kind: "json"; readonly value: object }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array; readonly contentType: string }
  /** Of unknown length. If it throws, the connection ends without the last chunk. */
  | {
      readonly kind: "stream";
      readonly chunks: AsyncIterable<Uint8Array>;
      readonly contentType: string;
    }
  /** Server-sent events; `open` may refuse by throwing TrubaError before it uses the output. */
  | { readonly kind: "events"; open(output: EventOutput): void };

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

/** Those at a path of a request, in the order of the table. */
export function routesAt(routes: readonly Route[], path: string): readonly Route[] {
  if (path !== "/" && path.split("/").includes("", 1)) return [];
  return routes.filter((route) => isAt(route.path, path));
}

/** Whether a request's path has the form of a route's. */
export function isAt(pattern: string, path: string): boolean {
  const [own, given] = [pattern.split("/"), path.split("/")];
  return (
    own.length === given.length && own.every((part, i) => part === given[i] || part[0] === "{")
  );
}

/** The decoded parameters of a path that {@link isAt} the pattern. Throws TrubaError BADVALUE. */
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
          `path has ${JSON.stringify(part.slice(0, 200))} in it, which is not encoded right`,
        );
      }
    }),
  );
}

/** The parameters of a path, in order. */
export function parametersOf(path: string): readonly string[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => String(name));
}
