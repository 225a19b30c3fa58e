/** The public types of queues. `table-check.ts` keeps them equal to the verb table. */
import type { Int64 } from "../verbs/field.ts";

/** `fifo` has no priorities, `priority` accepts any, and `range` accepts a small, fixed range. */
export type QueueImplementation = "fifo" | "priority" | "range";

/** Whether the lowest or the highest priority is delivered first. */
export type QueueOrder = "lowest" | "highest";

/** `waiting` for delivery, `delayed` until later, `leased` to a consumer, or `dead`. */
export type TaskState = "waiting" | "delayed" | "leased" | "dead";

/** Settings and counts of a queue. */
export type QueueStats = {
  /** The queue's name. */
  readonly queue: string;
  /** The queue's type, which follows from its `priorities`. */
  readonly implementation: QueueImplementation;
  /** Which priority is delivered first. */
  readonly order: QueueOrder;
  /** The lowest allowed priority, if there is a range. */
  readonly priorityMin: Int64 | null;
  /** The highest allowed priority, if there is a range. */
  readonly priorityMax: Int64 | null;
  /** The maximum number of waiting, delayed and leased tasks; `null` = no limit. */
  readonly maxSize: number | null;
  /** The maximum size of a task; `null` = 1 MiB. */
  readonly maxPayloadBytes: number | null;
  /** How long a consumer may hold a task. */
  readonly leaseMs: number;
  /** The number of deliveries after which a task is dead; 0 = unlimited. */
  readonly maxDeliveries: number;
  /** The queue that dead tasks move to; `null` = they stay. */
  readonly deadLetter: string | null;
  /** How long the dedup id of a push is remembered. */
  readonly dedupMs: number;
  /** Whether deliveries are paused. */
  readonly paused: boolean;
  /** When the queue was created, in ms since 1970. */
  readonly createdAtMs: number;
  /** The number of tasks that wait for delivery. */
  readonly waiting: number;
  /** The number of tasks that are not due yet. */
  readonly delayed: number;
  /** The number of tasks that consumers hold. */
  readonly leased: number;
  /** The number of dead tasks that have stayed in this queue. */
  readonly dead: number;
  /** The total size of the tasks' values. */
  readonly payloadBytes: number;
  /** When the next task to be delivered was pushed, in ms since 1970; 0 if there is none. */
  readonly nextPushedAtMs: number;
  /** The maximum number of tasks leased at a time, if there is a limit. */
  readonly concurrency?: number;
  /** The maximum number of deliveries per `ratePeriodMs`, if there is a limit. */
  readonly rate?: number;
  /** The period of `rate`. */
  readonly ratePeriodMs?: number;
  /** How long events and results are kept, if they are. */
  readonly keepMs?: number;
  /** The number of groups that have tasks; absent if there are none. */
  readonly groups?: number;
  /** The number of this queue's tasks in its dead-letter queue; absent if there are none. */
  readonly deadLetters?: number;
  /** Whether done tasks are kept with their values. */
  readonly keepValues?: boolean;
  /** The number of done tasks that are kept with their values; absent if there are none. */
  readonly done?: number;
  /** The number of lost workers or leases that cost a task no attempt, if they are counted apart. */
  readonly maxLosses?: number;
  /** How long a dead task is kept, if there is a limit. */
  readonly keepDeadMs?: number;
  /** How many dead tasks are kept, if there is a limit. */
  readonly keepDeadCount?: number;
  /** Whether a worker has had an `onDead` hook, so that dead tasks are kept for it. */
  readonly onDead?: boolean;
  /** How many of the newest events are kept, if the queue sets a limit. */
  readonly maxEvents?: number;
  /** The maximum number of leased tasks in each group, if the queue sets it. */
  readonly groupConcurrency?: number;
  /** Whether the queue is late, failing or slow. Absent in lists. */
  readonly health?: QueueHealth;
};

