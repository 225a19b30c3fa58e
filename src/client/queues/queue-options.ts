/** The options of queue methods, and their conversion to push requests. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import type { Profile, PushFields } from "../../protocol/push-rules.ts";
import type { TaskState } from "../../protocol/results/queue-results.ts";
import type { Int64, RequestOf } from "../../protocol/verbs/requests.ts";
import { type BackoffOptions, backoffGiven } from "../backoff.ts";
import { type CallLimits, limitNames, writeNames, type WriteOptions } from "../caller.ts";
import { type Duration, momentMs, optionalDelayMs, optionalMs, type Time } from "../duration.ts";
import { type Guard, type NamesOf, optionsOf, nameGiven, switchGuard } from "../options.ts";
import { keepNames } from "./queue-policies.ts";
import { type DedupRule, dedupRuleFields } from "./dedup-rule.ts";
import { type InTransaction, transactionNames } from "./transaction.ts";
import { counterparts, taskCounterparts } from "../counterparts.ts";

/** Options of `push`. */
export interface PushOptions extends WriteOptions, TaskOptions {}

/**
 * Whether a task is kept after its end. A kept task keeps its key, until something removes it. With
 * `for`, it is removed that long after its end. With `count`, its end removes all but that many of
 * the queue's tasks that ended in the same way, except those whose rule has only a `for`.
 */
export type KeepRule =
  | boolean
  | { readonly for?: Duration | undefined; readonly count?: number | undefined };

/** Options of a push in an atomic group. */
export type TaskOptions = {
  /** What kind of task this is, up to 128 bytes. Unlike a key, many tasks may share it. */
  readonly name?: string | undefined;
  /** Any text of up to 2 KiB, which consumers and lists receive with the task. */
  readonly metadata?: string | undefined;
  /**
   * Whether the task is kept once it is done. A task that this option keeps still occupies its
   * `key`. Default: the queue's `keepValues` decides, and the key is freed.
   */
  readonly keepDone?: KeepRule | undefined;
  /** Like `keepDone`, for a task that dies. Default: the task is kept, and the key is freed. */
  readonly keepDead?: KeepRule | undefined;
  /** Overrides the queue's `maxDeliveries` for this task; 0 = unlimited. */
  readonly maxDeliveries?: number | undefined;
  /** Overrides the `backoff` of the worker, and the default one of a `nack`. */
  readonly backoff?: BackoffOptions | undefined;
  /**
   * The task's priority. A queue without priorities accepts only 0 (else PRIORITYOUTOFRANGE).
   * Default 0.
   */
  readonly priority?: Int64 | undefined;
  /** How long to wait before the task can be delivered. */
  readonly delay?: Duration | undefined;
  /**
   * Instead of `delay`: a `Time`, RFC 3339 text or milliseconds since 1970. A time in the past
   * is due immediately.
   */
  readonly at?: Time | string | number | undefined;
  /**
   * The task is dropped this long after the push, unless a consumer holds it at that moment. The
   * expiry must be longer than the wait for `delay` or `at`.
   */
  readonly expiry?: Duration | undefined;
  /**
   * A second push with this id adds nothing and returns the first task. The id is remembered for
   * the queue's `dedupWindow`, unless you pass a `dedupRule`.
   */
  readonly dedup?: string | undefined;
  /** How long the `dedup` id stays in use, and what a second push does. Not for `pushMany`. */
  readonly dedupRule?: DedupRule | undefined;
  /**
   * Your identifier for the task, up to 1 KiB. It is unique in the queue until the task ends or
   * dies. A task that its `keepDone` or `keepDead` keeps still occupies the key. Not for
   * `pushMany`.
   */
  readonly key?: string | undefined;
  /**
   * What happens if a task already has the `key`. `"keep"` adds nothing and returns the old task.
   * `"replace"` cancels the old task, and the dead tasks with this key. If the old task is leased,
   * the new one instead waits until that delivery ends. Default `"keep"`.
   */
  readonly ifExists?: "keep" | "replace" | undefined;
  /**
   * A group name of up to 128 bytes. The queue alternates between groups. A group's tasks are
   * delivered in order and one at a time, unless the queue has a `groupConcurrency`.
   */
  readonly group?: string | undefined;
  /** A W3C trace context, passed along with each delivery. */
  readonly traceparent?: string | undefined;
};

export const taskNames: NamesOf<TaskOptions> = {
  [counterparts]: taskCounterparts,
  name: true,
  metadata: true,
  keepDone: true,
  keepDead: true,
  maxDeliveries: true,
  backoff: true,
  priority: true,
  delay: true,
  expiry: true,
  dedup: true,
  dedupRule: true,
  key: true,
  ifExists: true,
  at: true,
  group: true,
  traceparent: true,
};
export const pushNames: NamesOf<PushOptions & InTransaction> = {
  ...taskNames,
  ...writeNames,
  ...transactionNames,
};

