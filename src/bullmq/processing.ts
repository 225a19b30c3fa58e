/** One delivery of a job: runs the processor, stores the outcome, and then emits its event. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import type { SeenTask } from "../client/queues/seen-task.ts";
import { leaseExpired, saysLoss } from "../protocol/reason.ts";
import { type Delivered, JobAttempt } from "./job-attempt.ts";
import {
  confirmsMove,
  failureOf,
  isUnrecoverable,
  stalledReason,
  unconfirmedMove,
  UnrecoverableError,
} from "./job-errors.ts";
import { badValue, clamped, isCustom, retryDelayMs, storedOptions } from "./job-options.ts";
import { scheduleOf } from "./job-schedulers.ts";
import type { JobStore } from "./job-store.ts";
import { type Job, type JobOwner, jobOf, limitStacktrace, storedJobOf } from "./job.ts";
import { isRefusal } from "./refusals.ts";
import type { BackoffOptions, JobProgress, WorkerOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** The signal aborts when the job is cancelled, its lock is lost, or its worker is closed by force. */
export type Processor<Data = Untyped, Result = Untyped, Name extends string = string> = (
  job: Job<Data, Result, Name>,
  token?: string,
  signal?: AbortSignal,
) => Promise<Result>;

export interface WorkerListener<Data = Untyped, Result = Untyped, Name extends string = string> {
  active: (job: Job<Data, Result, Name>, prev: string) => void;
  closed: () => void;
  closing: (message: string) => void;
  completed: (job: Job<Data, Result, Name>, result: Result, prev: string) => void;
  drained: () => void;
  error: (error: Error) => void;
  /** After each failed attempt, and for a job that has stalled too often. */
  failed: (job: Job<Data, Result, Name> | undefined, error: Error, prev: string) => void;
  paused: () => void;
  progress: (job: Job<Data, Result, Name>, progress: JobProgress) => void;
  ready: () => void;
  resumed: () => void;
  /** Before a job runs again, or fails, because its lock has expired. */
  stalled: (jobId: string, prev: string) => void;
}

export interface Processing {
  readonly store: JobStore;
  readonly opts: WorkerOptions;
  readonly processor: Processor<Untyped, Untyped, Untyped>;
  readonly emit: (event: keyof WorkerListener, ...values: unknown[]) => void;
}

/** The delay by which a `backoffStrategy` ends a job. */
const noRetry = -1;

/** Rejects if the outcome was not stored. */
export async function processJob(worker: Processing, task: Delivered): Promise<void> {
  const { store, opts, processor, emit } = worker;
  const attempt = new JobAttempt(worker, task);
  const owner: JobOwner = { store, attempt };
  const job = firstRun(owner, task) ?? (await laterRun(worker, owner, task));
  if (opts.name) job.processedBy = opts.name;
  job.token = `${task.task}:${task.lease}`;
  const hadAttempts = hasAttemptsLeft(job);
  emit("active", job, "waiting");
  let result: string | undefined;
  let failure: { readonly thrown: unknown } | undefined;
  try {
    if (task.losses > 0 && (await hasStalledTooOften(worker, job, task)))
      throw new UnrecoverableError(stalledReason);
    // Creating a signal costs more than the rest of a quick job.
    const signal = processor.length > 2 ? task.signal : undefined;
    job.returnvalue = await processor(job, job.token, signal);
    result = JSON.stringify(job.returnvalue ?? undefined);
  } catch (thrown) {
    failure = { thrown };
  }
  attempt.hasEnded = true;
  if (attempt.updates !== undefined) await attempt.updates;
  if (attempt.dueAtMs !== undefined && !isRefusal(failure?.thrown)) {
    if (!confirmsMove(failure?.thrown)) emit("error", unconfirmedMove(job.id, failure?.thrown));
    return attempt.storeMove(job, attempt.dueAtMs);
  }
  if (failure !== undefined) return failJob(worker, task, { job, hadAttempts, ...failure });
  await task.ack({ result: result && storable(worker, job, result) });
  job.attemptsMade++;
  job.finishedOn = Date.now();
  emit("completed", job, job.returnvalue, "active");
}

/** Emits the events of a job that has stalled too often. As in BullMQ, `active` precedes `failed`. */
export function reportStalled({ store, emit }: Processing, task: SeenTask<unknown>): void {
  const failures = task.failures?.map((each, at, all) =>
    at < all.length - 1 ? each : { ...each, reason: leaseExpired },
  );
  const job = storedJobOf({ store }, { ...task, state: "leased", failures: failures ?? [] });
  delete job.finishedOn;
  job.token = String(task.task);
  emit("stalled", job.id, "active");
  emit("active", job, "waiting");
  Object.assign(job, storedJobOf({ store }, task));
  emit("failed", job, new UnrecoverableError(stalledReason), "active");
}

