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
} from "./field.ts";

export const queue = name("queue", "name of the queue", {
  code: "BADQUEUENAME",
  example: "emails",
});
export const task = count("number of the task", { example: 41 });
export const payload = bytes("what the task carries");
export const priority = int64("priority of the task", { example: 5 });
export const state = choice(["waiting", "delayed", "leased", "dead"], "state of the task");
export const delayMs = duration("not handed out before", { max: limits.delayMaxMs });
export const leaseMs = duration("how long a task is lent out (30s)", {
  min: limits.leaseMinMs,
  max: limits.leaseMaxMs,
  example: limits.leaseDefaultMs,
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

/** Settings that may be altered later. */
export const policies = {
  maxSize: maxSize.option("MAXSIZE"),
  maxPayloadBytes: maxPayloadBytes.option("MAXPAYLOAD"),
  leaseMs: leaseMs.option("LEASE"),
  maxDeliveries: maxDeliveries.option("MAXDELIVERIES"),
  deadLetter: deadLetter.option("DEADLETTER"),
  dedupMs: dedupMs.option("DEDUPWINDOW"),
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
};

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
});

export const peekedTask = object({
  task,
  state,
  priority,
  deliveries,
  pushedAtMs,
  dueAtMs: moment("when its delay or lease ends, or 0"),
  expiresAtMs: moment("when it expires, or 0"),
  payload,
});

/** A single lost lease is the error LEASELOST, and so is any lost lease in a group. */
export const settled = {
  settled: count("leases that held", { example: 1 }),
  lost: list(task, "tasks whose lease did not hold"),
};
