/** One delivery of a job: runs the processor, stores the outcome, and then emits its event. */
import { hasCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { SeenTask } from "../client/queues/seen-task.ts";
import type { Task } from "../client/queues/task.ts";
import { leaseExpired, saysLoss } from "../protocol/reason.ts";
import { failureOf, isUnrecoverable, stalledReason, UnrecoverableError } from "./job-errors.ts";
import { retryDelayMs } from "./job-options.ts";
import { scheduleOf } from "./job-schedulers.ts";
import type { JobStore } from "./job-store.ts";
import { type Job, type JobOwner, jobOf, storedJobOf } from "./job.ts";
import { notSupported } from "./refusals.ts";
import type { JobProgress, WorkerOptions } from "./option-types.ts";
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

type Delivered = Task<unknown, string>;

/** Rejects if the outcome was not stored. */
export async function processJob(worker: Processing, task: Delivered): Promise<void> {
  const { store, opts, processor, emit } = worker;
  const owner: JobOwner = {
    store,
    async onProgress(job, progress) {
      await storeProgress(worker, task, progress);
      emit("progress", job, progress);
    },
  };
  const isFirst = task.deliveries === 1 && task.losses === 0;
  const job = isFirst ? firstRun(owner, task) : await laterRun(worker, owner, task);
  if (opts.name) job.processedBy = opts.name;
  job.token = `${task.task}:${task.lease}`;
  const hadAttempts = hasAttemptsLeft(job);
  emit("active", job, "waiting");
  let result: string | undefined;
  try {
    if (task.losses > 0 && (await hasStalledTooOften(worker, job, task)))
      throw new UnrecoverableError(stalledReason);
    // Creating a signal costs more than the rest of a quick job.
    const signal = processor.length > 2 ? task.signal : undefined;
    job.returnvalue = await processor(job, job.token, signal);
    result = JSON.stringify(job.returnvalue ?? undefined);
  } catch (thrown) {
    // A job that fails because its process shuts down must keep its attempt.
    if (task.signal.aborted) throw thrown;
    const error = failureOf(thrown);
    // Processors end their retries by changing `opts.attempts` or `attemptsMade`.
    const hasAttempts = hasAttemptsLeft(job);
    if (hasAttempts && !hadAttempts)
      emit("error", notSupported("raising attempts in a processor", "pass them to queue.add()"));
    const dead = task.isLast || isUnrecoverable(error) || (hadAttempts && !hasAttempts);
    await storeFailure(job, task, error, dead);
    return emit("failed", job, error, "active");
  }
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

function firstRun(owner: JobOwner, task: Delivered): Job {
  const job = jobOf(owner, task);
  job.timestamp = task.pushedAt.getTime();
  job.processedOn = Date.now();
  job.attemptsStarted = 1;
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

/** A report that comes too late, or is too large, must not fail the job or end the process. */
async function storeProgress(
  { emit }: Processing,
  task: Delivered,
  progress: JobProgress,
): Promise<void> {
  await task.progress(JSON.parse(JSON.stringify(progress) ?? "null")).catch((error: unknown) => {
    if (hasCode(error, "BADVALUE") || hasCode(error, "TOOLARGE")) emit("error", error);
  });
}

function hasAttemptsLeft({ attemptsMade, opts }: Job): boolean {
  return attemptsMade + 1 < (opts.attempts ?? 0);
}

async function storeFailure(
  job: Job,
  task: Delivered,
  error: unknown,
  dead: boolean,
): Promise<void> {
  // The library would add an error's causes to its message.
  const { name, message, stack } = Object(error) as Error;
  const reason = typeof message === "string" ? { name, message, stack } : (error ?? "no reason");
  const delay = dead ? undefined : retryDelayMs(job.opts, task.deliveries);
  await task.nack({ reason, dead, ...(delay !== undefined && { delay }) });
  job.attemptsMade++;
  job.failedReason = message;
  job.delay = delay ?? 0;
  if (stack !== undefined) job.stacktrace.push(stack);
  if (dead) job.finishedOn = Date.now();
}

/** The work is done, so the job completes without a return value that is too large. */
function storable({ emit }: Processing, { id }: Job, result: string): string | undefined {
  const bytes = Buffer.byteLength(result);
  if (bytes <= limits.valueMaxBytes) return result;
  const text = `job ${id} completes without its return value, which is ${bytes} bytes; the limit is ${limits.valueMaxBytes}`;
  emit("error", new TrubaError("TOOLARGE", text));
  return undefined;
}