/** Figures from a node's memory. After a restart they may understate. */
export type QueueHealth = {
  /** How long the oldest ready task has waited since it was due; 0 if there is none. */
  readonly oldestWaitMs: number;
  /** The number of delayed tasks that wait for a retry. */
  readonly retrying: number;
  /** The number of other delayed tasks. */
  readonly planned: number;
  /** The pushed tasks, and the done, failed and dead deliveries, of the last five minutes. */
  readonly recent: {
    readonly added: number;
    readonly done: number;
    readonly failed: number;
    readonly dead: number;
  };
  /** The time from due to delivered, in the last five minutes. */
  readonly wait?: Percentiles;
  /** The time from delivered to done or failed, in the last five minutes. */
  readonly run?: Percentiles;
  /** The most common recent error. */
  readonly error?: QueueError;
  /** The leased task that has been held longest, and the name of its worker. */
  readonly longest?: { readonly task: number; readonly runMs: number; readonly worker?: string };
  /** The time to drain at the recent rates; 0 without a backlog, and absent if it does not shrink. */
  readonly drainMs?: number;
  /** True if the backlog keeps growing. */
  readonly growing?: boolean;
  /** True if most deliveries fail. */
  readonly failing?: boolean;
  /**
   * Present if tasks are late and the queue does not catch up. It names the likely cause: no worker,
   * a hung handler, failures, the queue's own limits, or too few workers.
   */
  readonly late?: "unattended" | "hung" | "failures" | "limit" | "backlog";
  /** With `late`: the task that holds up its group, if only that group is late. */
  readonly blockedBy?: number;
};

/** The median and the 95th percentile of some durations. */
export type Percentiles = {
  /** Half of the durations are at most this long. */
  readonly p50Ms: number;
  /** 95 % of the durations are at most this long. */
  readonly p95Ms: number;
};

/** The newest occurrence of an error. */
export type QueueError = {
  /** Why the delivery failed; at most 200 bytes. */
  readonly reason: string;
  /** The task that failed. */
  readonly task: number;
  /** When it failed, in ms since 1970. */
  readonly atMs: number;
};

/** The settings in a queue's definition, named as in {@link QueueStats}; absent = the default. */
export type QueueSettings = {
  readonly implementation?: QueueImplementation;
  readonly order?: QueueOrder;
  readonly priorityMin?: Int64;
  readonly priorityMax?: Int64;
  readonly maxSize?: number | null;
  readonly maxPayloadBytes?: number | null;
  readonly leaseMs?: number;
  readonly maxDeliveries?: number;
  readonly deadLetter?: string | null;
  readonly dedupMs?: number;
  readonly concurrency?: number | null;
  readonly rate?: number | null;
  readonly ratePeriodMs?: number;
  readonly keepMs?: number | null;
  readonly keepValues?: boolean;
  readonly maxLosses?: number | null;
  readonly keepDeadMs?: number | null;
  readonly keepDeadCount?: number | null;
  readonly onDead?: boolean;
  readonly maxEvents?: number | null;
  readonly groupConcurrency?: number | null;
};

/** A delivery that ended without an acknowledgement. */
export type TaskFailure = {
  /** The number of the delivery. */
  readonly delivery: number;
  /** When it ended, in ms since 1970. */
  readonly atMs: number;
  /** Why it failed. */
  readonly reason: string;
  /** The name, message and stack frames of the error, and of its causes. */
  readonly stack?: string;
};

/** A task's own `keepDone` and `keepDead`. */
export interface KeepRuleFields {
  /** Whether the task is kept once it is done. Absent if the queue decides. */
  readonly keepDone?: boolean;
  /** The `for` of its `keepDone`, in ms. */
  readonly keepDoneForMs?: number;
  /** The `count` of its `keepDone`. */
  readonly keepDoneCount?: number;
  /** Whether the task is kept once it is dead. Absent if the queue decides. */
  readonly keepDead?: boolean;
  /** The `for` of its `keepDead`, in ms. */
  readonly keepDeadForMs?: number;
  /** The `count` of its `keepDead`. */
  readonly keepDeadCount?: number;
}

