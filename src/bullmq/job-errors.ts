/** Errors that applications recognize by name or text. The texts must therefore be BullMQ's. */
import { saysTooManyLosses } from "../protocol/reason.ts";
import { notSupported, ways } from "./refusals.ts";

/** Fails a job without further attempts, as does any error of this name. */
export class UnrecoverableError extends Error {
  constructor(message = "bullmq:unrecoverable") {
    super(message);
    this.name = new.target.name;
  }
}

/** Ends a processor that has called `job.moveToDelayed`. */
export class DelayedError extends Error {
  constructor(message = "bullmq:movedToDelayed") {
    super(message);
    this.name = new.target.name;
  }
}

/** Ends a processor that has called `job.moveToWait`. */
export class WaitingError extends Error {
  constructor(message = "bullmq:movedToWait") {
    super(message);
    this.name = new.target.name;
  }
}

export class WaitingChildrenError extends Error {
  constructor(message = "bullmq:movedToWaitingChildren") {
    super(message);
    this.name = new.target.name;
  }
}

export class RateLimitError extends Error {
  constructor(message = "bullmq:rateLimitExceeded") {
    super(message);
    this.name = new.target.name;
  }
}

/** Also recognizes the subclasses of BullMQ's own class, which is not imported. */
export function isUnrecoverable(thrown: unknown): boolean {
  return thrown instanceof UnrecoverableError || isOfClass(thrown, "UnrecoverableError");
}

/** Whether it is the error that a processor throws after it has moved its job. */
export function confirmsMove(thrown: unknown): boolean {
  return isOfClass(thrown, "DelayedError") || isOfClass(thrown, "WaitingError");
}

function isOfClass(thrown: unknown, name: string): boolean {
  for (let each: Partial<Error> | null = Object(thrown); each; each = Object.getPrototypeOf(each))
    if ([each.name, each.constructor?.name].includes(name)) return true;
  return false;
}

/** Refuses BullMQ's errors for a job that was not moved. Other libraries use their names too. */
export function failureOf(thrown: unknown): unknown {
  if (!(Error.isError(thrown) && /^bullmq:(movedTo|rateLimit)/.test(thrown.message))) return thrown;
  return notSupported(
    confirmsMove(thrown) ? `${thrown.name} for a job that was not moved` : thrown.name,
    thrown.name === "WaitingChildrenError" ? ways.flows : ways.postpone,
  );
}

export const stalledReason = "job stalled more than allowable limit";

/** Stored among the failures of some moved jobs, but not shown as one. */
export const movedReason = "its processor has moved it back";

export function failedReasonOf(reason = ""): string {
  return saysTooManyLosses(reason) ? stalledReason : reason;
}

export function missingJob(id: string | undefined, action: string): Error {
  return Object.assign(new Error(`Missing key for job ${id}. ${action}`), { code: -1 });
}

export function wrongState(id: string | undefined, state: string, action: string): Error {
  const text = `Job ${id} is not in the ${state} state. ${action}`;
  return Object.assign(new Error(text), { code: -3 });
}

/** As in BullMQ, the move holds nevertheless. */
export function unconfirmedMove(id: string | undefined, cause: unknown): Error {
  const text = `Missing lock for job ${id}. Its processor has moved it, and must then throw a DelayedError or WaitingError`;
  return new Error(text, { cause });
}

export function lockedJob(id: string | undefined): Error {
  return new Error(`Job ${id} could not be removed because it is locked by another worker`);
}

export function scheduledJob(id: string | undefined): Error {
  const text = `Job ${id} belongs to a job scheduler and cannot be removed directly. removeJob`;
  return Object.assign(new Error(text), { code: -8 });
}

export function waitTimedOut(id: string | undefined, name: string, ttl: number): Error {
  return new Error(
    `Job wait ${name} timed out before finishing, no finish notification arrived after ${ttl}ms (id=${id})`,
  );
}

export function activeJobs(): Error {
  return new Error("Cannot obliterate queue with active jobs");
}

export function alreadyRunning(what: "Worker" | "Queue Events"): Error {
  return new Error(`${what} is already running.`);
}