/** The two cases in which BullMQ's limit of stalls is stricter than the node's. */
async function hasStalledTooOften(
  { store, opts }: Processing,
  job: Job,
  task: Delivered,
): Promise<boolean> {
  if (job.stalledCounter <= (opts.maxStalledCount ?? 1)) return false;
  // A retry resets the node's count of stalls, but not BullMQ's.
  if (job.repeatJobKey === undefined) return job.stalledCounter > task.losses;
  // A failed read must not fail the job.
  return store.use(async (tasks) => !(await scheduleOf(tasks, task.metadata))).catch(() => false);
}

/** Returns `undefined` if the job has run before. */
function firstRun(owner: JobOwner, task: Delivered): Job | undefined {
  if (task.deliveries > 1 || task.losses > 0) return undefined;
  const job = jobOf(owner, task);
  if (job.attemptsStarted++ > 0) return undefined;
  job.timestamp = task.pushedAt.getTime();
  job.processedOn = Date.now();
  return job;
}

/** A processor may continue from the progress of an earlier run, which a delivery lacks. */
async function laterRun({ emit }: Processing, owner: JobOwner, task: Delivered): Promise<Job> {
  try {
    const stored = await owner.store.find(task.task);
    if (stored?.state !== "leased" || task.settled)
      throw new TrubaError("LEASELOST", `task ${task.task} was lost before it started`);
    const job = storedJobOf(owner, stored);
    if (saysLoss(stored.failures?.at(-1)?.reason ?? "") && task.losses > 0)
      emit("stalled", job.id, "active");
    return job;
  } catch (error) {
    if (!task.settled) await task.nack({ uncounted: true });
    throw error;
  }
}

function hasAttemptsLeft({ attemptsMade, opts }: Job): boolean {
  return attemptsMade + 1 < (opts.attempts ?? 0);
}

async function failJob(
  worker: Processing,
  task: Delivered,
  { job, hadAttempts, thrown }: { job: Job; hadAttempts: boolean; thrown: unknown },
): Promise<void> {
  const { store, emit } = worker;
  // A job that fails because its process shuts down must keep its attempt.
  if (task.signal.aborted) throw thrown;
  const error = failureOf(thrown);
  if (isRefusal(error)) store.logger.noted(error);
  // Processors end their retries by changing `opts.attempts` or `attemptsMade`.
  const hasAttempts = hasAttemptsLeft(job);
  if (hasAttempts && !hadAttempts)
    emit("error", store.refusal("raising attempts in a processor", "pass them to queue.add()"));
  // The library would add an error's causes to its message.
  const { name, message, stack } = Object(error) as Error;
  const reason = typeof message === "string" ? { name, message, stack } : (error ?? "no reason");
  job.failedReason = message;
  // Each retry would repeat the work up to a refusal, and then meet it again.
  const isFinal =
    task.isLast || isUnrecoverable(error) || isRefusal(error) || (hadAttempts && !hasAttempts);
  const delay = isFinal ? noRetry : await backoffOf(worker, task, job, error);
  const dead = delay === noRetry;
  await task.nack({ reason, dead, ...(!dead && delay !== undefined && { delay }) });
  job.attemptsMade++;
  job.delay = Math.max(0, delay ?? 0);
  if (stack !== undefined) job.stacktrace.push(stack);
  limitStacktrace(job);
  if (dead) job.finishedOn = Date.now();
  emit("failed", job, error, "active");
}

/** The delay before the next attempt, or `noRetry`. A missing or failing strategy ends the job. */
async function backoffOf(
  { opts, emit }: Processing,
  task: Delivered,
  job: Job,
  error: unknown,
): Promise<number | undefined> {
  const backoff = job.opts.backoff as BackoffOptions | undefined;
  // BullMQ retries at once. A task from a native producer keeps the library's back-off.
  if (!backoff) return storedOptions(task.metadata).attempts ? 0 : undefined;
  const attemptsMade = job.attemptsMade + 1;
  if (!isCustom(backoff)) return retryDelayMs(backoff, attemptsMade);
  try {
    const strategy = opts.settings?.backoffStrategy;
    if (typeof strategy !== "function")
      throw badValue(
        "settings.backoffStrategy",
        strategy,
        `a function, since job ${job.id} has the backoff type ${shown(backoff.type)}`,
      );
    const delay = await strategy(attemptsMade, backoff.type, error as Error, job);
    return delay === noRetry
      ? delay
      : clamped(delay || 0, "the result of backoffStrategy", 0, limits.delayMaxMs);
  } catch (problem) {
    emit("error", problem);
    return noRetry;
  }
}

/** The work is done, so the job completes without a return value that is too large. */
function storable({ emit }: Processing, { id }: Job, result: string): string | undefined {
  const bytes = Buffer.byteLength(result);
  if (bytes <= limits.valueMaxBytes) return result;
  const text = `job ${id} completes without its return value, which is ${bytes} bytes; the limit is ${limits.valueMaxBytes}`;
  emit("error", new TrubaError("TOOLARGE", text));
  return undefined;
}
