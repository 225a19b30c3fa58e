/** Reads for dashboards: the search of queues, and the last hour's work. They need no majority. */
import * as z from "zod";
import { limits } from "../../../base/limits.ts";
import { queueFilters, queueSorts } from "../../../protocol/node-status.ts";
import type { ActivityRecorder } from "../../activity-recorder.ts";
import { searchQueues } from "../../queue-search.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";
import { verbSchemas } from "../verb-schemas.ts";
import { choice, count, flag, moment, object, text } from "../wire-fields.ts";

const searchQuery = object({
  match: text({ description: "a part of the name, in any case" }),
  only: choice(queueFilters, { description: "only such queues; dead: those with dead tasks" }),
  sort: choice(queueSorts, { description: "names ascend and numbers descend; default name" }),
  reverse: flag("in the opposite order"),
  offset: count({ description: "queues to skip", max: limits.queueSearchOffsetMaxCount }),
  count: count({ description: "at most so many; default 100", min: 1, max: limits.listMaxCount }),
}).partial();

const foundSchema = object({
  total: count({ description: "queues that match, on all pages", example: 1 }),
  queues: z.array(
    verbSchemas["queue.stats"].response.extend({
      unattended: flag(
        `tasks have been ready for ${limits.unattendedAfterMs / 1_000} s, and no worker has held one`,
      ),
    }),
  ),
  incomplete: flag("set if a partition did not answer").optional(),
});

const activityQuery = object({
  sinceMs: count({ description: "only intervals that end after this log time, in ms since 1970" }),
}).partial();

const series = (description: string) => z.array(count({ description }));
const workSchema = object({
  added: series("pushed, opened or started in the interval"),
  done: series("finished in the interval"),
  failed: series("failed deliveries of tasks or sessions; failed runs"),
  backlog: series("waiting for a worker at the end of the interval"),
});

const activitySchema = object({
  timesMs: z.array(moment("the end of each interval")),
  intervalMs: count({ description: "length of an interval", example: limits.activityIntervalMs }),
  tasks: workSchema,
  sessions: workSchema,
  runs: workSchema,
});

export function overviewRoutes(context: ServerContext, activity: ActivityRecorder): Route[] {
  return [
    {
      method: "GET",
      path: "/v1/queue-search",
      group: "queues",
      role: "read",
      summary: "Finds and sorts queues",
      description:
        "It needs no majority, and may lack the latest writes. The filter and the order `dead` count a queue's dead tasks and its dead letters.",
      query: searchQuery,
      answers: { 200: { description: "one page of the queues that match", json: foundSchema } },
      handle: async ({ query }) => jsonAnswer(await searchQueues(context, query)),
    },
    {
      method: "GET",
      path: "/v1/activity",
      group: "node",
      role: "read",
      summary: "The work of the whole cluster in the last hour",
      description: "This node keeps it in memory, from the opening of its HTTP port on.",
      query: activityQuery,
      answers: {
        200: { description: "one item per interval, oldest first", json: activitySchema },
      },
      handle: ({ query }) => jsonAnswer(activity.since(Number(query["sinceMs"] ?? 0))),
    },
  ];
}
