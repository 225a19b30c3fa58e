/**
 * `POST /v1/batch`: several writes as one, all or nothing (docs/reference/api.md#atomic-groups).
 */
import { must } from "../../../base/assert.ts";
import { errorTable } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { detached } from "../../../machines/owner.ts";
import { kindOf } from "../../../node/requests/request-operation.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import {
  type ValuesOf,
  anyJson,
  choice,
  list,
  map,
  object,
} from "../../../protocol/verbs/field.ts";
import type { AnyRequest } from "../../../protocol/verbs/requests.ts";
import { jsonFieldsOf, requestOf } from "../json-request.ts";
import { type HttpCall, type Route, jsonAnswer, jsonBody } from "../route.ts";
import { partitionVerbs, verbs } from "../../../protocol/verbs/verbs.ts";
import { traceHeader, withTrace } from "../trace-header.ts";
import { nestedFromWire } from "../wire.ts";

/** The verbs allowed in a group. */
const atomicVerbs = partitionVerbs.filter(
  (verb) => kindOf(verb) === "write" || verb === "record.get",
);

const anyObject = map(anyJson(""), "");

const member = object({
  verb: choice(atomicVerbs, "the verb to run"),
  request: anyObject.with({ help: "same as the body of POST /v1/{verb}" }),
});

const body = {
  requests: list(member).with({
    max: limits.groupMaxOperations,
    example: [
      {
        verb: "record.check",
        request: { key: "{order-7}0d5d3807-5fbf-4228-a657-5a091c4e497f", ifVersion: 12 },
      },
      { verb: "queue.push", request: { queue: "{order-7}emails", text: "hello" } },
    ],
  }),
};

/** A malformed request gets its own error; a failure on apply becomes the cause of EXECABORT. */
const formErrors = [...new Set(atomicVerbs.flatMap((verb) => verbs[verb].errors))].filter(
  (code) => errorTable[code].status === 400,
);

export function batchRoute(requests: Requests): Route {
  return {
    method: "POST",
    path: "/v1/batch",
    group: "groups",
    role: "write",
    summary: "Apply several writes atomically",
    description:
      "If any request or condition fails, nothing is applied. The error is EXECABORT, with the request's index and its error code as cause. If the database has several partitions, the keys must be on one of them.",
    body: jsonBody(body),
    headers: [traceHeader],
    once: true,
    answers: {
      200: {
        description: "one response per request, in order",
        json: {
          responses: list(anyObject).with({
            example: [{ version: 12 }, { task: 41, duplicate: false }],
          }),
        },
      },
    },
    errors: [...formErrors, "CROSSSLOT", "EXECABORT", "NOTSUPPORTED", "TOOLARGE"],
    handle: async (call) => {
      const asked = requestsOf(call);
      const context = { owner: detached, requestId: call.requestId };
      return jsonAnswer({ responses: await requests.atomic(asked, context) });
    },
  };
}

/** One object per verb, since `fromWire` keeps the check of each. */
const jsonFields = new Map(atomicVerbs.map((verb) => [verb, jsonFieldsOf(verb)]));

function requestsOf(call: HttpCall): readonly AnyRequest[] {
  const { requests } = call.json as ValuesOf<typeof body>;
  return requests.map(({ verb, request }, index) => {
    const values = nestedFromWire(
      must(jsonFields.get(verb)),
      request,
      `request ${index} (${verb}): `,
    );
    return withTrace(requestOf(verb, values), call);
  });
}