/** What `peek` and `task` both report. */
interface TaskFields extends KeepRuleFields {
  /** The task's number. */
  readonly task: number;
  /** The number of deliveries so far, including a current one. */
  readonly deliveries: number;
  /** The group that it was pushed with. */
  readonly group?: string;
  /** The W3C trace context of its push. */
  readonly traceparent?: string;
  /** The key that it was pushed with. */
  readonly key?: string;
  /** The name that it was pushed with. */
  readonly name?: string;
  /** The metadata that it was pushed with. */
  readonly metadata?: string;
  /** Its own limit of deliveries, which overrides the queue's; 0 = unlimited. */
  readonly maxDeliveries?: number;
  /** The first delay of its own back-off, in ms. */
  readonly backoffMs?: number;
  /** The longest delay of its own back-off, in ms. */
  readonly backoffMaxMs?: number;
  /** Its latest failed deliveries. */
  readonly failures?: readonly TaskFailure[];
  /** When its last delivery began, in ms since 1970. Only with `keepValues`. */
  readonly startedAtMs?: number;
  /** How many workers or leases it has lost; absent if none, and once it is dead. */
  readonly losses?: number;
  /** True while a dead task waits for a worker's `onDead` hook. */
  readonly awaitsOnDead?: boolean;
  /** The leased task with the same key, until whose end this one is delayed. */
  readonly waitsFor?: number;
  /** When it ended, in ms since 1970. */
  readonly endedAtMs?: number;
  /** The `task.idempotencyKey` of its deliveries. */
  readonly idempotencyKey?: string;
}

interface PreviewFields {
  /** The size of the whole value. Only in a preview. */
  readonly payloadBytes?: number;
  /** The size of the whole result. Only in a preview. */
  readonly resultBytes?: number;
}

interface EndFields {
  /** Why the delivery failed. */
  readonly reason?: string;
  /** The queue that the task was moved to. */
  readonly to?: string;
}

export interface FoundTaskFields extends TaskFields, PreviewFields {
  /** Its priority; 0 in a queue without priorities. */
  readonly priority: Int64;
  /** When it was pushed, in ms since 1970. */
  readonly pushedAtMs: number;
  /** When its delay or lease ends, in ms since 1970; 0 if it has neither. */
  readonly dueAtMs: number;
  /** When it expires, in ms since 1970; 0 if it never does. */
  readonly expiresAtMs: number;
  /** The task's state. Done tasks are kept only with `keepValues` or `keepDone`. */
  readonly state: TaskState | "done";
  /** Why the task's values cannot be read from disk, if that is so. */
  readonly damaged?: string;
}

export interface TaskStatusFields extends TaskFields, EndFields {
  /** Its priority; 0 in a queue without priorities. */
  readonly priority?: Int64;
  /** When it was pushed, in ms since 1970. */
  readonly pushedAtMs?: number;
  /** When its delay or lease ends, in ms since 1970; 0 if it has neither. */
  readonly dueAtMs?: number;
  /** When it expires, in ms since 1970; 0 if it never does. */
  readonly expiresAtMs?: number;
  /** The task's state, or how it ended. */
  readonly state: TaskState | "done" | "cancelled" | "expired" | "moved";
}

export interface QueueEventFields extends EndFields, PreviewFields {
  /** The event's number in its queue. Pass it to `events` as `after` to resume. */
  readonly event: number;
  /** How a task ended, or a failed delivery, a report of progress, or that the queue is empty. */
  readonly type:
    | "dead"
    | "done"
    | "cancelled"
    | "expired"
    | "moved"
    | "failed"
    | "progress"
    | "empty";
  /** The task's number; 0 for `empty`. */
  readonly task: number;
  /** The number of the task's deliveries so far. */
  readonly deliveries: number;
  /** When the event occurred, in ms since 1970. */
  readonly atMs: number;
  /** The task's name. */
  readonly name?: string;
  /** The task's key. */
  readonly key?: string;
  /** When the task's last delivery began, in ms since 1970. Only with `keepValues`. */
  readonly startedAtMs?: number;
}

/** The result of `push`. */
export interface Pushed {
  /** The task's number. */
  readonly task: number;
  /** True if the key or dedup id was in use. `task` is then the earlier task. */
  readonly duplicate: boolean;
}
