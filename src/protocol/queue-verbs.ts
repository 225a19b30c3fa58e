/** The verbs of queues. */
import { limits } from "../base/limits.ts";
import {
  choice,
  count,
  duration,
  flag,
  list,
  moment,
  object,
  page,
  taking,
  text,
} from "./field.ts";
import {
  atMs,
  counts,
  delayMs,
  deliveredTask,
  leaseMs,
  leases,
  payload,
  payloads,
  peekedTask,
  policies,
  priority,
  progress,
  queue,
  queueEvent,
  reason,
  result,
  settings,
  settled,
  state,
  stats,
  task,
  taskGroup,
  taskStatus,
  traceparent,
} from "./queue-fields.ts";
import { defineVerbs } from "./verb-facts.ts";

const ownLease = leaseMs.option("LEASE", "instead of the queue's lease");
const expiryMs = duration("dropped if nobody holds it then", { min: 1, max: limits.delayMaxMs });
const dedup = text("a second push with the same id within the window does nothing", {
  example: "order-7",
});
const changed = flag("false if it was so already");
const duplicate = flag("whether the dedup id was known");
const pushOptions = {
  priority: priority.option("PRIORITY", "signed, 64 bits (0)"),
  delayMs: delayMs.option("DELAY"),
  expiryMs: expiryMs.option("EXPIRE"),
  dedup: dedup.option("DEDUP"),
  atMs: atMs.option("AT"),
  group: taskGroup.option("GROUP"),
  traceparent: traceparent.option("TRACEPARENT"),
};
const pushErrors = [
  "NOQUEUE",
  "QUEUEFULL",
  "PAYLOADTOOLARGE",
  "PRIORITYOUTOFRANGE",
  "TOOLARGE",
] as const;
const since = "0.4.0";

const group = { group: "queues", since: "0.2.0" } as const;

