/** `/v1/queues`. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { detached } from "../../../machines/owner.ts";
import type { Requests } from "../../../node/requests.ts";
import { verbs } from "../../../protocol/verbs.ts";
import { type HttpCall, type Route, jsonAnswer } from "../route.ts";
import { traceHeader } from "../trace-header.ts";
import { doRequest, routeMaker } from "../verb-routes.ts";
import { jsonRequestOf, verbSchemas } from "../verb-schemas.ts";
import { fromWire, toWire } from "../wire.ts";

export function queueRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests);
  const path = "/v1/queues/{queue}";
  const create = route("queue.create", `PUT ${path}`, "Makes a queue", {
    description: "If it is there with these settings, nothing is done; PATCH changes settings.",
    statuses: [201, 200],
  });
  return [
    route("queue.list", "GET /v1/queues", "Settings and counts of all queues, by name"),
    createRoute(requests, create),
    route("queue.alter", `PATCH ${path}`, "Alters the policies of a queue; null takes one away"),
    route("queue.stats", `GET ${path}`, "Settings and counts of a queue"),
    route("queue.delete", `DELETE ${path}`, "Deletes a queue with all its tasks", {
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
    route("queue.events", `GET ${path}/events`),
    route("queue.pop", `POST ${path}/pop`, "Takes tasks, for the time of a lease", {
      description:
        "With waitMs it waits for the first, without polling. A client that goes away gives up waiting, and what it did not get goes back at once.",
    }),
    route("queue.ack", `POST ${path}/ack`, "Tasks are done; they go"),
    route("queue.nack", `POST ${path}/nack`, "Gives tasks back to their old places"),
    route("queue.extend", `POST ${path}/extend`, "Leases begin anew"),
    route("queue.peek", `GET ${path}/peek`, "Looks at tasks without taking them"),
    route("queue.purge", `POST ${path}/purge`, "Drops tasks that nobody holds"),
    route("queue.pause", `POST ${path}/pause`, "Hands out nothing more, until it is resumed"),
    route("queue.resume", `POST ${path}/resume`, "Hands out again"),
    route("queue.revive", `POST ${path}/revive`, "Dead tasks wait again: one, or all"),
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

const pushed = verbSchemas["queue.push"];

/** All but the payload, which is the body. */
const rawQuery = pushed.request.omit({ queue: true, payload: true });
const jsonBody = jsonRequestOf("queue.push").omit({ queue: true });

/** A task may come as JSON, or its payload as it is: then the rest is in the query. */
function pushRoute(requests: Requests): Route {
  return {
    method: "POST",
    path: "/v1/queues/{queue}/tasks",
    group: "queues",
    role: "write",
    summary: "Adds a task",
    description:
      "In JSON the payload is `text`, or `payload` in base64. A body of another type is the payload as it is; the options then stand in the query.",
    parameters: { queue: pushed.request.shape.queue },
    query: rawQuery,
    headers: [traceHeader],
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
