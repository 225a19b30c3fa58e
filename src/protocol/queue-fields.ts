/** Fields that several verbs of queues share. */
import { limits } from "../base/limits.ts";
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
} from "./field.ts";

export const queue = name("queue", "name of the queue", {
  code: "BADQUEUENAME",
  example: "emails",
});
export const task = count("number of the task", { example: 41 });
export const payload = bytes("the task's data");
export const priority = int64("priority of the task", { example: 5 });
export const state = choice(["waiting", "delayed", "leased", "dead"], "state of the task");
export const delayMs = duration("not handed out before", { max: limits.delayMaxMs });
export const leaseMs = duration("how long a task is lent out (30s)", {
  min: limits.leaseMinMs,
  max: limits.leaseMaxMs,
  example: limits.leaseDefaultMs,
});

export const atMs = moment("not handed out before this moment of the wall clock");
export const taskGroup = text("tasks of one group are handed out in order, one at a time");
export const traceparent = text("W3C trace context, given back with each delivery");
export const reason = text("why the delivery failed");
export const progress = text("how far the work has come, best as JSON", { example: "50" });
export const result = bytes("the result of the task");
export const payloads = list(payload, "the number of payloads, then each of them").with({
  type: "payloads",
  min: 1,
  max: limits.pushMaxCount,
});

const lease = count("number of the delivery", { example: 57 });
const deliveries = count("deliveries so far, this one included", { example: 1 });
const pushedAtMs = moment("when it was pushed");

export const leases = list(object({ task, lease }), "deliveries: task and lease of each").with({
  type: "leases",
  min: 1,
  max: limits.takeMaxCount,
});

const implementation = choice(
  ["fifo", "priority", "range"],
  "fifo (default), priority (any priorities) or range (an array over a priority range)",
  { code: "BADIMPLEMENTATION" },
);
const order = choice(["lowest", "highest"], "which priority goes first (lowest)");
const priorityMin = int64("lowest priority taken");
const priorityMax = int64("highest priority taken");
const maxSize = count("tasks waiting, delayed and leased, at most", {
  code: "BADMAXSIZE",
  max: limits.queueSizeMaxCount,
  example: 100_000,
}).orNull();
const maxPayloadBytes = count("bytes of one payload, at most", {
  code: "BADMAXPAYLOAD",
  max: limits.valueMaxBytes,
  example: 65_536,
}).orNull();
const maxDeliveries = count("deliveries after which a task is dead; 0 = never (20)", {
  max: limits.deliveriesMaxCount,
  example: limits.deliveriesDefaultCount,
});
const deadLetter = queue
  .with({ help: "queue that dead tasks go to, on the same partition", example: "emails.dead" })
  .orNull();
const dedupMs = duration("how long a dedup id is remembered (5m)", { max: limits.dedupMaxMs });
const concurrency = count("tasks leased at one time, at most, over all consumers", {
  min: 1,
  max: limits.queueSizeMaxCount,
});
const rate = count("deliveries in any period, at most, over all consumers", {
  min: 1,
  max: limits.rateMaxCount,
});
const ratePeriodMs = duration("the period of the rate (1s)", { min: 1, max: limits.keepMaxMs });
const keepMs = duration("how long events and results are kept", {
  min: 1_000,
  max: limits.keepMaxMs,
});

/** Settings that may be altered later. */
export const policies = {
  maxSize: maxSize.option("MAXSIZE"),
  maxPayloadBytes: maxPayloadBytes.option("MAXPAYLOAD"),
  leaseMs: leaseMs.option("LEASE"),
  maxDeliveries: maxDeliveries.option("MAXDELIVERIES"),
  deadLetter: deadLetter.option("DEADLETTER"),
  dedupMs: dedupMs.option("DEDUPWINDOW"),
  concurrency: concurrency.orNull().option("CONCURRENCY"),
  rate: rate.orNull().option("RATE"),
  ratePeriodMs: ratePeriodMs.option("PER"),
  keepMs: keepMs.orNull().option("KEEP"),
};

export const settings = {
  implementation: implementation.option("TYPE"),
  order: order.option("ORDER"),
  priorityMin: priorityMin.option("MIN"),
  priorityMax: priorityMax.option("MAX"),
  ...policies,
};

export const counts = {
  waiting: count("tasks that wait"),
  delayed: count("tasks that are not due yet"),
  leased: count("tasks that are lent out"),
  dead: count("tasks that are dead"),
};

export const stats = {
  queue,
  implementation,
  order,
  priorityMin: priorityMin.orNull(),
  priorityMax: priorityMax.orNull(),
  maxSize,
  maxPayloadBytes,
  leaseMs,
  maxDeliveries,
  deadLetter,
  dedupMs,
  paused: flag("hands out nothing"),
  createdAtMs: moment("when it was made"),
  ...counts,
  payloadBytes: count("payloads of all its tasks"),
  nextPushedAtMs: moment("when the task that goes next was pushed, or 0"),
  concurrency: concurrency.optional(),
  rate: rate.optional(),
  ratePeriodMs: ratePeriodMs.optional(),
  keepMs: keepMs.optional(),
  groups: count("groups that have tasks, if any").optional(),
  deadLetters: count("its dead tasks in the dead-letter queue, if any").optional(),
};

const labels = { group: taskGroup.optional(), traceparent: traceparent.optional() };
const failure = object({
  delivery: count("which delivery"),
  atMs: moment("when it ended"),
  reason,
});
const notes = {
  failures: list(failure, `the last ${limits.failuresKeptCount} failed deliveries`).optional(),
  progress: progress.optional(),
};
const dueAtMs = moment("when its delay or lease ends, or 0");
const expiresAtMs = moment("when it expires, or 0");

export const deliveredTask = object({
  task,
  lease,
  priority,
  deliveries,
  pushedAtMs,
  leaseEndsAtMs: moment("when the lease ends"),
  payload,
  // Nodes before 0.4 do not send it.
  leaseMs: leaseMs.with({ help: "the length of the lease when it began" }).optional(),
  ...labels,
});

export const peekedTask = object({
  task,
  state,
  priority,
  deliveries,
  pushedAtMs,
  dueAtMs,
  expiresAtMs,
  payload,
  ...labels,
  ...notes,
});

const ends = ["dead", "done", "cancelled", "expired", "moved"] as const;
const endDetails = {
  result: result.optional(),
  reason: reason.optional(),
  to: queue.with({ help: "the queue it was moved to" }).optional(),
};

/** A live task has the fields of a peeked task; an ended task has the others. */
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
  ...notes,
  endedAtMs: moment("when it ended").optional(),
  ...endDetails,
};

export const queueEvent = object({
  event: count("number of the event in its queue"),
  type: choice([...ends, "failed", "progress", "empty"], "type of the event"),
  task: task.with({ help: "number of the task; 0 for empty" }),
  deliveries,
  atMs: moment("when it happened"),
  ...endDetails,
  progress: progress.optional(),
});

/** A single lost lease is the error LEASELOST, and so is any lost lease in a group. */
export const settled = {
  settled: count("leases that held", { example: 1 }),
  lost: list(task, "tasks whose lease did not hold"),
};
