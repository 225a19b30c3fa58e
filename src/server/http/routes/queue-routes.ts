/** `/v1/queues`. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { detached } from "../../../machines/owner.ts";
import type { Requests } from "../../../node/requests.ts";
import type { Verb } from "../../../protocol/requests.ts";
import { type HttpCall, type Route, jsonAnswer } from "../route.ts";
import { verbs } from "../../../protocol/verbs.ts";
import { type VerbRoute, doRequest, verbRoute } from "../verb-routes.ts";
import { jsonRequestOf, verbSchemas } from "../verb-schemas.ts";
import { fromWire, toWire } from "../wire.ts";

export function queueRoutes(requests: Requests): readonly Route[] {
  const route = <V extends Verb>(parts: Omit<VerbRoute<V>, "group">): Route =>
    verbRoute(requests, { ...parts, group: "queues" });
  return [
    route({
      verb: "queue.list",
      method: "GET",
      path: "/v1/queues",
      summary: "Settings and counts of all queues, by name",
    }),
    createRoute(
      requests,
      route({
        verb: "queue.create",
        method: "PUT",
        path: "/v1/queues/{queue}",
        summary: "Makes a queue",
        description: "If it is there with these settings, nothing is done; PATCH changes settings.",
        statuses: [201, 200],
        statusOf: ({ created }) => (created ? 201 : 200),
      }),
    ),
    route({
      verb: "queue.alter",
      method: "PATCH",
      path: "/v1/queues/{queue}",
      summary: "Alters the policies of a queue; null takes one away",
    }),
    route({
      verb: "queue.stats",
      method: "GET",
      path: "/v1/queues/{queue}",
      summary: "Settings and counts of a queue",
    }),
    route({
      verb: "queue.delete",
      method: "DELETE",
      path: "/v1/queues/{queue}",
      summary: "Deletes a queue with all its tasks",
      errors: ["NOQUEUE"],
      refuse: ({ deleted }, { queue }) =>
        deleted
          ? undefined
          : new TrubaError("NOQUEUE", `there is no queue ${JSON.stringify(queue)}`),
    }),
    pushRoute(requests),
    ...taskRoutes.map(([verb, method, path]) =>
      route({ verb, method, path: `/v1/queues/{queue}/${path}`, summary: verbs[verb].help }),
    ),
    route({
      verb: "queue.pop",
      method: "POST",
      path: "/v1/queues/{queue}/pop",
      summary: "Takes tasks, for the time of a lease",
      description:
        "With waitMs it waits for the first, without polling. A client that goes away gives up waiting, and what it did not get goes back at once.",
    }),
    ...(["ack", "nack", "extend"] as const).map((word) =>
      route({
        verb: `queue.${word}`,
        method: "POST",
        path: `/v1/queues/{queue}/${word}`,
        summary: settlingSummaries[word],
      }),
    ),
    route({
      verb: "queue.peek",
      method: "GET",
      path: "/v1/queues/{queue}/peek",
      summary: "Looks at tasks without taking them",
    }),
    ...(["purge", "pause", "resume", "revive"] as const).map((word) =>
      route({
        verb: `queue.${word}`,
        method: "POST",
        path: `/v1/queues/{queue}/${word}`,
        summary: managingSummaries[word],
      }),
    ),
  ];
}

const taskRoutes = [
  ["queue.pushmany", "POST", "pushmany"],
  ["queue.task", "GET", "task"],
  ["queue.cancel", "POST", "cancel"],
  ["queue.move", "POST", "move"],
  ["queue.progress", "POST", "progress"],
  ["queue.events", "GET", "events"],
] as const;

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
        const found = toWire({ concurrency: null, rate: null, keepMs: null, ...stats }) as Readonly<
          Record<string, unknown>
        >;
        const wanted: Readonly<Record<string, unknown>> = {
          implementation: "fifo",
          order: "lowest",
          ...(call.json as object),
        };
        const other = Object.entries(wanted).find(
          ([name, value]) => name in found && String(found[name]) !== String(value),
        );
        if (other === undefined) return jsonAnswer({ created: false });
        const [name] = other;
        const text = `there is a queue ${JSON.stringify(queue)}, and its ${name} is ${String(found[name])}`;
        throw new TrubaError("QUEUEEXISTS", `${text}; PATCH changes what can be changed`);
      }
    },
  };
}

const settlingSummaries = {
  ack: "Tasks are done; they go",
  nack: "Gives tasks back to their old places",
  extend: "Leases begin anew",
} as const;

const managingSummaries = {
  purge: "Drops tasks that nobody holds",
  pause: "Hands out nothing more, until it is resumed",
  resume: "Hands out again",
  revive: "Dead tasks wait again: one, or all",
} as const;

const pushed = verbSchemas["queue.push"];

/** All but the payload, which is the body. */
const rawQuery = pushed.request.omit({ queue: true, payload: true });
const jsonBody = jsonRequestOf("queue.push").omit({ queue: true });

/** A task may come as JSON, or its payload as it is: then the rest is in the query. */
function pushRoute(requests: Requests): Route {
  return {
    method: "POST",
    path: "/v1/queues/{queue}/tasks",
    id: "post_queues_queue_tasks",
    group: "queues",
    role: "write",
    summary: "Adds a task",
    description:
      "In JSON the payload is `text`, or `payload` in base64. A body of another type is the payload as it is; the options then stand in the query.",
    parameters: { queue: pushed.request.shape.queue },
    query: rawQuery,
    body: { json: jsonBody, raw: "the payload as it is", maxBytes: limits.httpBodyMaxBytes },
    once: true,
    answers: {
      201: { description: "the task", json: pushed.response },
      200: { description: "the dedup id was known; the task pushed then", json: pushed.response },
    },
    errors: verbs["queue.push"].errors,
    handle: (call) =>
      doRequest(requests, fromWire("queue.push", pushFields(call)), call, (response) =>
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
      `${inQuery} stands in the query; with a body of JSON it belongs there`,
    );
  return { ...(call.json as object), ...call.parameters };
}
