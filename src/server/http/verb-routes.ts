/**
 * Routes that run one verb. Fields named in braces come from the path. The others come from the
 * query for GET and DELETE, and from the JSON body otherwise.
 */
import { must } from "../../base/assert.ts";
import type { ErrorCode, TrubaError } from "../../base/errors.ts";
import { detached } from "../../machines/owner.ts";
import { kindOf } from "../../node/requests/request-operation.ts";
import type { Requests } from "../../node/requests/requests.ts";
import { choice, withoutFields } from "../../protocol/verbs/field.ts";
import type { AnyRequest, RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { type PartitionVerb, partitionVerbs, verbs } from "../../protocol/verbs/verbs.ts";
import { jsonFieldsOf, requestOf } from "./json-request.ts";
import { jsonValueFields, withJsonTexts, withJsonValues } from "./json-values.ts";
import {
  type Answer,
  type HttpCall,
  type Method,
  type Route,
  jsonAnswer,
  jsonBody,
  parametersOf,
} from "./route.ts";
import { takesTrace, traceHeader, withTrace } from "./trace-header.ts";

/** The ways in which a route differs from its verb. */
interface RouteOptions<V extends PartitionVerb> {
  readonly description?: string;
  /** Options of the verb that this route does not have. */
  readonly without?: readonly string[];
  /** Success statuses (default 200). The first is used, or 200 if `created` is false. */
  readonly statuses?: readonly number[];
  /** Turns a regular response of the verb into an HTTP error. */
  readonly refuse?: (response: ResponseOf<V>, request: RequestOf<V>) => TrubaError | undefined;
  readonly errors?: readonly ErrorCode[];
  /** Whether `json` fields appear as values instead of text in the body and the response. */
  readonly jsonAsValues?: boolean;
}

function verbRoute<V extends PartitionVerb>(
  requests: Requests,
  verb: V,
  address: `${Method} /${string}`,
  summary = verbs[verb].help,
  parts: RouteOptions<V> = {},
): Route {
  const { statuses = [200], without = [], refuse, jsonAsValues = false } = parts;
  const [method, path] = address.split(" ") as [Method, string];
  const { group, kind } = verbs[verb];
  const facts = verbs[verb];
  const request = jsonAsValues ? jsonValueFields(facts.request) : jsonFieldsOf(verb);
  const response = jsonAsValues ? jsonValueFields(facts.response) : facts.response;
  const names = parametersOf(path);
  const rest = withoutFields(request, ...names, ...without);
  const inQuery = method === "GET" || method === "DELETE";
  return {
    method,
    path,
    group,
    role: kind === "read" ? "read" : "write",
    summary,
    ...(parts.description === undefined ? {} : { description: parts.description }),
    parameters: Object.fromEntries(names.map((name) => [name, must(request[name])])),
    ...(inQuery ? { query: rest } : {}),
    // A retry that ignored an option would be another retry.
    ...(verb === "workflow.retry" && { query: {} }),
    ...(kind === "read" && {
      query: { ...(inQuery && rest), ...consistencyQuery },
      // A dry run that ignored `?from=` would describe another retry.
      ignoresUnknownQuery: !inQuery && verb !== "workflow.dryrun",
    }),
    ...(!inQuery && Object.keys(rest).length > 0 && { body: jsonBody(rest) }),
    ...(takesTrace(verb) && { headers: [traceHeader] }),
    once: kind === "write" || kind === "admin",
    answers: Object.fromEntries(
      statuses.map((status) => [status, { description: verbs[verb].answer, json: response }]),
    ),
    errors: [...verbs[verb].errors, ...(parts.errors ?? [])],
    handle: async (call) => {
      const fields = { ...(inQuery ? call.query : call.json), ...call.parameters };
      const asked = requestOf<PartitionVerb>(
        verb,
        jsonAsValues ? withJsonTexts(facts.request, fields) : fields,
      );
      const answer = await doRequest(requests, asked, call, (answered) => {
        const made = answered as ResponseOf<V>;
        const refused = refuse?.(made, asked.request);
        if (refused !== undefined) throw refused;
        return "created" in answered && answered.created === false ? 200 : must(statuses[0]);
      });
      if (!jsonAsValues || answer.body.kind !== "json") return answer;
      return jsonAnswer(withJsonValues(facts.response, answer.body.value), answer.status);
    },
  };
}

/** Returns {@link verbRoute} bound to one node's `requests`. */
export function routeMaker(requests: Requests, shared?: { readonly jsonAsValues: boolean }) {
  return <V extends PartitionVerb>(
    verb: V,
    address: `${Method} /${string}`,
    summary?: string,
    options?: RouteOptions<V>,
  ): Route => verbRoute(requests, verb, address, summary, { ...shared, ...options });
}

/** `POST /v1/{verb}` for every verb of the partitions. */
export function plainRoutes(requests: Requests): readonly Route[] {
  return partitionVerbs.map((verb) => ({
    ...verbRoute(requests, verb, `POST /v1/${verb}`),
    group: "verbs",
    id: verb,
  }));
}

/** Runs a request. Items taken for a client that has disconnected are released immediately. */
export async function doRequest(
  requests: Requests,
  asked: AnyRequest,
  call: HttpCall,
  statusOf: (response: object) => number,
): Promise<Answer> {
  const { verb, request } = withTrace(asked, call);
  const response = await requests.call(verb, request, {
    owner: detached,
    requestId: call.requestId,
    signal: "waitMs" in request || verb === "workflow.ask" ? call.signal : undefined,
    consistency: consistencyOf(call),
  });
  const answer = jsonAnswer(response, statusOf(response));
  if (kindOf(verb) !== "take") return answer;
  return { ...answer, lost: () => requests.takes.giveBack(request, response) };
}

/** The query parameter that every partition read accepts. */
export const consistencyQuery = {
  consistency: choice(
    ["linearizable", "local"],
    "local reads this node's replica, which may lag; a miss is confirmed with the leader",
  ).optional(),
};

export function consistencyOf({ query }: HttpCall): "linearizable" | "local" {
  return query["consistency"] === "local" ? "local" : "linearizable";
}
