/** Dashboard routes: queue search, workers, running tasks and activity. They need no majority. */
import { limits } from "../../../base/limits.ts";
import { type ValuesOf, count } from "../../../protocol/verbs/field.ts";
import {
  activity,
  foundQueues,
  queueActivity,
  queueGroups,
  queueSearch,
  queueWorkers,
  runningQuery,
  runningTasks,
} from "../../../protocol/overview.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import type { ActivityRecorder } from "../../status/activity-recorder.ts";
import { searchQueues } from "../../status/queue-search.ts";
import {
  activityOfQueue,
  groupsOfQueue,
  runningTasksOf,
  workersOfQueue,
} from "../../status/queue-status.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";

const sinceMs = count("only intervals that end after this log time, in ms since 1970").optional();
const { wait } = runningQuery;
// The name is not in the path, because a browser would rewrite one such as `..`.
const { queue } = verbs["queue.stats"].request;
const activityQuery = { queue, sinceMs };
const groupsQuery = { queue };
const workersQuery = { queue, wait };

export function overviewRoutes(context: ServerContext, recorder: ActivityRecorder): Route[] {
  return [
    {
      method: "GET",
      path: "/v1/queue-search",
      group: "queues",
      role: "read",
      summary: "Search and sort queues",
      description:
        "Needs no majority, and may miss the latest writes. The `dead` filter and sort key count both a queue's dead tasks and its dead letters.",
      query: queueSearch,
      answers: {
        200: {
          description: "one page of the queues that match",
          json: foundQueues,
        },
      },
      handle: async ({ query }) => jsonAnswer(await searchQueues(context, query)),
    },
    {
      method: "GET",
      path: "/v1/queue-activity",
      group: "queues",
      role: "read",
      summary: "Get a queue's activity over the last hour",
      description:
        "The history is kept in the memory of the queue's replicas, and starts at the checkpoint that they have loaded.",
      query: activityQuery,
      answers: { 200: { description: "one item per interval, oldest first", json: queueActivity } },
      errors: ["BADQUEUENAME", "NOQUEUE"],
      handle: async ({ query }) =>
        jsonAnswer(await activityOfQueue(context, query as ValuesOf<typeof activityQuery>)),
    },
    {
      method: "GET",
      path: "/v1/queue-groups",
      group: "queues",
      role: "read",
      summary: "List a queue's groups with the most waiting tasks",
      description: `Lists up to ${limits.listedGroupsMaxCount} groups that have waiting or leased tasks.`,
      query: groupsQuery,
      answers: { 200: { description: "the groups, largest first", json: queueGroups } },
      errors: ["BADQUEUENAME", "NOQUEUE"],
      handle: async ({ query }) =>
        jsonAnswer(await groupsOfQueue(context, (query as ValuesOf<typeof groupsQuery>).queue)),
    },
    {
      method: "GET",
      path: "/v1/queue-workers",
      group: "queues",
      role: "read",
      summary: "List a queue's workers at all nodes",
      description:
        "Lists the connections that wait for the queue's tasks or hold some. The reports of other nodes may be two seconds old.",
      query: workersQuery,
      answers: { 200: { description: "the workers, by node", json: queueWorkers } },
      errors: ["BADQUEUENAME", "NOQUEUE"],
      handle: async ({ query }) =>
        jsonAnswer(await workersOfQueue(context, query as ValuesOf<typeof workersQuery>)),
    },
    {
      method: "GET",
      path: "/v1/running-tasks",
      group: "queues",
      role: "read",
      summary: "List the running tasks of all queues",
      description:
        "Lists leased tasks, prefetched ones included, with their workers. Needs no majority.",
      query: runningQuery,
      answers: { 200: { description: "the tasks, longest first", json: runningTasks } },
      handle: async ({ query }) => jsonAnswer(await runningTasksOf(context, query)),
    },
    {
      method: "GET",
      path: "/v1/activity",
      group: "node",
      role: "read",
      summary: "Get the cluster's activity over the last hour",
      description:
        "The history is kept in this node's memory, and starts when its HTTP port opens.",
      query: { sinceMs },
      answers: {
        200: {
          description: "one item per interval, oldest first",
          json: activity,
        },
      },
      handle: ({ query }) => jsonAnswer(recorder.since(Number(query["sinceMs"] ?? 0))),
    },
  ];
}
