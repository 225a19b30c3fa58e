/** The options of queue methods, and their conversion to push requests. */
import type { Int64, RequestOf, TaskState } from "../../protocol/requests.ts";
import { type CallLimits, limitNames, writeNames, type WriteOptions } from "../caller.ts";
import { type Duration, momentMs, optionalDelayMs, optionalMs } from "../duration.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import { type InTransaction, transactionNames } from "./transaction.ts";

/** Options of `push`. */
export interface PushOptions extends WriteOptions {
  /** A queue without priorities accepts only 0 (else PRIORITYOUTOFRANGE). Default 0. */
  readonly priority?: Int64;
  /** How long to wait before the task can be delivered. */
  readonly delay?: Duration;
  /**
   * A time instead of `delay`: a Date, RFC 3339 text or milliseconds since 1970. A time in the past
   * is due immediately.
   */
  readonly at?: Date | string | number;
  /** The task is dropped after this time, unless a consumer holds it then. */
  readonly expiry?: Duration;
  /** A second push with this id in the queue's window adds nothing and returns the first task. */
  readonly dedup?: string;
  /**
   * A group name of up to 128 bytes. A group's tasks are delivered in order, one at a time; groups
   * take turns.
   */
  readonly group?: string;
  /** A W3C trace context, passed along with each delivery. */
  readonly traceparent?: string;
}

/** Options of a push in an atomic group. */
export type TaskOptions = Omit<PushOptions, keyof WriteOptions>;

export const taskNames: NamesOf<TaskOptions> = {
  priority: true,
  delay: true,
  expiry: true,
  dedup: true,
  at: true,
  group: true,
  traceparent: true,
};
export const pushNames: NamesOf<PushOptions & InTransaction> = {
  ...taskNames,
  ...writeNames,
  ...transactionNames,
};

/** The result of `push`. */
export interface Pushed {
  /** The task's number. */
  readonly task: number;
  /** True if the dedup id was already used. `task` is then the earlier task, which may be gone. */
  readonly duplicate: boolean;
}

/** Options of `pop`. */
export interface PopOptions extends CallLimits {
  /** How long to wait for a task. Default: return immediately. */
  readonly wait?: Duration;
  /** The lease duration. Default: the queue's. */
  readonly lease?: Duration;
}

export const popNames: NamesOf<PopOptions> = { wait: true, lease: true, ...limitNames };

/** Options of `create`. */
export interface CreateOptions extends WriteOptions {
  /** If false, an existing queue always causes QUEUEEXISTS. Default true. */
  readonly ifAbsent?: boolean;
  /**
   * Updates an existing queue to match the definition, including defaults. Tasks are kept. Default
   * false.
   */
  readonly alter?: boolean;
}

export const createNames: NamesOf<CreateOptions> = { ifAbsent: true, alter: true, ...writeNames };

/** Options of `move`. Omitted settings stay unchanged; `delay: 0` ends the task's delay. */
export interface MoveOptions extends WriteOptions, Pick<TaskOptions, "priority" | "delay" | "at"> {
  /** Another queue with the same `{tag}`, by its name or definition. */
  readonly to?: string | { readonly name: string };
}

export const moveNames: NamesOf<MoveOptions> = {
  to: true,
  priority: true,
  delay: true,
  at: true,
  ...writeNames,
};

/** Options of `peek`. */
export interface PeekOptions extends CallLimits {
  /** The maximum number of tasks, 1 to 1,000. */
  readonly count?: number;
  /** Only tasks in this state. Default: the tasks that would be delivered next. */
  readonly state?: TaskState;
  /** Start after the task with this number. Requires `state`. */
  readonly after?: number;
}

export const peekNames: NamesOf<PeekOptions> = {
  count: true,
  state: true,
  after: true,
  ...limitNames,
};

type PushFields = Omit<RequestOf<"queue.push">, "queue" | "payload">;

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
  const { priority, delay, at, expiry, dedup, group, traceparent } = options;
  const fields: Request & { -readonly [Name in keyof PushFields]: PushFields[Name] } = request;
  const delayMs = optionalDelayMs(delay, "delay");
  const expiryMs = optionalMs(expiry, "expiry");
  if (priority !== undefined) fields.priority = priority;
  if (delayMs !== undefined) fields.delayMs = delayMs;
  if (at !== undefined) fields.atMs = momentMs(at, "at");
  if (expiryMs !== undefined) fields.expiryMs = expiryMs;
  if (dedup !== undefined) fields.dedup = dedup;
  if (group !== undefined) fields.group = group;
  if (traceparent !== undefined) fields.traceparent = traceparent;
  return fields;
}

/** Like `optionsOf`, with a hint for BullMQ's `add(name, data)`, whose data arrives as options. */
export function pushOptionsOf<Options extends object>(
  value: unknown,
  given: Options | undefined,
  names: NamesOf<Options>,
  of: string,
): Partial<Options> {
  const hint = "; a task has no name, so pass its data as the first argument: push({ name, data })";
  return optionsOf(given, names, of, "BADVALUE", typeof value === "string" ? hint : "");
}
