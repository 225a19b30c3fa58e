/**
 * Routes that run one verb. Fields named in braces come from the path. The others come from the
 * query for GET and DELETE, and from the JSON body otherwise.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import type { ErrorCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Outcome } from "../../machines/outcome.ts";
import { detached } from "../../machines/owner.ts";
import { kindOf } from "../../node/request-operation.ts";
import type { Requests } from "../../node/requests.ts";
import type { AnyRequest, RequestOf, ResponseOf, Verb } from "../../protocol/requests.ts";
import { verbNames, verbs } from "../../protocol/verbs.ts";
import { consistencyOf, consistencyQuery } from "./consistency.ts";
import {
  type Answer,
  type HttpCall,
  type Method,
  type Route,
  type RouteGroup,
  jsonAnswer,
  parametersOf,
} from "./route.ts";
import { jsonRequestOf, verbSchemas } from "./verb-schemas.ts";
import { fromWire } from "./wire.ts";
import * as z from "zod";

/** The resource-style route of a verb. */
export interface VerbRoute<V extends Verb> {
  readonly verb: V;
  readonly method: Method;
  readonly path: string;
  readonly group: RouteGroup;
  readonly summary: string;
  readonly description?: string;
  /** Options of the verb that this route does not have. */
  readonly without?: readonly string[];
  /** The status of a good answer; 200 without it. */
  readonly statusOf?: (response: ResponseOf<V>) => number;
  /** Those that `statusOf` may give. */
  readonly statuses?: readonly number[];
  /** Turns a regular response of the verb into an HTTP error. */
  readonly refuse?: (response: ResponseOf<V>, request: RequestOf<V>) => TrubaError | undefined;
  readonly errors?: readonly ErrorCode[];
}

export function verbRoute<V extends Verb>(requests: Requests, parts: VerbRoute<V>): Route {
  const { verb, method, path, statuses = [200], without = [], refuse } = parts;
  const { response } = verbSchemas[verb];
  const names = parametersOf(path);
  const shape = jsonRequestOf(verb).shape as Readonly<Record<string, z.ZodType>>;
  const rest = z.strictObject(
    Object.fromEntries(
      Object.entries(shape).filter(([name]) => ![...names, ...without].includes(name)),
    ),
  );
  const inQuery = method === "GET" || method === "DELETE";
  const empty = Object.keys(rest.shape).length === 0;
  const optional = rest.safeParse({}).success;
  return {
    method,
    path,
    id: operationId(method, path),
    group: parts.group,
    role: kindOf(verb) === "read" ? "read" : "write",
    summary: parts.summary,
    ...(parts.description === undefined ? {} : { description: parts.description }),
    parameters: Object.fromEntries(names.map((name) => [name, shape[name] ?? z.string()])),
    ...(inQuery ? { query: rest } : {}),
    ...(kindOf(verb) === "read" && {
      query: (inQuery ? rest : z.looseObject({})).extend(consistencyQuery),
    }),
    ...(inQuery || empty
      ? {}
      : { body: { json: rest, optional, maxBytes: limits.httpBodyMaxBytes } }),
    once: isWrite(verb),
    answers: Object.fromEntries(
      statuses.map((status) => [status, { description: verbs[verb].answer, json: response }]),
    ),
    errors: [...verbs[verb].errors, ...(parts.errors ?? [])],
    handle: async (call) => {
      const { consistency: _, ...query } = call.query;
      const fields = {
        ...(inQuery ? query : (call.json as object | undefined)),
        ...call.parameters,
      };
      const asked = fromWire(verb, fields);
      return doRequest(requests, asked, call, (answered) => {
        const made = answered as ResponseOf<V>;
        const refused = refuse?.(made, asked.request);
        if (refused !== undefined) throw refused;
        return parts.statusOf?.(made) ?? statuses[0] ?? 200;
      });
    },
  };
}

/** `POST /v1/{verb}` for every verb. */
export function plainRoutes(requests: Requests): readonly Route[] {
  return verbNames.map((verb) => ({
    ...verbRoute(requests, {
      verb,
      method: "POST",
      path: `/v1/${verb}`,
      group: "verbs",
      summary: verbs[verb].help,
    }),
    id: verb,
  }));
}

/** Runs a request and answers it. Items handed to a disconnected client go back at once. */
export async function doRequest(
  requests: Requests,
  asked: AnyRequest,
  call: HttpCall,
  statusOf: (response: object) => number,
): Promise<Answer> {
  if (kindOf(asked.verb) !== "take") {
    const context = {
      owner: detached,
      requestId: call.requestId,
      signal: "waitMs" in asked.request ? call.signal : undefined,
      consistency: consistencyOf(call),
    };
    const response = await requests.call(asked.verb, asked.request, context);
    return jsonAnswer(response, statusOf(response));
  }
  const response = await take(requests, asked, call.signal);
  return {
    ...jsonAnswer(response, statusOf(response)),
    lost: () => giveBack(requests, asked, response),
  };
}

/** Waits no longer than its client. Rejects with the signal's reason. */
function take(requests: Requests, asked: AnyRequest, signal: AbortSignal): Promise<object> {
  return new Promise((resolve, reject) => {
    const context = { owner: detached };
    let giveUp: (() => void) | undefined;
    const abort = (): void => {
      // A take that does not wait completes anyway, and its items are then given back.
      if (giveUp === undefined) return;
      giveUp();
      reject(signal.reason as Error);
    };
    const settle = (_tag: number, outcome: Outcome): void => {
      offAbort(signal, abort);
      try {
        resolve(requests.response(asked.verb, outcome));
      } catch (error) {
        reject(error);
      }
    };
    onAbort(signal, abort);
    giveUp = requests.submit(asked.verb, asked.request, context, { settle }, 0);
    if (signal.aborted) abort();
  });
}

const forget = (): void => {};

/** Returns items as if never delivered. A failure is harmless, since the lease expires. */
function giveBack(requests: Requests, asked: AnyRequest, response: object): void {
  const context = { owner: detached };
  if (asked.verb === "queue.pop") {
    const { tasks } = response as ResponseOf<"queue.pop">;
    const { queue } = asked.request;
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    if (leases.length > 0)
      requests.call("queue.nack", { queue, leases, uncounted: true }, context).catch(forget);
  }
  if (asked.verb === "session.take") {
    const { sessions } = response as ResponseOf<"session.take">;
    for (const { session, epoch } of sessions)
      requests.call("session.store", { session, epoch, afterMs: 0 }, context).catch(forget);
  }
}

function isWrite(verb: Verb): boolean {
  const kind = kindOf(verb);
  return kind === "write" || kind === "admin";
}

/** `POST /v1/queues/{queue}/pop` → `post_queues_queue_pop`. */
function operationId(method: Method, path: string): string {
  return `${method.toLowerCase()}${path.replace("/v1", "").replaceAll(/[{}]/g, "").replaceAll(/[/.]/g, "_")}`;
}
