/** Dashboard routes: queue search and the last hour's activity. They need no majority. */
import { count } from "../../../protocol/field.ts";
import { activity, foundQueues, queueSearch } from "../../../protocol/overview.ts";
import type { ActivityRecorder } from "../../activity-recorder.ts";
import { searchQueues } from "../../queue-search.ts";
import type { ServerContext } from "../../server-context.ts";
import { type Route, jsonAnswer } from "../route.ts";

const sinceMs = count("only intervals that end after this log time, in ms since 1970").optional();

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
