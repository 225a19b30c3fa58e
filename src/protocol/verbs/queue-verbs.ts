/** The queue verbs, with their fields and help texts. */
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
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
  onOff,
} from "./field.ts";
import {
  atMs,
  counts,
  delayMs,
  deliveredTask,
  lease,
  leaseMs,
  leases,
  payload,
  profile,
  payloads,
  peekedTask,
  gainedPriorities,
  priority,
  progress,
  queue,
  queueEvent,
  reason,
  result,
  settings,
  settled,
  stats,
  task,
  taskGroup,
  taskProfile,
  taskStatus,
  traceparent,
  keepRules,
  key,
  listedStates,
  stackOption,
  stopping,
  reportSteps,
  unreportedTask,
} from "./queue-fields.ts";
import { policyOptions } from "./queue-policies.ts";
import { textUpTo, unicodeUpTo } from "../text-formats.ts";
import { defineVerbs } from "./verb-facts.ts";

const leaseOption = leaseMs.option("LEASE", "lease duration (default: the queue's setting)");
const expiryMs = duration(
  "time from the push until the task is dropped, unless it is leased; it must end after the task is due",
  {
    min: 1,
    max: limits.delayMaxMs,
  },
);
const dedup = text(
  "deduplication id; another push with this id within the deduplication window is ignored",
  { format: textUpTo(limits.dedupIdMaxBytes), example: "order-7" },
);
const changed = flag("false if the queue was already in that state");
const duplicate = flag("true if the push was ignored because of its deduplication id or key");
/** A task is named by one of these two fields. */
const target = {
  task: task.with({ help: "task number, unless KEY is given" }).optional(),
  key: key.option("KEY", "key of the task, instead of its number"),
};
const match = text("", { format: unicodeUpTo(limits.taskMatchMaxBytes) }).option(
  "MATCH",
  "only tasks with this text in their name, payload, key, group, result or errors; case-sensitive",
);
const previewBytes = count(
  "return only this many bytes of each payload and result, and only a task's last reason",
  { max: limits.valueMaxBytes },
).option("PREVIEW");
export const pushOptions = {
  priority: priority.option(
    "PRIORITY",
    "priority of the task, a signed 64-bit integer (default: 0)",
  ),
  delayMs: delayMs.option("DELAY"),
  expiryMs: expiryMs.option("EXPIRE"),
  dedup: dedup.option("DEDUP"),
  atMs: atMs.option("AT"),
  group: taskGroup.option("GROUP"),
  traceparent: traceparent.option("TRACEPARENT"),
  ...taskProfile,
};
const { dedup: _, traceparent: __, ...batchedOptions } = pushOptions;
export const pushErrors = [
  "NOQUEUE",
  "QUEUEFULL",
  "PAYLOADTOOLARGE",
  "PRIORITYOUTOFRANGE",
  "TOOLARGE",
] as const;
const since = "0.4.0";

const common = { group: "queues", since: "0.2.0" } as const;