export const queueVerbs = defineVerbs(group, {
  "queue.create": {
    kind: "admin",
    help: "Makes a queue.",
    request: {
      queue,
      ...settings,
      ifAbsent: flag("a queue of the same type that is there stays as it is").option("IFABSENT"),
    },
    response: { created: flag("false if it was there and IFABSENT was said") },
    errors: ["QUEUEEXISTS", "BADPRIORITYRANGE", "NOPRIORITYRANGE", "TOOMANY"],
  },
  "queue.alter": {
    kind: "admin",
    help: "Alters the policies of a queue; its tasks stay as they are.",
    request: { queue, ...policies },
    response: { altered: flag("true") },
    errors: ["NOQUEUE"],
  },
  "queue.delete": {
    kind: "admin",
    help: "Deletes a queue with all its tasks.",
    request: { queue },
    response: { deleted: flag("false if there was none") },
  },
  "queue.push": {
    kind: "write",
    help: "Adds a task.",
    request: { queue, payload, ...pushOptions },
    response: { task, duplicate },
    errors: pushErrors,
  },
  "queue.pushmany": {
    kind: "write",
    since,
    help: "Adds several tasks with the same options, all or none.",
    request: { queue, payloads, ...pushOptions },
    response: {
      task: task.with({ help: "the first task; the others have the next numbers" }),
      duplicate,
    },
    errors: pushErrors,
  },
  "queue.pop": {
    kind: "take",
    help: "Takes tasks, for the time of a lease. With WAIT it waits for the first, without polling.",
    request: {
      queue,
      count: taking.count,
      leaseMs: ownLease,
      waitMs: taking.waitMs,
      detached: taking.detached,
    },
    response: { tasks: list(deliveredTask) },
    errors: ["NOQUEUE"],
  },
  "queue.ack": {
    kind: "write",
    help: "Tasks are done; they go.",
    request: {
      queue,
      leases,
      result: result.option("RESULT", "kept for others; with one task only"),
    },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.nack": {
    kind: "write",
    help: "Gives tasks back to their old places, or to the dead after the last delivery.",
    request: {
      queue,
      leases,
      delayMs: delayMs.option("DELAY"),
      uncounted: flag("the delivery does not count").option("UNCOUNTED"),
      reason: reason.option("REASON", `kept with the task; cut to ${limits.reasonMaxBytes} bytes`),
      dead: flag("no further delivery: the task is dead at once").option("DEAD"),
    },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.extend": {
    kind: "write",
    help: "Leases begin anew.",
    request: { queue, leases, leaseMs: ownLease },
    response: { ...settled, leaseEndsAtMs: moment("when the leases end") },
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.check": {
    kind: "write",
    help: "In MULTI: nothing is applied unless the leases hold.",
    request: { queue, leases },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.progress": {
    kind: "write",
    since,
    help: "Reports the progress of a leased task. The lease stays as it is.",
    request: { queue, task, lease: count("number of the delivery", { example: 57 }), progress },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.cancel": {
    kind: "write",
    since,
    help: "Removes one task in any state. Its holder loses the lease.",
    request: { queue, task },
    response: { cancelled: flag("false if the queue has no such task") },
    errors: ["NOQUEUE"],
  },
  "queue.move": {
    kind: "write",
    since,
    help: "Gives a task that is not leased another queue, priority or time. A dead task lives again.",
    request: {
      queue,
      task,
      to: queue.option("TO", "a queue with the same {tag}"),
      priority: priority.option("PRIORITY"),
      delayMs: delayMs.option("DELAY", "from now on; 0 ends a delay"),
      atMs: pushOptions.atMs,
    },
    response: { moved: flag("true") },
    errors: [...pushErrors, "NOTASK", "TASKLEASED", "CROSSSLOT"],
  },
  "queue.task": {
    kind: "read",
    since,
    help: "State, progress, failures and result of one task. With WAIT it waits for the task's end.",
    request: { queue, task, waitMs: taking.waitMs },
    response: taskStatus,
    errors: ["NOQUEUE", "NOTASK"],
  },
  "queue.events": {
    kind: "read",
    since,
    help: "Events of a queue that has KEEP, in order. With WAIT it waits for the first.",
    request: {
      queue,
      after: count("events behind this one; 0 = all that are kept (default: from now on)").option(
        "AFTER",
      ),
      count: page.count,
      waitMs: taking.waitMs,
    },
    response: {
      events: list(queueEvent),
      last: count("the AFTER of the next request"),
      missed: count("events up to there that are no longer kept"),
    },
    errors: ["NOQUEUE", "NOEVENTS"],
  },
  "queue.peek": {
    kind: "read",
    help: "Looks at tasks without taking them.",
    request: {
      queue,
      count: page.count.with({ help: "at most so many (10)" }),
      state: state.option("STATE", "waiting (default), in the order of delivery; others by task"),
      after: count(
        "those after this task in the list; if it has left the list, those with higher numbers",
      ).option("AFTER"),
    },
    response: { tasks: list(peekedTask) },
    errors: ["NOQUEUE"],
  },
  "queue.count": {
    kind: "read",
    help: "How many tasks a queue has.",
    request: { queue },
    response: counts,
    errors: ["NOQUEUE"],
  },
  "queue.stats": {
    kind: "read",
    help: "Settings and counts of a queue.",
    request: { queue },
    response: stats,
    errors: ["NOQUEUE"],
  },
  "queue.list": {
    kind: "read",
    help: "Settings and counts of all queues, by name.",
    request: page,
    response: { queues: list(object(stats)) },
  },
  "queue.purge": {
    kind: "admin",
    help: "Drops tasks that nobody holds.",
    request: {
      queue,
      state: choice(["waiting", "dead"], "waiting (default; delayed ones too) or dead").option(
        "STATE",
      ),
    },
    response: { count: count("tasks dropped") },
    errors: ["NOQUEUE"],
  },
  "queue.pause": {
    kind: "admin",
    help: "Hands out nothing more, until it is resumed.",
    request: { queue },
    response: { changed },
    errors: ["NOQUEUE"],
  },
  "queue.resume": {
    kind: "admin",
    help: "Hands out again.",
    request: { queue },
    response: { changed },
    errors: ["NOQUEUE"],
  },
  "queue.revive": {
    kind: "admin",
    help: "Dead tasks of this queue wait again, those in its dead-letter queue too.",
    request: { queue, task: task.option("TASK", "only this one") },
    response: { count: count("tasks revived") },
    errors: ["NOQUEUE"],
  },
});