/** Options of `pop`. */
export interface PopOptions extends CallLimits {
  /** How long to wait for a task. Default: return immediately. */
  readonly wait?: Duration | undefined;
  /** The lease duration. Default: the queue's. */
  readonly lease?: Duration | undefined;
}

export const popNames: NamesOf<PopOptions> = { wait: true, lease: true, ...limitNames };

/** Options of `create`. */
export interface CreateOptions extends WriteOptions {
  /** If false, an existing queue always causes QUEUEEXISTS. Default true. */
  readonly ifAbsent?: boolean | undefined;
  /**
   * Also resets the settings that the definition omits, or that an operator has changed. Tasks are
   * kept. Default false.
   */
  readonly alter?: boolean | undefined;
}

export const createNames: NamesOf<CreateOptions> = { ifAbsent: true, alter: true, ...writeNames };

/** Options of `cancel`. */
export interface CancelTaskOptions extends WriteOptions {
  /** Only if the task is in this state now. Of a key's tasks, only the one in this state. */
  readonly state?: TaskState | "done";
}

const stateGuard: Guard = { ifMissing: "pass a state, or omit it for a task in any state" };

export const cancelNames: NamesOf<Pick<CancelTaskOptions, "state">> = { state: stateGuard };

/** Options of `move`. Omitted settings stay unchanged; `delay: 0` ends the task's delay. */
export interface MoveOptions extends WriteOptions, TaskChanges {}

/** Options of a move in an atomic group. */
export type TaskChanges = {
  /** Only if the task is in this state now; otherwise NOTASK. */
  readonly state?: "waiting" | "delayed" | "dead";
  /** Another queue, by its name or definition. */
  readonly to?: string | { readonly name: string };
  /** The task's new priority. */
  readonly priority?: Int64 | undefined;
  /** Its new delay, from now; 0 ends a delay. */
  readonly delay?: Duration | undefined;
  /** Instead of `delay`: a `Time`, RFC 3339 text or milliseconds since 1970. */
  readonly at?: Time | string | number | undefined;
};

export const changeNames: NamesOf<TaskChanges> = {
  state: stateGuard,
  to: { ifMissing: "pass a queue, or omit it to keep the task in its queue" },
  priority: true,
  delay: true,
  at: true,
};
export const moveNames: NamesOf<MoveOptions> = { ...changeNames, ...writeNames };

/** Options of `revive`. At most one of `task`, `key` and `match` selects tasks; the default is all. */
export interface ReviveOptions extends WriteOptions {
  /** Only the task with this number. */
  readonly task?: number;
  /** Only the newest dead task with this key. */
  readonly key?: string;
  /** Only the tasks that `peek` finds with this text. */
  readonly match?: string;
  /** Keeps the count of deliveries, so that a task at its limit gets one more attempt. */
  readonly keepDeliveries?: boolean | undefined;
}

const reviveGuard: Guard = { ifMissing: "pass a value, or omit it to revive every dead task" };

export const reviveNames: NamesOf<ReviveOptions> = {
  keepDeliveries: true,
  task: reviveGuard,
  key: reviveGuard,
  match: reviveGuard,
  ...writeNames,
};

export const purgeNames = {
  state: { ifMissing: 'pass "waiting", "dead" or "done"' },
  keepDelayed: switchGuard,
  ...writeNames,
};

/** Options of `peek`. */
export interface PeekOptions<State = TaskState> extends CallLimits {
  /** The maximum number of tasks, 1 to 1,000. Default 10. */
  readonly count?: number | undefined;
  /**
   * Only tasks in this state: a `TaskState`, `"done"` (if done tasks are kept) or `"any"`. Default:
   * the tasks that would be delivered next; with `match`, any.
   */
  readonly state?: State | undefined;
  /** Start after the task with this number. */
  readonly after?: number | undefined;
  /** Lists the highest task numbers first. */
  readonly newest?: boolean | undefined;
}

/** Options of a `peek` that searches. */
export interface SearchOptions extends PeekOptions<TaskState | "done" | "any"> {
  /** Only tasks with this text in their name, payload, key, group, result or errors. Case matters. */
  readonly match?: string | undefined;
  /** Lists by task number, and skips this many tasks without reading them. Not with `match`. */
  readonly offset?: number | undefined;
  /** Only the waiting tasks with a priority other than 0, or if false only the others. */
  readonly hasPriority?: boolean | undefined;
  /** Truncates payloads and results, so that they may no longer fit their schema. */
  readonly previewBytes?: number | undefined;
}

