/** Fields shared by several queue verbs. */
import { limits } from "../../base/limits.ts";
import {
  bytes,
  choice,
  count,
  duration,
  flag,
  int64,
  list,
  moment,
  name,
  object,
  text,
  onOff,
} from "./field.ts";
import { constantStats, optionalStats, policyOptions } from "./queue-policies.ts";
import { checkQueueName, textUpTo, unicodeUpTo } from "../text-formats.ts";
import { checkTraceparent } from "../traceparent.ts";

export const queue = name("queue", "name of the queue", {
  code: "BADQUEUENAME",
  format: checkQueueName,
  example: "emails",
});
export const task = count("task number", { min: 1, example: 41 });
export const payload = bytes("the task's data", { sizeCode: "PAYLOADTOOLARGE" });
export const priority = int64("priority of the task", { example: 5 });
export const listedStates = ["waiting", "delayed", "leased", "dead", "done"] as const;
export const key = text("the caller's identifier for the task", {
  format: unicodeUpTo(limits.taskKeyMaxBytes),
});
export const delayMs = duration("delay before the task can be delivered", {
  max: limits.delayMaxMs,
});
export const { leaseMs } = constantStats;

export const atMs = moment("earliest delivery time, by the wall clock");
export const taskGroup = text(
  "group name; groups take turns, and their tasks are delivered in order, one at a time, unless the queue has a group concurrency",
  { format: textUpTo(limits.taskGroupMaxBytes) },
);
export const traceparent = text("W3C trace context, returned with each delivery", {
  format: checkTraceparent,
});
export const reason = text("reason why the delivery failed");
export const stack = text("name, message and stack frames of the error, and of its causes");
export const stackOption = stack.option(
  "STACK",
  `stack of the error, to store with the reason; truncated to ${limits.stackMaxBytes} bytes`,
);
export const progress = text("progress of the task, preferably as JSON", {
  format: textUpTo(limits.progressMaxBytes),
  example: "50",
});
export const result = bytes("the result of the task");
export const payloads = list(payload, "number of payloads, followed by the payloads").with({
  type: "payloads",
  min: 1,
  max: limits.pushMaxCount,
});

export const lease = count("lease number of the delivery", { min: 1, example: 57 });
const deliveries = count("number of deliveries so far, including the current one", { example: 1 });
const pushedAtMs = moment("when the task was pushed");

export const leases = list(object({ task, lease }), "pairs of task number and lease number").with({
  type: "leases",
  min: 1,
  max: limits.takeMaxCount,
});

const implementation = choice(
  ["fifo", "priority", "range"],
  "queue type: fifo (default), priority (any priority) or range (a fixed range of priorities)",
  { code: "BADIMPLEMENTATION" },
);
const order = choice(
  ["lowest", "highest"],
  "whether the lowest or the highest priority is delivered first (default: lowest)",
);
const priorityMin = int64("lowest allowed priority");
const priorityMax = int64("highest allowed priority");

/** The options with which an existing queue gains priorities. */
export const gainedPriorities = {
  implementation: implementation.option(
    "TYPE",
    "new queue type, which must accept all priorities that the queue accepts now; priority without a range accepts any",
  ),
  order: order.option(
    "ORDER",
    "whether the lowest or the highest priority is delivered first; only for a fifo queue that gains priorities",
  ),
  priorityMin: priorityMin.option("MIN"),
  priorityMax: priorityMax.option("MAX"),
};

export const settings = {
  implementation: implementation.option("TYPE"),
  order: order.option("ORDER"),
  priorityMin: priorityMin.option("MIN"),
  priorityMax: priorityMax.option("MAX"),
  ...policyOptions,
};

export const counts = {
  waiting: count("number of tasks waiting for delivery"),
  delayed: count("number of tasks that are not due yet"),
  leased: count("number of tasks leased to consumers"),
  dead: count("number of dead tasks"),
};

const percentiles = { p50Ms: count("median, in ms"), p95Ms: count("95th percentile, in ms") };
const recentText = `in the last ${limits.recentPeriodMs / 60_000} minutes`;

export const running = {
  task,
  runMs: count("how long it has been leased, in ms"),
  worker: text("the name of the subscription that took it").optional(),
};

const health = {
  oldestWaitMs: count("how long the oldest ready task has waited since it was due, in ms"),
  retrying: count("number of delayed tasks that wait for a retry"),
  planned: count("number of other delayed tasks"),
  recent: object({
    added: count(`tasks pushed ${recentText}`),
    done: count("deliveries that succeeded in that time"),
    failed: count("deliveries that failed in that time"),
    dead: count("tasks that died in that time"),
  }),
  wait: object(percentiles, `time from due to delivered, ${recentText}`).optional(),
  run: object(percentiles, `time from delivered to done or failed, ${recentText}`).optional(),
  error: object(
    { reason, task, atMs: moment("when it failed") },
    "the newest occurrence of the most common recent error",
  ).optional(),
  longest: object(running, "the leased task that has been held longest").optional(),
  drainMs: count("time to drain at the recent rates, in ms; absent if not shrinking").optional(),
  growing: flag("true if the backlog keeps growing").optional(),
  failing: flag("true if most deliveries fail").optional(),
  late: choice(
    ["unattended", "hung", "failures", "limit", "backlog"],
    "the likely cause, if tasks are late and the queue does not catch up",
  ).optional(),
  blockedBy: task.with({ help: "with late: the task that holds up its group" }).optional(),
};