export const queueVerbs = defineVerbs(common, {
  "queue.create": {
    kind: "admin",
    traits: { partition: "queue", effect: "configures", waits: false, traced: false },
    help: "Create a queue.",
    request: {
      queue,
      ...settings,
      ifAbsent: flag("do nothing if the queue already exists and accepts these priorities").option(
        "IFABSENT",
      ),
    },
    response: { created: flag("false if the queue already existed and IFABSENT was given") },
    errors: ["QUEUEEXISTS", "BADPRIORITYRANGE", "NOPRIORITYRANGE", "TOOMANY"],
  },
  "queue.alter": {
    kind: "admin",
    traits: { partition: "queue", effect: "configures", waits: false, traced: false },
    help: "Change the settings of a queue. Existing tasks are not modified.",
    request: { queue, ...policyOptions, ...gainedPriorities },
    response: {
      altered: flag("false if the queue already had these settings"),
    },
    errors: ["NOQUEUE", "BADPRIORITYRANGE", "NOPRIORITYRANGE"],
  },
  "queue.delete": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Delete a queue and all its tasks.",
    request: { queue },
    response: { deleted: flag("false if the queue did not exist") },
  },
  "queue.push": {
    kind: "write",
    traits: { partition: "queue", effect: "adds", waits: false, traced: true },
    help: "Add a task to a queue.",
    request: {
      queue,
      payload,
      ...pushOptions,
      ...keepRules,
      key: key.option(
        "KEY",
        "your identifier for the task; unique in the queue until the task ends or dies, and while KEEPDONE or KEEPDEAD keeps it",
      ),
      ifExists: choice(
        ["keep", "replace"],
        "if a task has this key: keep it and add nothing (default), or replace it and the key's dead tasks; a leased task ends first",
      ).option("IFEXISTS"),
      dedupForMs: duration(
        "keep the deduplication id for this time instead of the queue's window, or until the task is cancelled or purged",
        { min: 1, max: limits.delayMaxMs },
      ).option("DEDUPFOR"),
      dedupUntilEnd: flag("keep the deduplication id until the task ends or dies").option(
        "DEDUPUNTILEND",
      ),
      dedupExtend: flag("with DEDUPFOR: if the id is taken, restart its time").option(
        "DEDUPEXTEND",
      ),
      dedupReplace: flag(
        "with DEDUPFOR or DEDUPUNTILEND: if a delayed task has the id, replace that task",
      ).option("DEDUPREPLACE"),
    },
    response: { task, duplicate },
    errors: pushErrors,
  },
  "queue.pushmany": {
    kind: "write",
    traits: { partition: "queue", effect: "adds", waits: false, traced: true },
    since,
    help: "Add several tasks with the same options, atomically.",
    request: { queue, payloads, ...pushOptions, ...keepRules },
    response: {
      task: task.with({ help: "number of the first task; the others are numbered consecutively" }),
      duplicate,
    },
    errors: pushErrors,
  },
  "queue.pushbatch": {
    kind: "write",
    traits: { partition: "queue", effect: "adds", waits: false, traced: false },
    since: "0.7.0",
    help: "For libraries: add several tasks with the same options, as if each were pushed alone. Payloads that are too large are skipped, and the others are added in order until the queue is full.",
    request: {
      queue,
      payloads,
      ...batchedOptions,
      ...keepRules,
      groups: text("instead of GROUP: the group of each task, one per line").option("GROUPS"),
    },
    response: {
      task: task.with({
        help: "number of the first added task; the others are numbered consecutively",
      }),
      count: count("tasks added"),
      maxPayloadBytes: count("the queue's limit, if larger payloads were skipped").optional(),
      full: text("why the last tasks were not added, if the queue became full").optional(),
    },
    errors: ["NOQUEUE", "PRIORITYOUTOFRANGE", "TOOLARGE", "NOTSUPPORTED"],
  },
  "queue.pop": {
    kind: "take",
    traits: { partition: "queue", effect: "drains", waits: true, traced: false },
    help: "Lease tasks from a queue. With WAIT, block until a task is available.",
    request: {
      queue,
      count: taking.count,
      leaseMs: leaseOption,
      waitMs: taking.waitMs,
      detached: taking.detached,
    },
    response: { tasks: list(deliveredTask) },
    errors: ["NOQUEUE"],
  },
  "queue.ack": {
    kind: "write",
    traits: { partition: "queue", effect: "settles", waits: false, traced: false },
    help: "Acknowledge leased tasks as done, and remove them from the queue.",
    request: {
      queue,
      leases,
      result: result.option(
        "RESULT",
        "result to store for other clients to read; allowed only for a single task",
      ),
    },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.ackmany": {
    kind: "write",
    traits: { partition: "queue", effect: "advances", waits: false, traced: false },
    since: "0.7.0",
    help: "For workers: acknowledge leased tasks as done, each with its own result. A full node that refuses this may still accept them one by one.",
    request: {
      queue,
      leases,
      results: payloads
        .with({ max: limits.takeMaxCount })
        .option("RESULTS", "number of results, followed by one for each lease; required"),
    },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST", "NOTSUPPORTED"],
  },
  "queue.nack": {
    kind: "write",
    traits: { partition: "queue", effect: "settles", waits: false, traced: false },
    help: "Return leased tasks to the queue for redelivery. A task keeps its position, or becomes dead if this was its last allowed delivery.",
    request: {
      queue,
      leases,
      delayMs: delayMs.option(
        "DELAY",
        "delay before the task can be delivered (default: its own back-off, or else 1s, doubled with each attempt up to 5m; none if uncounted)",
      ),
      uncounted: flag("do not count this delivery as an attempt").option("UNCOUNTED"),
      reason: reason.option(
        "REASON",
        `failure reason to store with the task; truncated to ${limits.reasonMaxBytes} bytes`,
      ),
      dead: flag("mark the task as dead instead of redelivering it").option("DEAD"),
      stack: stackOption,
      traits: text("For workers: class and members of the error as JSON, for the task's run", {
        format: textUpTo(limits.errorTraitsMaxBytes),
      }).option("TRAITS"),
      unstarted: flag(
        "For workers: no work on the tasks has begun, so the delivery does not count, and a purge since then drops them",
      ).option("UNSTARTED"),
    },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.extend": {
    kind: "write",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Renew leases, starting from the current time.",
    request: {
      queue,
      leases,
      leaseMs: leaseOption,
      begin: flag("For workers: provisional deliveries count from now on").option("BEGIN"),
    },
    response: { ...settled, leaseEndsAtMs: moment("when the first lease ends"), stopping },
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.reclaim": {
    kind: "take",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    since: "0.6.0",
    help: "For workers: after reconnecting, make this connection the holder of leased tasks. Their leases and delivery counts do not change.",
    request: { queue, leases },
    response: { ...settled, stopping },
    errors: ["NOQUEUE", "LEASELOST", "NOTSUPPORTED"],
  },
  "queue.check": {
    kind: "write",
    traits: { partition: "queue", effect: "none", waits: false, traced: false },
    help: "In MULTI: abort the transaction unless the leases are still valid.",
    request: { queue, leases },
    response: settled,
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.progress": {
    kind: "write",
    traits: { partition: "queue", effect: "informs", waits: false, traced: false },
    since,
    help: "Report the progress of a leased task. This does not extend the lease.",
    request: { queue, task, lease, progress },
    response: { ...settled, stopping },
    errors: ["NOQUEUE", "LEASELOST"],
  },
  "queue.update": {
    kind: "write",
    traits: { partition: "queue", effect: "informs", waits: false, traced: false },
    since: "0.8.0",
    help: "Replace the payload or the metadata of a leased task, for its later deliveries.",
    request: {
      queue,
      task,
      lease,
      payload: payload.option("PAYLOAD", "the task's new data"),
      metadata: profile.metadata.option("METADATA", "the task's new metadata"),
    },
    response: { updated: flag("always true") },
    errors: ["NOQUEUE", "LEASELOST", "NOTSUPPORTED"],
  },
  "queue.cancel": {
    kind: "write",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    since,
    help: "Cancel and remove a task in any state. If it is leased, its consumer loses the lease.",
    request: {
      queue,
      ...target,
      state: choice(listedStates, "cancel the task only if it is in this state").guard("STATE"),
    },
    response: { cancelled: flag("false if the queue has no such task") },
    errors: ["NOQUEUE"],
  },
  "queue.move": {
    kind: "write",
    traits: { partition: "queue", effect: "configures", waits: false, traced: false },
    since,
    help: "Change the queue, priority or delivery time of a task. The task must not be leased. A dead task is revived.",
    request: {
      queue,
      ...target,
      to: queue.guard("TO", "target queue"),
      priority: priority.option("PRIORITY"),
      delayMs: delayMs.option("DELAY", "new delay, counted from now; 0 removes the delay"),
      atMs: pushOptions.atMs,
      state: choice(
        ["waiting", "delayed", "dead"],
        "move the task only if it is in this state",
      ).guard("STATE"),
    },
    response: { moved: flag("always true") },
    errors: [...pushErrors, "NOTASK", "TASKLEASED", "CROSSSLOT", "EXISTS"],
  },
  "queue.task": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: true, traced: false },
    since,
    help: "Show the state, progress, failures and result of a task. With WAIT, block until the task ends.",
    request: { queue, ...target, waitMs: taking.waitMs },
    response: taskStatus,
    errors: ["NOQUEUE", "NOTASK"],
  },
  "queue.events": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: true, traced: false },
    since,
    help: "List the events of a queue, oldest first. The queue must have KEEP set. With WAIT, block until there is an event.",
    request: {
      queue,
      after: count(
        "event number to start after; 0 = all retained events (default: only new events)",
      ).option("AFTER"),
      count: page.count,
      waitMs: taking.waitMs,
      previewBytes,
    },
    response: {
      events: list(queueEvent),
      last: count("value to pass as AFTER in the next request"),
      missed: count(
        "number of events that were skipped because they are no longer retained, or damaged",
      ),
    },
    errors: ["NOQUEUE", "NOEVENTS"],
  },
  "queue.peek": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: false, traced: false },
    help: "List or search tasks without leasing them.",
    request: {
      queue,
      count: page.count.with({ help: "maximum number of tasks (default: 10)" }),
      state: choice(
        [...listedStates, "any"],
        "state of the tasks to list (default: waiting; with MATCH, any); a plain list of waiting tasks is in delivery order, others are in order of task number",
      ).option("STATE"),
      after: count(
        "task to start after; if it is no longer listed, tasks with higher numbers are returned, but the waiting tasks of a queue with priorities may begin again",
      ).option("AFTER"),
      match,
      newest: flag("list the highest task numbers first").option("NEWEST"),
      previewBytes,
      holders: flag("show who holds each leased task, and since when").option("HOLDERS"),
      offset: count(
        "list in order of task number, and skip this many tasks; not with MATCH",
      ).option("OFFSET"),
      hasPriority: onOff(
        "only the waiting tasks with a priority other than 0, or only those with 0, in order of task number",
      ).option("HASPRIORITY"),
    },
    response: {
      tasks: list(peekedTask),
      next: count(
        "with MATCH, NEWEST or the states done and any: the value for AFTER that continues the search, even after an empty page; absent at the end",
      ).optional(),
    },
    errors: ["NOQUEUE"],
  },
  "queue.count": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: false, traced: false },
    help: "Count the tasks of a queue by state.",
    request: {
      queue,
      priority: priority.option(
        "PRIORITY",
        "of the waiting tasks, count only those with this priority",
      ),
    },
    response: counts,
    errors: ["NOQUEUE"],
  },
  "queue.stats": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: false, traced: false },
    help: "Show the settings and task counts of a queue.",
    request: {
      queue,
      health: flag("also show whether the queue is late, failing or slow").option("HEALTH"),
    },
    response: stats,
    errors: ["NOQUEUE"],
  },
  "queue.list": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false },
    help: "List queues by name, with their settings and task counts.",
    request: page,
    response: { queues: list(object(without(stats, "health"))) },
  },
  "queue.purge": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Delete all waiting and delayed tasks, all dead tasks, or all done tasks. Leased tasks are kept, unless their holder returns them as unstarted.",
    request: {
      queue,
      state: choice(
        ["waiting", "dead", "done"],
        "tasks to delete: waiting (default; includes delayed tasks), dead, or done (includes all results and events)",
      ).guard("STATE"),
      keepDelayed: flag("delete the waiting tasks, but not the delayed ones").guard("KEEPDELAYED"),
    },
    response: { count: count("number of tasks deleted") },
    errors: ["NOQUEUE"],
  },
  "queue.pause": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Stop delivering tasks until the queue is resumed.",
    request: { queue },
    response: { changed },
    errors: ["NOQUEUE"],
  },
  "queue.resume": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Resume delivering tasks from a paused queue.",
    request: { queue },
    response: { changed },
    errors: ["NOQUEUE"],
  },
  "queue.ondead": {
    kind: "write",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    since: "0.7.0",
    help: "For workers: record that a worker has a hook for dead tasks, so that they are kept for it.",
    request: { queue },
    response: { changed },
    errors: ["NOQUEUE", "NOTSUPPORTED"],
  },
  "queue.deaths": {
    kind: "read",
    traits: { partition: "queue", effect: "none", waits: true, traced: false },
    since: "0.7.0",
    help: "For workers: list the dead tasks whose hook can start. With WAIT, block until there is one, or until ONDEAD is off.",
    request: { queue, count: taking.count, waitMs: taking.waitMs },
    response: {
      tasks: list(unreportedTask),
      leaseMs: duration("how long a start or an extension of a hook lasts"),
      onDead: flag("false if QUEUE.ONDEAD is needed"),
    },
    errors: ["NOQUEUE", "NOTSUPPORTED"],
  },
  "queue.report": {
    kind: "write",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    since: "0.7.0",
    help: "For workers: record a step of the hooks of dead tasks. Of several workers, one can start a hook; the others find the task in lost.",
    request: {
      queue,
      step: choice(
        reportSteps,
        "start or extend the lease; end it as done or failed; or release it, because the hook has not run",
        { example: "start" },
      ),
      leases,
    },
    response: settled,
    errors: ["NOQUEUE", "NOTSUPPORTED"],
  },
  "queue.revive": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    help: "Requeue the dead tasks of a queue, including those in its dead-letter queue.",
    request: {
      queue,
      task: task.guard("TASK", "revive only this task"),
      key: key.guard("KEY", "revive only the newest dead task with this key"),
      match: match.with({ isGuard: true }),
      keepDeliveries: flag(
        "keep the count of deliveries, so that a task at its limit gets one more attempt",
      ).option("KEEPDELIVERIES"),
    },
    response: { count: count("number of tasks revived") },
    errors: ["NOQUEUE", "EXISTS"],
  },
  "queue.retry": {
    kind: "admin",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false },
    since: "0.8.0",
    help: "Make all tasks that wait for a retry due now. Planned tasks keep their times.",
    request: { queue },
    response: { count: count("number of tasks made due") },
    errors: ["NOQUEUE", "NOTSUPPORTED"],
  },
});
