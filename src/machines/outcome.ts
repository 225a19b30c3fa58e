/**
 * The result of an operation: plain data that surfaces render and `once` keeps. Applying cannot
 * fail; an error is an outcome too.
 */
import { unreachable } from "../base/assert.ts";
import { type ErrorCode, TrubaError } from "../base/errors.ts";
import type { DeliveredSession, DeliveredTask, WaitingSignal } from "../protocol/requests.ts";
import type { RunInbox, RunState } from "../protocol/workflow-verbs.ts";

/** The index is the stored byte. `exists`, `notfound`, `conflict`: failed condition, no change. */
export const recordStatuses = [
  "created",
  "updated",
  "deleted",
  "missing",
  "exists",
  "notfound",
  "conflict",
  "checked",
] as const;
export type RecordStatus = (typeof recordStatuses)[number];

export interface RecordOutcome {
  readonly kind: "record";
  readonly status: RecordStatus;
  /** The version of the new, deleted or conflicting record; 0 if there is none. */
  readonly version: number;
}

/** A read inside a group. `value` is a copy. */
export interface ValueOutcome {
  readonly kind: "value";
  readonly version: number;
  readonly value: Buffer | undefined;
  /** Log time at which the record expires, if it does. */
  readonly expiresAtMs?: number;
}

/** The value of a record after an increment. */
export interface IntegerOutcome {
  readonly kind: "integer";
  readonly value: bigint;
}

/** Any error inside the server, even before the log. The library throws it as a TrubaError. */
export interface ErrorOutcome {
  readonly kind: "error";
  readonly code: ErrorCode;
  readonly text: string;
  readonly retryAfterMs?: number;
}

export interface GroupOutcome {
  readonly kind: "group";
  readonly outcomes: readonly Outcome[];
}

/** An atomic group that was not applied: the first operation that failed (from 0) and why. */
export interface AbortedOutcome {
  readonly kind: "aborted";
  readonly index: number;
  readonly code: ErrorCode;
  readonly text: string;
}

/** Nobody waits for it: the node's own operations. */
export interface DoneOutcome {
  readonly kind: "done";
}

/** A queue was made, altered, deleted, paused or resumed; or it was so already. */
export interface QueueOutcome {
  readonly kind: "queue";
  readonly changed: boolean;
}

export interface PushedOutcome {
  readonly kind: "pushed";
  readonly task: number;
  /** The dedup id was known: the task is the one pushed then. */
  readonly duplicate: boolean;
}

/** The tasks of a pop. Payloads are copies. Never remembered: a pop has no request id. */
export interface TasksOutcome {
  readonly kind: "tasks";
  readonly tasks: readonly DeliveredTask[];
}

/** Leases were acknowledged, given back, extended or checked. */
export interface SettledOutcome {
  readonly kind: "settled";
  readonly settled: number;
  /** Tasks whose lease did not hold. */
  readonly lost: readonly number[];
  /** Of an extension, log time in ms; else 0. */
  readonly leaseEndsAtMs: number;
}

/** So many rows were dropped or revived. */
export interface CountOutcome {
  readonly kind: "count";
  readonly count: number;
  /** Of an answer that is given again: number of the operation that did it. */
  readonly number?: number;
}

/** Order is the byte in stored outcomes. */
export const sessionStatuses = [
  "created",
  "appended",
  "replaced",
  "touched",
  "deleted",
  "stored",
  "dead",
] as const;
export type SessionStatus = (typeof sessionStatuses)[number];

export interface SessionOutcome {
  readonly kind: "session";
  readonly status: SessionStatus;
  /** The id as text. */
  readonly session: string;
  readonly epoch: number;
  /** When it counts as hung, or comes back; log time in ms, 0 = never. */
  readonly dueAtMs: number;
  readonly recordsCount: number;
  readonly bytes: number;
  /** For its owner, if any wait. Never remembered: a repeat reads them again. */
  readonly signals?: readonly WaitingSignal[];
}

/** The sessions of a take. Records are copies. Never remembered: a take has no request id. */
export interface SessionsOutcome {
  readonly kind: "sessions";
  readonly sessions: readonly DeliveredSession[];
}

/** A run was started, signalled, cancelled or retried; or it was so already. */
export interface RunOutcome {
  readonly kind: "run";
  readonly id: string;
  readonly state: RunState;
  readonly changed: boolean;
}

/** The answer to a run's turn. The signals are never remembered: the next turn brings them. */
export interface InboxOutcome extends Omit<RunInbox, "signals"> {
  readonly kind: "inbox";
  readonly signals?: RunInbox["signals"];
}

export type Outcome =
  | RunOutcome
  | InboxOutcome
  | RecordOutcome
  | QueueOutcome
  | PushedOutcome
  | TasksOutcome
  | SettledOutcome
  | CountOutcome
  | SessionOutcome
  | SessionsOutcome
  | ValueOutcome
  | IntegerOutcome
  | ErrorOutcome
  | GroupOutcome
  | AbortedOutcome
  | DoneOutcome;

export const done: DoneOutcome = { kind: "done" };

export function errorOutcome(code: ErrorCode, text: string, retryAfterMs?: number): ErrorOutcome {
  return retryAfterMs === undefined
    ? { kind: "error", code, text }
    : { kind: "error", code, text, retryAfterMs };
}

/** How many tasks or sessions an outcome handed out. */
export function itemsCount(outcome: Outcome): number {
  if (outcome.kind === "tasks") return outcome.tasks.length;
  return outcome.kind === "sessions" ? outcome.sessions.length : 0;
}

/** Converts a thrown TrubaError, and rethrows anything else. */
export function outcomeOf(thrown: unknown): ErrorOutcome {
  if (!(thrown instanceof TrubaError)) throw thrown;
  return errorOutcome(thrown.code, thrown.message, thrown.retryAfterMs);
}

/** To be thrown, or to reject with. */
export function errorOf({ code, text, retryAfterMs }: ErrorOutcome): TrubaError {
  return new TrubaError(code, text, retryAfterMs === undefined ? {} : { retryAfterMs });
}

/** Why an outcome aborts the group it stands in; `undefined` if it does not. */
export function abortReason(outcome: Outcome): { code: ErrorCode; text: string } | undefined {
  if (outcome.kind === "error") return outcome;
  if (outcome.kind === "settled" && outcome.lost.length > 0)
    return { code: "LEASELOST", text: `the lease of task ${outcome.lost[0]} does not hold` };
  if (outcome.kind !== "record") return undefined;
  const { status } = outcome;
  switch (status) {
    case "exists":
      return { code: "EXISTS", text: `the record exists with version ${outcome.version}` };
    case "notfound":
      return { code: "NOTFOUND", text: "the record does not exist" };
    case "conflict":
      return { code: "VERSIONCONFLICT", text: `the record has version ${outcome.version}` };
    case "created":
    case "updated":
    case "deleted":
    case "missing":
    case "checked":
      return undefined;
    default:
      return unreachable(status);
  }
}
