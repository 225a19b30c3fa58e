/** `/v1/queues`. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { without } from "../../../base/present.ts";
import { policyDefaults } from "../../../protocol/verbs/queue-policies.ts";
import { priorityNames } from "../../../protocol/verbs/requests.ts";
import { detached } from "../../../machines/owner.ts";
import { includesPriorities } from "../../../machines/queues/queue-priorities.ts";
import { checkedRules } from "../../../machines/queues/queue-settings-check.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { withoutFields } from "../../../protocol/verbs/field.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import { jsonFieldsOf, requestOf } from "../json-request.ts";
import { type HttpCall, type Route, jsonAnswer } from "../route.ts";
import { traceHeader } from "../trace-header.ts";
import { doRequest, routeMaker } from "../verb-routes.ts";
import { toWire } from "../wire.ts";

export function queueRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests);
  const path = "/v1/queues/{queue}";
  const create = route("queue.create", `PUT ${path}`, "Create a queue", {
    description:
      "Does nothing if the queue already exists with these settings. Use PATCH to change settings.",
    statuses: [201, 200],
  });
  return [
    route("queue.list", "GET /v1/queues", "List queues by name, with their settings and counts"),
    createRoute(requests, create),
    route(
      "queue.alter",
      `PATCH ${path}`,
      "Change a queue's policies, or add priorities; null clears a policy",
    ),
    route("queue.stats", `GET ${path}`, "Get a queue's settings and counts"),
    route("queue.delete", `DELETE ${path}`, "Delete a queue and all its tasks", {
      errors: ["NOQUEUE"],
      refuse: ({ deleted }, { queue }) =>
        deleted
          ? undefined
          : new TrubaError("NOQUEUE", `there is no queue ${JSON.stringify(queue)}`),
    }),
    pushRoute(requests),
    route("queue.pushmany", `POST ${path}/pushmany`),
    route("queue.task", `GET ${path}/task`),
    route("queue.cancel", `POST ${path}/cancel`),
    route("queue.move", `POST ${path}/move`),
    route("queue.progress", `POST ${path}/progress`),
    route("queue.update", `POST ${path}/update`),
    route("queue.events", `GET ${path}/events`),
    route("queue.pop", `POST ${path}/pop`, "Lease tasks from a queue", {
      description:
        "With waitMs, blocks until a task is available. If the client disconnects, the wait ends and undelivered tasks return to the queue immediately.",
    }),
    route("queue.ack", `POST ${path}/ack`, "Acknowledge tasks as done and remove them"),
    route("queue.nack", `POST ${path}/nack`, "Return tasks to their original positions"),
    route("queue.extend", `POST ${path}/extend`, "Renew task leases"),
    route("queue.peek", `GET ${path}/peek`, "List or search tasks without leasing them"),
    route("queue.purge", `POST ${path}/purge`, "Delete tasks that are not leased"),
    route("queue.pause", `POST ${path}/pause`, "Pause delivery from a queue"),
    route("queue.resume", `POST ${path}/resume`, "Resume delivery from a queue"),
    route("queue.retry", `POST ${path}/retry`, "Make all tasks that wait for a retry due"),
    route("queue.revive", `POST ${path}/revive`, "Requeue one dead task, those that match, or all"),
  ];
}

/** PUT is idempotent (RFC 9110 §9.2.2), so a program can create its queues at each start. */
function createRoute(requests: Requests, route: Route): Route {
  return {
    ...route,
    handle: async (call) => {
      try {
        return await route.handle(call);
      } catch (error) {
        if (!(error instanceof TrubaError) || error.code !== "QUEUEEXISTS") throw error;
        const queue = must(call.parameters["queue"]);
        const stats = await requests.call("queue.stats", { queue }, { owner: detached });
        const found = toWire({ ...without(policyDefaults, "ratePeriodMs"), ...stats }) as Readonly<
          Record<string, unknown>
        >;
        const wanted: Readonly<Record<string, unknown>> = {
          implementation: "fifo",
          order: "lowest",
          ...call.json,
        };
        const { request } = requestOf("queue.create", { ...call.json, queue });
        const accepted = new Set<string>(
          includesPriorities(stats, checkedRules(request)) ? priorityNames : [],
        );
        const other = Object.entries(wanted).find(
          ([name, value]) =>
            name in found && !accepted.has(name) && String(found[name]) !== String(value),
        );
        if (other === undefined) return jsonAnswer({ created: false });
        const [name] = other;
        const text = `queue ${JSON.stringify(queue)} already exists, and its ${name} is ${String(found[name])}`;
        throw new TrubaError(
          "QUEUEEXISTS",
          `${text}; use PATCH to change its policies or add priorities`,
        );
      }
    },
  };
}

const pushed = verbs["queue.push"];

/** All push fields except the payload, which is the body. */
const rawQuery = withoutFields(pushed.request, "queue", "payload");
const jsonBody = withoutFields(jsonFieldsOf("queue.push"), "queue");

/** Accepts a task as JSON, or as a raw payload with the options in the query string. */
function pushRoute(requests: Requests): Route {
  return {
    method: "POST",
    path: "/v1/queues/{queue}/tasks",
    group: "queues",
    role: "write",
    summary: "Add a task to a queue",
    description:
      "In a JSON body, give the payload as `text`, or as base64 in `payload`. A body of any other content type is the raw payload, and the options go in the query string.",
    parameters: { queue: pushed.request.queue },
    query: rawQuery,
    headers: [traceHeader],
    body: { json: jsonBody, raw: "the raw payload", maxBytes: limits.httpBodyMaxBytes },
    once: true,
    answers: {
      201: { description: "the task", json: pushed.response },
      200: {
        description: "the existing task with the same dedup id or key",
        json: pushed.response,
      },
    },
    errors: verbs["queue.push"].errors,
    handle: (call) =>
      doRequest(requests, requestOf("queue.push", pushFields(call)), call, (response) =>
        "duplicate" in response && response.duplicate === true ? 200 : 201,
      ),
  };
}

function pushFields(call: HttpCall): Readonly<Record<string, unknown>> {
  if (call.json === undefined)
    return { ...call.query, ...call.parameters, payload: call.bytes ?? Buffer.alloc(0) };
  const [inQuery] = Object.keys(call.query);
  if (inQuery !== undefined)
    throw new TrubaError(
      "BADVALUE",
      `${inQuery} is in the query string; with a JSON body it must be in the body`,
    );
  return { ...call.json, ...call.parameters };
}
