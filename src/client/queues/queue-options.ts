/** The options of the methods of a queue, and pushes as requests. */
import type { Int64, RequestOf, TaskState } from "../../protocol/requests.ts";
import { type CallLimits, limitNames, writeNames, type WriteOptions } from "../caller.ts";
import { type Duration, momentMs, optionalDelayMs, optionalMs } from "../duration.ts";
import { nameGiven, type NamesOf } from "../options.ts";
import type { InTransaction } from "./transaction.ts";

/** Options of `push`. */
export interface PushOptions extends WriteOptions {
  /** Default 0. A queue without priorities takes no other (PRIORITYOUTOFRANGE). */
  readonly priority?: Int64;
  /** Not handed out before. */
  readonly delay?: Duration;
  /** Instead of `delay`: a moment, as a Date, as RFC 3339 text or in ms since 1970. */
  readonly at?: Date | string | number;
  /** Dropped if nobody has it then. */
  readonly expiry?: Duration;
  /** A second push with this id in the queue's window adds nothing and returns the first task. */
  readonly dedup?: string;
  /** Up to 128 bytes. A group's tasks go out in order, one at a time; groups take turns. */
  readonly group?: string;
  /** W3C trace context, given back with each delivery. */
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
  tx: true,
};

/** The result of `push`. */
export interface Pushed {
  /** The task's number. */
  readonly task: number;
  /** The dedup id was known: `task` is the one pushed then, which may be gone. */
  readonly duplicate: boolean;
}

/** Options of `pop`. */
export interface PopOptions extends CallLimits {
  /** How long to wait for a task. Default: not at all. */
  readonly wait?: Duration;
  /** How long the task is lent. Default: the lease of the queue. */
  readonly lease?: Duration;
}

export const popNames: NamesOf<PopOptions> = { wait: true, lease: true, ...limitNames };

/** Options of `create`. */
export interface CreateOptions extends WriteOptions {
  /** Default true. With false a queue that is there is QUEUEEXISTS always. */
  readonly ifAbsent?: boolean;
  /** Alters an existing queue to the definition, defaults included; tasks stay. Default false. */
  readonly alter?: boolean;
}

export const createNames: NamesOf<CreateOptions> = { ifAbsent: true, alter: true, ...writeNames };

/** Options of `move`. The task keeps whatever is not named; `delay: 0` ends its delay. */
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
  /** Tasks at most, 1 to 1,000. */
  readonly count?: number;
  /** Default: those that would be handed out next. */
  readonly state?: TaskState;
  /** Behind the task with this number; with a state. */
  readonly after?: number;
}

export const peekNames: NamesOf<PeekOptions> = {
  count: true,
  state: true,
  after: true,
  ...limitNames,
};

type PushFields = Omit<RequestOf<"queue.push">, "queue" | "payload">;

/** A push as a request. */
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
  if (group !== undefined) fields.group = nameGiven(group, "group");
  if (traceparent !== undefined) fields.traceparent = nameGiven(traceparent, "traceparent");
  return fields;
}
