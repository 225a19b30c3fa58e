/** Dashboard routes: queue search and the last hour's activity. They need no majority. */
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
  match: text({ description: "case-insensitive substring of the name" }),
  only: choice(queueFilters, { description: "filter; dead selects queues with dead tasks" }),
  sort: choice(queueSorts, {
    description: "sort key; names ascend and numbers descend (default: name)",
  }),
  reverse: flag("reverse the sort order"),
  offset: count({ description: "queues to skip", max: limits.queueSearchOffsetMaxCount }),
  count: count({
    description: "maximum number of queues (default: 100)",
    min: 1,
    max: limits.listMaxCount,
  }),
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
  incomplete: flag("set if a partition did not respond").optional(),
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
      summary: "Search and sort queues",
      description:
        "Needs no majority, and may miss the latest writes. The `dead` filter and sort key count both a queue's dead tasks and its dead letters.",
      query: searchQuery,
      answers: { 200: { description: "one page of the queues that match", json: foundSchema } },
      handle: async ({ query }) => jsonAnswer(await searchQueues(context, query)),
    },
    {
      method: "GET",
      path: "/v1/activity",
      group: "node",
      role: "read",
      summary: "Get the cluster's activity over the last hour",
      description:
        "The history is kept in this node's memory, and starts when its HTTP port opens.",
      query: activityQuery,
      answers: {
        200: { description: "one item per interval, oldest first", json: activitySchema },
      },
      handle: ({ query }) => jsonAnswer(activity.since(Number(query["sinceMs"] ?? 0))),
    },
  ];
}