// Released responses have counts between these, and their order must not change.
const { concurrency, rate, ratePeriodMs, keepMs, keepValues, ...laterStats } = optionalStats;

export const stats = {
  queue,
  implementation,
  order,
  priorityMin: priorityMin.orNull(),
  priorityMax: priorityMax.orNull(),
  ...constantStats,
  paused: flag("whether the queue is paused"),
  createdAtMs: moment("when the queue was created"),
  ...counts,
  payloadBytes: count("total size of the queue's payloads in bytes"),
  nextPushedAtMs: moment("when the next task to be delivered was pushed, or 0 if there is none"),
  concurrency,
  rate,
  ratePeriodMs,
  keepMs,
  groups: count("number of groups that have tasks; absent if there are none").optional(),
  deadLetters: count(
    "number of this queue's tasks in its dead-letter queue; absent if there are none",
  ).optional(),
  keepValues,
  done: count(
    "number of done tasks that are kept with their payloads; absent if there are none",
  ).optional(),
  ...laterStats,
  health: object(health, "whether the queue is late, failing or slow").optional(),
};

const backoffMs = duration("delay after the first failure; it doubles with each further one", {
  max: limits.delayMaxMs,
});
export const profile = {
  name: text("what kind of task this is; many tasks may have the same name", {
    format: unicodeUpTo(limits.taskNameMaxBytes),
  }).optional(),
  maxDeliveries: count(
    "the task's own limit of deliveries, instead of the queue's; 0 = unlimited",
    {
      max: limits.deliveriesMaxCount,
    },
  ).optional(),
  backoffMs: backoffMs.optional(),
  backoffMaxMs: backoffMs.with({ help: "longest delay after a failure" }).optional(),
  metadata: text("any text that accompanies the task", {
    format: unicodeUpTo(limits.taskMetadataMaxBytes),
  }).optional(),
};

/** The options that give a task its name and its overrides. */
export const taskProfile = {
  name: profile.name.option("NAME"),
  maxDeliveries: profile.maxDeliveries.option("MAXDELIVERIES"),
  backoffMs: backoffMs.option("BACKOFF"),
  backoffMaxMs: backoffMs.option(
    "BACKOFFMAX",
    "longest delay after a failure (default: 5m, or 16 times a longer BACKOFF)",
  ),
  metadata: profile.metadata.option("METADATA"),
};

const keptMs = duration("", { max: limits.delayMaxMs });
const keptCount = count("", { max: limits.queueSizeMaxCount });

/** A task's own rules for what is kept after its end. */
export const keepRules = {
  keepDone: onOff(
    "whether the task is kept, with its key, once it is done (default: the queue decides, and the key is free)",
  ).option("KEEPDONE"),
  keepDoneForMs: keptMs.option("KEEPDONEFOR", "keep the task for this long once it is done"),
  keepDoneCount: keptCount.option(
    "KEEPDONECOUNT",
    "keep the task once it is done, and then remove the queue's oldest done tasks beyond this number",
  ),
  keepDead: onOff(
    "whether the task is kept, with its key, once it is dead (default: the queue decides, and the key is free)",
  ).option("KEEPDEAD"),
  keepDeadForMs: keptMs.option("KEEPDEADFOR", "keep the task for this long once it is dead"),
  keepDeadCount: keptCount.option(
    "KEEPDEADCOUNT",
    "keep the task once it is dead, and then remove the queue's oldest dead tasks beyond this number",
  ),
};

const labels = {
  group: taskGroup.optional(),
  traceparent: traceparent.optional(),
  key: key.optional(),
  ...profile,
};
const startedAtMs = moment("when the last delivery began; only with keepValues").optional();
const endedAtMs = moment("when the task ended").optional();
const waitsFor = task
  .with({ help: "the leased task with the same key, until whose end this task is delayed" })
  .optional();
export const damaged = text(
  "why the values of this item cannot be read; they are then absent or null",
).optional();
const wholeSizes = {
  payloadBytes: count("size of the whole payload; only in a preview").optional(),
  resultBytes: count("size of the whole result; only in a preview").optional(),
};
const failure = object({
  delivery: count("delivery attempt that failed"),
  atMs: moment("when the delivery ended"),
  reason,
  stack: stack.optional(),
});
const notes = {
  failures: list(failure, `the last ${limits.failuresKeptCount} failed deliveries`).optional(),
  progress: progress.optional(),
  startedAtMs,
  losses: count("number of workers or leases that the task has lost; absent if none").optional(),
  awaitsOnDead: flag("true while a dead task waits for a worker's onDead hook").optional(),
};
// Optional, because nodes before version 0.9 do not send it.
const idempotencyKey = text(
  "the task's idempotency key, by which another service recognizes a repeat: the same in all attempts, and different for every other task",
).optional();
const dueAtMs = moment("when the task's delay or lease ends, or 0 if it has neither");
const expiresAtMs = moment("when the task expires, or 0 if it never does");

