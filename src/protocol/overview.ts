/** The requests and responses of the routes for dashboards. */
import { limits } from "../base/limits.ts";
import { type ValuesOf, choice, count, flag, list, moment, object, text } from "./verbs/field.ts";
import { queue, running, stats } from "./verbs/queue-fields.ts";

const workSeries = {
  added: list(count("pushed, opened or started in the interval")),
  done: list(count("finished in the interval")),
  failed: list(count("failed deliveries of tasks or sessions; failed runs")),
  backlog: list(count("waiting for a worker at the end of the interval")),
};

/** The cluster's activity in the last hour. Each list has one item per interval, oldest first. */
export const activity = {
  timesMs: list(moment("the end of each interval")),
  intervalMs: count("length of an interval", { example: limits.activityIntervalMs }),
  tasks: object(workSeries),
  sessions: object(workSeries),
  runs: object(workSeries),
};

const durationSeries = {
  p50Ms: list(count("median in ms; null for an interval without any").orNull()),
  p95Ms: list(count("95th percentile in ms").orNull()),
};

export const queueActivity = {
  timesMs: activity.timesMs,
  intervalMs: activity.intervalMs,
  tasks: activity.tasks,
  wait: object(durationSeries, "time from due to delivered").optional(),
  run: object(durationSeries, "time from delivered to done or failed").optional(),
  incomplete: flag("set if the queue's partition did not respond").optional(),
};

export const queueGroups = {
  total: count("groups with unfinished tasks", { example: 1 }),
  groups: list(
    object({
      group: text("its name"),
      waiting: count("its waiting tasks", { example: 1 }),
      leased: count("its leased tasks"),
    }),
    "the groups with the most waiting tasks, largest first",
  ),
  incomplete: flag("set if the queue's partition did not respond").optional(),
};

const worker = {
  node: text("the node that the worker is connected to"),
  holder: text("the id of its connection, as queue.peek reports it with holders"),
  via: choice(
    ["resp", "http", "embedded", "handler", "detached"],
    "handler is an HTTP handler; detached stands for all waiting pops that have no holder",
  ),
  address: text("the client's address, as the node sees it").optional(),
  client: text("the connection's name, or the User-Agent of a stream").optional(),
  process: text("the client's process id and host, such as 4711@web-1").optional(),
  name: text("the names of its subscriptions, separated by commas").optional(),
  sinceMs: moment("when the connection first asked any queue for tasks").optional(),
  lateSinceMs: moment(
    "set while it is stuck: when it missed a renewal or a timeout, without a request since",
  ).optional(),
  waits: count("its subscriptions and waiting pops; with 0, it only holds tasks"),
  held: count("tasks that it holds, prefetched ones included; absent if unknown").optional(),
};

export const queueWorkers = {
  workers: list(object(worker), "one for each connection"),
  unlistedCount: count(`workers beyond the first ${limits.workersShownMaxCount} of each node`),
  otherHeld: count("leased tasks that count for no listed worker; absent if unknown").optional(),
  unreportedNodes: list(text("a node whose workers are missing from the list")),
};

const runningTask = {
  queue,
  ...running,
  name: text("the task's name").optional(),
  deliveries: count("number of deliveries so far, including this one"),
  holder: text("the id of the connection that holds it, or detached, or reserved"),
  node: worker.node.optional(),
  via: worker.via.optional(),
  address: worker.address,
  client: worker.client,
  process: worker.process,
  lateSinceMs: worker.lateSinceMs,
};

export const runningQuery = {
  count: count("maximum number of tasks (default: 100)", {
    min: 1,
    max: limits.runningTasksMaxCount,
  }).optional(),
  wait: flag("wait a few seconds for the other nodes' reports (default: true)").optional(),
};

export const runningTasks = {
  total: count("leased tasks of all queues", { example: 1 }),
  tasks: list(object(runningTask), "longest first; with their connections, as far as known"),
  incomplete: flag("set if a partition did not respond").optional(),
};

export const queueSorts = [
  "name",
  "waiting",
  "delayed",
  "leased",
  "dead",
  "bytes",
  "wait",
  "trouble",
] as const;
export const queueFilters = ["dead", "unattended", "paused", "troubled"] as const;

export const queueSearch = {
  match: text("case-insensitive substring of the name").optional(),
  only: choice(
    queueFilters,
    "filter; dead selects queues with dead tasks, and troubled the late or failing ones",
  ).optional(),
  sort: choice(
    queueSorts,
    "sort key; names ascend and numbers descend; trouble puts failing queues first, then late ones, then the rest by wait (default: name)",
  ).optional(),
  reverse: flag("reverse the sort order").optional(),
  offset: count("queues to skip", { max: limits.queueSearchOffsetMaxCount }).optional(),
  count: count("maximum number of queues (default: 100)", {
    min: 1,
    max: limits.listMaxCount,
  }).optional(),
};

const unattended = flag(
  `tasks have been ready for ${limits.unattendedAfterMs / 1_000} s, and no worker has held one`,
);

export const foundQueues = {
  total: count("queues that match, on all pages", { example: 1 }),
  queues: list(object({ ...stats, unattended })),
  incomplete: flag("set if a partition did not respond").optional(),
};

/** The work counts for one interval. */
export type WorkCounts = Readonly<Record<keyof typeof workSeries, number>>;
export type Activity = ValuesOf<typeof activity>;
export type QueueActivity = ValuesOf<typeof queueActivity>;
export type QueueGroups = ValuesOf<typeof queueGroups>;
export type QueueWorkers = ValuesOf<typeof queueWorkers>;
export type RunningTask = ValuesOf<typeof runningTask>;
export type RunningTasks = ValuesOf<typeof runningTasks>;
export type QueueWorker = ValuesOf<typeof worker>;
/** The console passes `undefined` to clear a field. */
export type QueueSearch = {
  readonly [Name in keyof typeof queueSearch]?: (typeof queueSearch)[Name]["value"];
};
export type FoundQueues = ValuesOf<typeof foundQueues>;

/** The reply to TRUBA.WORK. */
export interface WorkStatus {
  /** The number of late or failing queues. */
  readonly troubledCount: number;
  /** The first queues that have work, sorted by trouble. */
  readonly queues: FoundQueues["queues"];
  readonly running: RunningTasks;
}