export const peekNames: NamesOf<SearchOptions> = {
  match: true,
  offset: true,
  hasPriority: true,
  newest: true,
  previewBytes: true,
  count: true,
  state: true,
  after: true,
  ...limitNames,
};

/** A task's number, as `push` returns it, or its key. */
export type TaskName = number | { readonly key: string };

/** Throws TrubaError BADVALUE. */
export function taskRequest(
  queue: string,
  task: TaskName,
): Omit<RequestOf<"queue.cancel">, "state"> {
  if (typeof task === "number" && Number.isSafeInteger(task) && task > 0) return { queue, task };
  if (typeof task === "object" && (task?.key ?? null) !== null)
    return { queue, ...optionsOf(task, { key: true }, "a task's name") };
  throw new TrubaError(
    "BADVALUE",
    `task is ${shown(task)}; it must be a task number, as in the task field that push returns, or { key }`,
  );
}

export function moveRequest(
  queue: string,
  task: TaskName,
  changes: TaskChanges,
): RequestOf<"queue.move"> {
  const { to = queue, state } = changes;
  const name = nameGiven(typeof to === "object" && to !== null ? to.name : to, "to");
  return pushFields({ ...taskRequest(queue, task), to: name, ...present({ state }) }, changes);
}

export function pushRequest(
  queue: string,
  payload: Uint8Array,
  options: TaskOptions,
): RequestOf<"queue.push"> {
  return pushFields({ queue, payload }, options);
}

/** Adds the options of a task to a request. */
export function pushFields<Request extends object>(
  request: Request,
  options: TaskOptions,
): Request & PushFields {
  const { priority, delay, at, expiry, dedup, group, traceparent, key, ifExists } = options;
  const fields: Request & { -readonly [Name in keyof PushFields]: PushFields[Name] } = request;
  const delayMs = optionalDelayMs(delay, "delay");
  const expiryMs = optionalMs(expiry, "expiry");
  if (priority !== undefined) fields.priority = priority;
  if (delayMs !== undefined) fields.delayMs = delayMs;
  if (at !== undefined) fields.atMs = momentMs(at, "at");
  if (expiryMs !== undefined) fields.expiryMs = expiryMs;
  if (dedup !== undefined) fields.dedup = dedup;
  if (options.dedupRule !== undefined)
    Object.assign(fields, dedupRuleFields(options.dedupRule, dedup));
  if (group !== undefined) fields.group = group;
  if (traceparent !== undefined) fields.traceparent = traceparent;
  if (key !== undefined) fields.key = key;
  if (ifExists !== undefined) fields.ifExists = ifExists;
  const { name, metadata, maxDeliveries, backoff, keepDone, keepDead } = options;
  if ((name ?? metadata ?? maxDeliveries ?? backoff ?? keepDone ?? keepDead) === undefined)
    return fields;
  return Object.assign(fields, profileFields(options));
}

/** A task's name and overrides as fields of a request. Throws TrubaError BADVALUE. */
export function profileFields(options: TaskOptions): Profile {
  const { name, metadata, maxDeliveries } = options;
  const { firstMs, maxMs } = backoffGiven(options.backoff);
  const done = keepRuleGiven(options.keepDone, "keepDone");
  const dead = keepRuleGiven(options.keepDead, "keepDead");
  return present({
    name,
    maxDeliveries,
    backoffMs: firstMs,
    backoffMaxMs: maxMs,
    metadata,
    keepDone: done.keeps,
    keepDoneForMs: done.forMs,
    keepDoneCount: done.count,
    keepDead: dead.keeps,
    keepDeadForMs: dead.forMs,
    keepDeadCount: dead.count,
  });
}

function keepRuleGiven(rule: KeepRule | undefined, name: string) {
  if (rule === undefined || typeof rule === "boolean") return { keeps: rule };
  if (typeof rule !== "object") {
    const text = `${name} is ${shown(rule)}; it must be true, false, or limits such as { for: "7d", count: 1000 }`;
    throw new TrubaError("BADVALUE", text);
  }
  const given = optionsOf(rule, keepNames, name);
  return { keeps: true, forMs: optionalMs(given.for, `${name}.for`), count: given.count };
}

/** Like `optionsOf`, with a hint for BullMQ's `add(name, data)`, whose data arrives as options. */
export function pushOptionsOf<Options extends object>(
  value: unknown,
  given: Options | undefined,
  names: NamesOf<Options>,
  of: string,
): Partial<Options> {
  const hint = "; if this object is the task's data, pass it first: push(data, { name })";
  return optionsOf(given, names, of, "BADVALUE", typeof value === "string" ? hint : "");
}