export const confirmsHelp =
  "work that a loss would make dead is provisional, and has awaitsBegin; the worker sends begin before it starts";

export const detachedHelp =
  "if the connection ends, its tasks stay leased until they are settled or their leases end";

export const deliveredTask = object({
  task,
  lease,
  priority,
  deliveries,
  pushedAtMs,
  leaseEndsAtMs: moment("when the lease ends"),
  payload,
  // Optional, because nodes before version 0.4 do not send it.
  leaseMs: leaseMs.with({ help: "initial duration of the lease" }).optional(),
  ...labels,
  idempotencyKey: text("equal to uid, but only while a workflow run waits for the task").optional(),
  expiresAtMs: moment("when it expires, if ever; work on it should not begin later").optional(),
  last: flag("true if a failure of this delivery makes the task dead").optional(),
  alone: flag(
    "true if the task keeps losing its worker, so that no other work should run beside it",
  ).optional(),
  losses: count("how many earlier deliveries have lost their holder or lease, if any").optional(),
  provisional: flag(
    "true if losing this delivery does not count. With alone, send an extend with begin before starting it",
  ).optional(),
  once: flag(
    "true if the task must not start twice; count its delivery if you interrupt it",
  ).optional(),
  awaitsBegin: flag("true if you must send an extend with begin before starting it").optional(),
  uid: idempotencyKey,
});

const listed = {
  task,
  state: choice(listedStates, "state of the task"),
  priority,
  deliveries,
  pushedAtMs,
  dueAtMs,
  expiresAtMs,
  payload: payload.optional(),
  ...labels,
  ...keepRules,
  ...notes,
  waitsFor,
  endedAtMs,
  result: result.optional(),
  ...wholeSizes,
  damaged,
  idempotencyKey,
};
export const peekedTask = object({
  ...listed,
  holder: text(
    "with HOLDERS: the id of the connection that holds the task, or detached, or reserved",
  ).optional(),
  worker: text("with HOLDERS: the name of the subscription that took the task").optional(),
  leasedAtMs: moment("with HOLDERS: when the lease began").optional(),
});

export const unreportedTask = object({
  ...listed,
  lease: lease.with({ help: "lease number for QUEUE.REPORT" }),
  hookLosses: count("number of earlier starts of its hook whose lease expired"),
});
/** A step is logged as its index in this list. */
export const reportSteps = ["start", "extend", "done", "failed", "release"] as const;

const ends = ["dead", "done", "cancelled", "expired", "moved"] as const;
const endDetails = {
  result: result.optional(),
  reason: reason.optional(),
  to: queue.with({ help: "queue that the task was moved to" }).optional(),
};

/** A task that can be listed has the fields of a peeked task. Of others, only the end is known. */
export const taskStatus = {
  task,
  state: choice(["waiting", "delayed", "leased", ...ends], "state of the task, or how it ended"),
  deliveries,
  priority: priority.optional(),
  pushedAtMs: pushedAtMs.optional(),
  dueAtMs: dueAtMs.optional(),
  expiresAtMs: expiresAtMs.optional(),
  payload: payload.optional(),
  ...labels,
  ...keepRules,
  ...notes,
  waitsFor,
  endedAtMs,
  ...endDetails,
  idempotencyKey,
};

export const queueEvent = object({
  event: count("sequence number of the event in its queue"),
  type: choice([...ends, "failed", "progress", "empty"], "type of the event"),
  task: task.with({ help: "task number; 0 for an event of type empty", min: 0 }),
  deliveries,
  atMs: moment("when the event occurred"),
  ...endDetails,
  progress: progress.optional(),
  key: labels.key,
  name: labels.name,
  payload: payload.with({ help: "the data of a done task; only with keepValues" }).optional(),
  startedAtMs,
  ...wholeSizes,
});

/** If the only lease is lost, or any lease in an atomic group, the response is error LEASELOST. */
export const settled = {
  settled: count("number of leases that were still valid", { example: 1 }),
  lost: list(task, "tasks whose lease had been lost"),
};

export const stopping = list(
  task,
  "tasks that their workflow runs are stopping: finish or abandon each, and then settle it",
).optional();

/** For the option of a subscription to tasks. */
export const cautiousHelp = `prefetch only tasks that would survive two lost workers, retries included, up to ${limits.prefetchMaxBytes} bytes, and none if the queue has a rate or a concurrency`;
