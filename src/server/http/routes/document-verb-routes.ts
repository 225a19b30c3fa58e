/** `POST /v1/doc.*` for every document verb, and the routes for history, members and links. */
import { must } from "../../../base/assert.ts";
import { present } from "../../../base/present.ts";
import type { DocumentService } from "../../../documents/vocabulary.ts";
import { detached } from "../../../machines/owner.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { document as documentName, source } from "../../../protocol/verbs/document-results.ts";
import { documentVerbNames, documentVerbs } from "../../../protocol/verbs/document-verbs.ts";
import type { Fields } from "../../../protocol/verbs/field.ts";
import type { DocumentVerb } from "../../../protocol/verbs/requests.ts";
import type { VerbFacts } from "../../../protocol/verbs/verb-facts.ts";
import {
  conflictsQuery,
  evictionResponse,
  historyQuery,
  linksResponse,
} from "../document-route-fields.ts";
import { requestOf } from "../json-request.ts";
import { type Answer, type Route, jsonAnswer, jsonBody } from "../route.ts";

const parameters = { name: documentName };

export function documentVerbRoutes(
  requests: Requests,
  documents: DocumentService,
): readonly Route[] {
  return [
    {
      ...readRoute(requests, "history", historyQuery),
      description: "A page ends early if its patches are large; continue from `next`.",
    },
    readRoute(requests, "conflicts", conflictsQuery),
    readRoute(requests, "status"),
    {
      method: "GET",
      path: "/v1/document-links",
      group: "documents",
      role: "read",
      summary: "Connections to other nodes",
      answers: { 200: { description: "the current connections", json: linksResponse } },
      handle: () => jsonAnswer({ links: documents.links() }),
    },
    evictRoute(documents),
    ...documentVerbNames.map((verb) => postRoute(requests, verb)),
  ];
}

/** The parts of a route that come from the verb table. */
function describe(verb: DocumentVerb): Pick<Route, "role" | "summary" | "answers" | "errors"> {
  const { kind, role, help, answer, response, errors }: VerbFacts = documentVerbs[verb];
  const answers = { 200: { description: answer, json: response } };
  return { role: role ?? (kind === "read" ? "read" : "write"), summary: help, answers, errors };
}

/** As for other verbs, the request id is the `Idempotency-Key` header. */
function postRoute(requests: Requests, verb: DocumentVerb): Route {
  const { requestId, ...fields }: VerbFacts["request"] = documentVerbs[verb].request;
  return {
    ...describe(verb),
    method: "POST",
    path: `/v1/${verb}`,
    id: verb,
    group: "verbs",
    body: jsonBody(fields),
    once: requestId !== undefined,
    handle: async (call) => {
      const request = { ...call.json, ...present({ requestId: call.requestId }) };
      return respond(requests, verb, request, call.signal);
    },
  };
}

function readRoute(
  requests: Requests,
  part: "history" | "conflicts" | "status",
  query?: Fields,
): Route {
  return {
    ...describe(`doc.${part}`),
    ...present({ query }),
    method: "GET",
    path: `/v1/documents/{name}/${part}`,
    group: "documents",
    parameters,
    handle: async (call) => {
      const request = { ...call.query, document: call.parameters["name"] };
      return respond(requests, `doc.${part}`, request, call.signal);
    },
  };
}

async function respond(
  requests: Requests,
  verb: DocumentVerb,
  fields: Readonly<Record<string, unknown>>,
  signal: AbortSignal,
): Promise<Answer> {
  const context = { owner: detached, signal, isRemote: true };
  return jsonAnswer(await requests.call(verb, requestOf(verb, fields).request, context));
}

function evictRoute(documents: DocumentService): Route {
  return {
    ...describe("doc.evict"),
    method: "POST",
    path: "/v1/documents/{name}/evict",
    group: "documents",
    description:
      "All nodes then reject its transactions beyond those that the remaining members hold. Responds when those members agree on the cut. Disconnecting earlier does not cancel the eviction.",
    parameters,
    body: jsonBody({ source }),
    answers: { 200: { description: "the members have agreed", json: evictionResponse } },
    handle: async (call) => {
      const { source: gone } = call.json as { source: string };
      const name = must(call.parameters["name"]);
      return jsonAnswer({ source: gone, cut: await documents.evict(name, gone, call.signal) });
    },
  };
}
