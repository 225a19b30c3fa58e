/** Tasks and sessions as they come, by server-sent events. */
import * as z from "zod";
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Requests } from "../../../node/requests.ts";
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
import { kindName, queueName, verbSchemas } from "../verb-schemas.ts";
import { count, object } from "../wire-fields.ts";

const facts = { group: "subscriptions", role: "write" } as const;
const events = "text/event-stream";

const credit = count({
  description: "so many may be brought before more credit is given",
  max: limits.creditMaxCount,
  example: 64,
});

const ahead = count({
  description:
    "so much of the credit is for tasks that cannot start at once; only first deliveries use it",
  max: limits.creditMaxCount,
}).optional();

const stream = (what: string): string =>
  [
    `First the event \`subscription\` {id}; then \`${what}\`, each an array; at the end \`ended\`, a problem.`,
    "The event `notice` says that a held task was cancelled, or a held session removed or signalled.",
    "More credit is given by POST /v1/subscriptions/{id}/credit.",
    "What it brought and is not settled goes back when the connection ends; uncounted after DELETE /v1/subscriptions/{id}.",
  ].join(" ");

const { leaseMs } = verbSchemas["queue.pop"].request.shape;
const taskQuery = object({ credit, leaseMs, ahead });
const sessionQuery = object({
  kinds: z
    .array(kindName)
    .min(1)
    .max(limits.kindsMaxCount)
    .meta({ description: "kinds, joined by commas" }),
  credit,
});

const parameters = {
  id: z.string().meta({
    description: "id of the stream",
    examples: ["7f0a4a52-3f70-4d9e-9f5e-0c8f4a1f2b77"],
  }),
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
    // A refusal belongs in the status, and another node may just have made the queue or the kind.
    await requests.checkSubscription(source);
    return eventsAnswer((output) => subscriptions.open(subscribed, output));
  };
  return [
    {
      method: "GET",
      path: "/v1/queues/{queue}/tasks",
      ...facts,
      summary: "Tasks of a queue as they come",
      description: stream("tasks"),
      parameters: { queue: queueName },
      query: taskQuery,
      answers: eventAnswers,
      errors: ["BADQUEUENAME", "NOQUEUE"],
      handle: (call) => {
        const { takes } = requests;
        const query = call.query as z.infer<typeof taskQuery>;
        const queue = must(call.parameters["queue"]);
        return open(
          call,
          { queue },
          {
            event: "tasks",
            credit: query.credit,
            ahead: query.ahead,
            begin: (owner, lent, sink) =>
              takes.tasks({ queue, leaseMs: query.leaseMs, ...lent }, owner, sink),
          },
        );
      },
    },
    {
      method: "GET",
      path: "/v1/sessions/due",
      ...facts,
      summary: "Due sessions as they come",
      description: stream("sessions"),
      query: sessionQuery,
      answers: eventAnswers,
      errors: ["NOKIND"],
      handle: (call) => {
        const { takes } = requests;
        const { kinds, credit: wanted } = call.query as z.infer<typeof sessionQuery>;
        return open(
          call,
          { kinds },
          {
            event: "sessions",
            credit: wanted,
            begin: (owner, lent, sink) =>
              takes.sessions({ kinds, credit: lent.credit }, owner, sink),
          },
        );
      },
    },
    ...controlRoutes(subscriptions),
  ];
}

function controlRoutes(subscriptions: EventSubscriptions): readonly Route[] {
  return [
    {
      method: "POST",
      path: "/v1/subscriptions/{id}/credit",
      ...facts,
      summary: "A stream may bring so many more",
      parameters,
      body: {
        json: object({
          count: count({
            description: "so many more; 0 only with ahead",
            max: limits.creditMaxCount,
            example: 10,
          }),
          ahead,
        }),
        maxBytes: limits.httpBodyMaxBytes,
      },
      answers: {
        200: { description: "the credit that the stream has now", json: object({ credit }) },
      },
      errors: ["NOSUBSCRIPTION"],
      handle: (call) => {
        const more = call.json as { count: number; ahead?: number };
        if (more.count === 0 && more.ahead === undefined)
          throw new Refusal("BADVALUE", "count is 0; without ahead it must be at least 1");
        const id = must(call.parameters["id"]);
        return jsonAnswer({ credit: subscriptions.credit(id, more.count, more.ahead) });
      },
    },
    {
      method: "DELETE",
      path: "/v1/subscriptions/{id}",
      ...facts,
      summary: "A stream brings nothing more; its deliveries stay held while it is open",
      parameters,
      answers: { 204: { description: "done" } },
      errors: ["NOSUBSCRIPTION"],
      handle: (call) => {
        subscriptions.stop(must(call.parameters["id"]));
        return { status: 204, body: { kind: "none" } };
      },
    },
  ];
}

/**
 * Refuses a request for an embedded image or script. Browsers mark it by `Sec-Fetch-Dest`, older
 * ones by an `Accept` that names images.
 */
export function mustAcceptEvents({ headers }: HttpCall): void {
  const { accept, "sec-fetch-dest": use = "empty" } = headers;
  const takes = accept === undefined || /text\/event-stream|text\/\*|\*\/\*/.test(accept);
  const isEmbedded = accept?.includes("image/") === true && !accept.includes(events);
  if (takes && !isEmbedded && use === "empty") return;
  throw new Refusal(
    "BADVALUE",
    `Accept is ${JSON.stringify(accept)}; this address answers with ${events}`,
    {
      status: 406,
    },
  );
}
