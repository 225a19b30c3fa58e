/** Routes that stream tasks and sessions as server-sent events. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { type ValuesOf, count, flag, text } from "../../../protocol/verbs/field.ts";
import { cautiousHelp, confirmsHelp, detachedHelp } from "../../../protocol/verbs/queue-fields.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import { requestOf } from "../json-request.ts";
import { Refusal } from "../problem.ts";
import {
  type Answer,
  type HttpCall,
  type Route,
  eventAnswers,
  eventsAnswer,
  jsonAnswer,
} from "../route.ts";
import type { EventSubscriptions, Subscribed } from "../subscriptions.ts";

const facts = { group: "subscriptions", role: "write" } as const;
const events = "text/event-stream";

const credit = count("number of items to deliver before more credit is needed", {
  max: limits.creditMaxCount,
  example: 64,
});

const ahead = count("part of the credit reserved for prefetching; only first deliveries use it", {
  max: limits.creditMaxCount,
}).optional();

const reclaims = flag(
  "if the stream breaks, or the node stops or dies, reserve held items for the client to reclaim",
).optional();

const isolates = flag(
  "deliver work that must run alone provisionally; the worker then sends begin before it starts",
).optional();

const confirms = flag(
  `${confirmsHelp}. After the notice late, the stream delivers nothing until it gets a request for credit`,
).optional();

const reserve = flag(
  "after reclaims=true: reserve the held items when the stream closes",
).optional();

const working = flag(
  "the held items are still being worked on, so they count as lost if the stream closes before a plain DELETE",
).optional();

const confirm = flag("send the event stopped once no more items will arrive").optional();

const stream = (what: string): string =>
  [
    `The first event is \`subscription\` {id}. Each \`${what}\` event contains an array. The last event, \`ended\`, contains problem details.`,
    "The event `notice` says that a held task was cancelled or is being stopped, that prefetched tasks are recalled, or that a held session was removed or signalled.",
    "Add credit with POST /v1/subscriptions/{id}/credit.",
    "Unfinished items are released when the connection closes. After DELETE /v1/subscriptions/{id}, they do not count as delivered.",
  ].join(" ");

const { leaseMs } = verbs["queue.pop"].request;
const name = text("a name for the list of the queue's workers").optional();
const cautious = flag(cautiousHelp).optional();
const detached = flag(detachedHelp).optional();
const taskQuery = {
  credit,
  leaseMs,
  ahead,
  cautious,
  reclaims,
  name,
  isolates,
  detached,
  confirms,
};
const sessionQuery = {
  kinds: verbs["session.take"].request.kinds,
  credit,
  reclaims,
  isolates,
  confirms,
};

const parameters = {
  id: text("id of the stream", { example: "7f0a4a52-3f70-4d9e-9f5e-0c8f4a1f2b77" }),
};

export function subscriptionRoutes(
  requests: Requests,
  subscriptions: EventSubscriptions,
): readonly Route[] {
  const open = async (
    call: HttpCall,
    source: Parameters<Requests["checkSubscription"]>[0],
    subscribed: Subscribed,
  ): Promise<Answer> => {
    mustAcceptEvents(call);
    // Check first so that an error sets the HTTP status. Another node may have just created the
    // queue or kind.
    await requests.checkSubscription(source);
    return eventsAnswer((output) => subscriptions.open(subscribed, output));
  };
  return [
    {
      method: "GET",
      path: "/v1/queues/{queue}/tasks",
      ...facts,
      summary: "Subscribe to a queue's tasks",
      description: stream("tasks"),
      parameters: { queue: verbs["queue.pop"].request.queue },
      query: taskQuery,
      answers: eventAnswers,
      errors: ["BADQUEUENAME", "NOQUEUE"],
      handle: (call) => {
        const { takes } = requests;
        const query = call.query as ValuesOf<typeof taskQuery>;
        const queue = must(call.parameters["queue"]);
        return open(
          call,
          { queue },
          {
            event: "tasks",
            credit: query.credit,
            ahead: query.ahead,
            reclaims: query.reclaims,
            confirms: query.confirms,
            from: { address: call.remoteHost, ...agentFacts(call.headers["user-agent"]) },
            begin: (owner, lent, sink) =>
              takes.tasks(
                {
                  queue,
                  leaseMs: query.leaseMs,
                  name: query.name,
                  isolates: query.isolates,
                  confirms: query.confirms,
                  cautious: query.cautious,
                  detached: query.detached,
                  ...lent,
                },
                owner,
                sink,
              ),
          },
        );
      },
    },
    {
      method: "GET",
      path: "/v1/sessions/due",
      ...facts,
      summary: "Subscribe to due sessions",
      description: stream("sessions"),
      query: sessionQuery,
      answers: eventAnswers,
      errors: ["NOKIND"],
      handle: (call) => {
        const { takes } = requests;
        const { kinds, ...wanted } = call.query as ValuesOf<typeof sessionQuery>;
        return open(
          call,
          { kinds },
          {
            event: "sessions",
            ...wanted,
            begin: (owner, lent, sink) =>
              takes.sessions(
                {
                  kinds,
                  credit: lent.credit,
                  isolates: wanted.isolates,
                  confirms: wanted.confirms,
                },
                owner,
                sink,
              ),
          },
        );
      },
    },
    ...controlRoutes(requests, subscriptions),
    ...reclaimRoutes(requests, subscriptions),
  ];
}

function reclaimRoutes(requests: Requests, subscriptions: EventSubscriptions): readonly Route[] {
  return (["queue.reclaim", "session.reclaim"] as const).map((verb) => ({
    method: "POST",
    path: `/v1/subscriptions/{id}/${verb}`,
    ...facts,
    summary: `Make this stream the holder of ${verb === "queue.reclaim" ? "leased tasks" : "an active session"}`,
    parameters,
    body: { json: verbs[verb].request, maxBytes: limits.httpBodyMaxBytes },
    answers: { 200: { description: verbs[verb].answer, json: verbs[verb].response } },
    errors: ["NOSUBSCRIPTION", ...verbs[verb].errors],
    handle: async (call) => {
      const owner = subscriptions.ownerOf(must(call.parameters["id"]));
      const { request } = requestOf(verb, must(call.json));
      return jsonAnswer(await requests.call(verb, request, { owner }));
    },
  }));
}

function controlRoutes(requests: Requests, subscriptions: EventSubscriptions): readonly Route[] {
  return [
    {
      method: "POST",
      path: "/v1/subscriptions/{id}/credit",
      ...facts,
      summary: "Add credit to a subscription",
      parameters,
      body: {
        json: {
          count: count("credit to add", {
            max: limits.creditMaxCount,
            example: 10,
          }),
          ahead,
        },
        maxBytes: limits.httpBodyMaxBytes,
      },
      answers: { 200: { description: "the subscription's current credit", json: { credit } } },
      errors: ["NOSUBSCRIPTION"],
      handle: (call) => {
        const more = call.json as { count: number; ahead?: number };
        const id = must(call.parameters["id"]);
        return jsonAnswer({ credit: subscriptions.credit(id, more.count, more.ahead) });
      },
    },
    {
      method: "DELETE",
      path: "/v1/subscriptions/{id}",
      ...facts,
      summary: "Stop deliveries; delivered items stay held until the stream closes",
      parameters,
      query: { reserve, working, confirm },
      answers: { 204: { description: "done" } },
      errors: ["NOSUBSCRIPTION"],
      handle: (call) => {
        const id = must(call.parameters["id"]);
        if (call.query["reserve"] === true)
          requests.owners.expectReconnect(subscriptions.ownerOf(id));
        subscriptions.stop(id, call.query["working"] === true);
        if (call.query["confirm"] === true) subscriptions.confirmStop(id);
        return { status: 204, body: { kind: "none" } };
      },
    },
  ];
}

/**
 * Rejects a request for an embedded image or script. Browsers mark it by `Sec-Fetch-Dest`, older
 * ones by an `Accept` that names images.
 */
export function mustAcceptEvents({ headers }: HttpCall): void {
  const { accept, "sec-fetch-dest": use = "empty" } = headers;
  const acceptsEvents = accept === undefined || /text\/event-stream|text\/\*|\*\/\*/.test(accept);
  const isEmbedded = accept?.includes("image/") === true && !accept.includes(events);
  if (acceptsEvents && !isEmbedded && use === "empty") return;
  throw new Refusal(
    "BADVALUE",
    `Accept is ${JSON.stringify(accept)}; this route responds with ${events}`,
    {
      status: 406,
    },
  );
}

/** Truba's client outside a browser sends `truba (pid@host)`. */
function agentFacts(agent = ""): { client: string } | { process: string } {
  const label = /^truba \((.+)\)$/.exec(agent)?.[1];
  return label === undefined ? { client: agent } : { process: label };
}
