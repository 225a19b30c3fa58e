/** A job as it was when it was added, read or delivered. */
import { hasCode } from "../base/errors.ts";
import { saysLoss, saysTooManyLosses } from "../protocol/reason.ts";
import type { TaskFailure } from "../protocol/results/queue-results.ts";
import {
  failedReasonOf,
  lockedJob,
  missingJob,
  scheduledJob,
  stalledReason,
  waitTimedOut,
  wrongState,
} from "./job-errors.ts";
import { stateOf } from "./job-lists.ts";
import { clamped, storedOptions } from "./job-options.ts";
import { scheduleOf } from "./job-schedulers.ts";
import { adopt, idOf, JobStore, type StoredTask, taskNameOf, type Tasks } from "./job-store.ts";
import { checkOptions, defineRefusals, notSupported, refusedMembers, ways } from "./refusals.ts";
import type { JobProgress, JobsOptions, JobState, RepeatOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** The Queue or Worker that has made a job. */
export interface JobOwner {
  readonly store: JobStore;
  readonly onRemoved?: (job: Job) => void;
  /** Only a worker can store progress, because that needs the task's lease. */
  readonly onProgress?: (job: Job, progress: JobProgress) => Promise<void>;
}

const timerMaxMs = 2 ** 31 - 1;

/** Get one from a Queue or a Worker. Its methods act on the job that has this `id` now. */
export class Job<Data = Untyped, Result = Untyped, Name extends string = string> {
  static {
    defineRefusals(this.prototype, refusedMembers.job);
    defineRefusals(this, refusedMembers.jobClass);
  }

  name: Name;
  data: Data;
  opts: JobsOptions & { repeat?: RepeatOptions };
  /** The `jobId`, or else the task's number. */
  id?: string;
  progress: JobProgress = 0;
  returnvalue = null as Result;
  stacktrace: string[] = [];
  delay = 0;
  priority: number;
  timestamp = Date.now();
  attemptsStarted = 0;
  attemptsMade = 0;
  stalledCounter = 0;
  readonly queueQualifiedName: string;
  declare failedReason: string;
  declare processedOn?: number;
  declare finishedOn?: number;
  declare deduplicationId?: string;
  /** The id of the job scheduler that has added it. */
  declare repeatJobKey?: string;
  declare token?: string;
  /** The `name` of the Worker. Only its processor and its events have it. */
  declare processedBy?: string;
  readonly #owner: JobOwner;

  constructor(owner: JobOwner, name: Name, data: Data, opts: JobsOptions) {
    if (!(owner.store instanceof JobStore)) throw notSupported("new Job()", "use queue.add()");
    this.#owner = owner;
    this.name = name;
    this.data = data;
    this.opts = opts;
    this.priority = opts.priority ?? 0;
    this.queueQualifiedName = owner.store.qualifiedName;
    if (opts.deduplication) this.deduplicationId = opts.deduplication.id;
  }

  get queueName(): string {
    return this.#owner.store.name;
  }

  get prefix(): string {
    return this.#owner.store.prefix;
  }

  toJSON(): Untyped {
    return Object.fromEntries(Object.entries(this));
  }

  async getState(): Promise<JobState | "unknown"> {
    const found = await this.#owner.store.find(this.id);
    return found === undefined ? "unknown" : stateOf(found);
  }

  async isActive(): Promise<boolean> {
    return (await this.getState()) === "active";
  }

  async isCompleted(): Promise<boolean> {
    return (await this.getState()) === "completed";
  }

  async isDelayed(): Promise<boolean> {
    return (await this.getState()) === "delayed";
  }

  async isFailed(): Promise<boolean> {
    return (await this.getState()) === "failed";
  }

  async isWaiting(): Promise<boolean> {
    return (await this.getState()) === "waiting";
  }

  async isWaitingChildren(): Promise<boolean> {
    return false;
  }

  /** Only for the job that a processor has received. */
  async updateProgress(progress: JobProgress): Promise<void> {
    const { onProgress } = this.#owner;
    if (onProgress === undefined) throw notSupported("updateProgress here", ways.progress);
    this.progress = progress;
    await onProgress(this, progress);
  }

  /** Rejects if the job is running. */
  async remove(_options?: { removeChildren?: boolean }): Promise<void> {
    if (!(await removeJob(this.#owner.store, this.id))) throw lockedJob(this.id);
    this.#owner.onRemoved?.(this);
  }

  /** Ends the delay of a delayed job. */
  async promote(): Promise<void> {
    const task = taskNameOf(this.id) ?? 0;
    const { store } = this.#owner;
    try {
      await store.use((tasks) =>
        store.order.move(() => tasks.move(task, { state: "delayed", delay: 0 })),
      );
    } catch (error) {
      throw hasCode(error, "NOTASK") ? wrongState(this.id, "delayed", "promote") : error;
    }
    this.delay = 0;
  }

  /** Runs a failed job again. If it has used up its attempts, it gets one more. */
  async retry(
    state: "failed" = "failed",
    options: { resetAttemptsMade?: boolean; resetAttemptsStarted?: boolean } = {},
  ): Promise<void> {
    if (state !== "failed") throw notSupported("a retry of a completed job", ways.addAgain);
    const resets = options.resetAttemptsMade ? ["resetAttemptsStarted"] : [];
    checkOptions(options, ["resetAttemptsMade", ...resets], "retry");
    const { store } = this.#owner;
    const retry = async (tasks: Tasks): Promise<void> => {
      const found = await store.find(this.id);
      if (found === undefined) throw missingJob(this.id, "reprocessJob");
      const revive = { task: found.task, keepDeliveries: !options.resetAttemptsMade };
      if ((await tasks.revive(revive)) === 0) throw wrongState(this.id, state, "reprocessJob");
    };
    await store.use((tasks) => store.order.move(() => retry(tasks)));
    Object.assign(this, { failedReason: null, finishedOn: null, processedOn: null });
    if (options.resetAttemptsMade) this.attemptsMade = this.attemptsStarted = 0;
  }

  /** Resolves with the job's return value, or rejects with its `failedReason`. */
  async waitUntilFinished(_queueEvents: object, ttl?: number): Promise<Result> {
    const signal = ttl ? AbortSignal.timeout(clamped(ttl, "ttl", 1, timerMaxMs)) : undefined;
    // `Queue.close` waits for what runs inside `use`.
    const tasks = await this.#owner.store.use((ready) => ready);
    for (;;)
      try {
        return ((await tasks.result(taskNameOf(this.id) ?? 0, { signal })) ?? null) as Result;
      } catch (error) {
        if (ttl && signal?.aborted) throw waitTimedOut(this.id, this.name, ttl);
        if (!hasCode(error, "NOEVENTS")) throw waitError(this, error);
        await adopt(tasks, await tasks.stats());
      }
  }
}

/** Returns false if the job is running, and true once it is gone. */
export function removeJob(store: JobStore, id: string | undefined): Promise<boolean> {
  return store.use((tasks) =>
    store.order.remove(id, async () => {
      for (let found = await store.find(id); found !== undefined; found = await store.find(id)) {
        if (found.state === "leased") return false;
        const schedule = await scheduleOf(tasks, found.metadata);
        if (schedule?.unfinished === String(found.task)) throw scheduledJob(id);
        if (await tasks.cancel(found.task, { state: found.state })) break;
      }
      return true;
    }),
  );
}

/** The fields that a listed task and a delivered one share. */
export function jobOf(
  owner: JobOwner,
  task: { readonly task: number } & {
    readonly [Field in "key" | "name" | "value" | "metadata" | "maxDeliveries" | "priority"]?:
      | StoredTask[Field]
      | undefined;
  },
): Job {
  const opts = storedOptions(task.metadata, task.maxDeliveries);
  const job = new Job(owner, task.name ?? "", task.value, opts);
  job.id = idOf(task);
  if (job.id === task.key) opts.jobId = job.id;
  job.priority = Number(task.priority);
  if (opts.repeatJobKey !== undefined) {
    job.repeatJobKey = opts.repeatJobKey;
    delete opts.repeatJobKey;
  }
  return job;
}

export function storedJobOf(owner: JobOwner, task: StoredTask): Job {
  const job = jobOf(owner, task);
  const { state, deliveries, failures = [], pushedAtMs = 0, dueAtMs = 0 } = task;
  const thrown = failures.filter(({ reason }) => !saysLoss(reason) || saysTooManyLosses(reason));
  const last = thrown.at(-1);
  job.timestamp = pushedAtMs;
  job.attemptsMade = deliveries - Number(state === "leased");
  // Death resets `losses`, and only the last failures are kept.
  job.stalledCounter = Math.max(
    task.losses ?? 0,
    failures.filter(({ reason }) => saysLoss(reason)).length,
  );
  job.attemptsStarted = deliveries + job.stalledCounter;
  job.progress = (task.progress ?? 0) as JobProgress;
  job.returnvalue = task.result ?? null;
  // The node keeps only the last copy of a stack that repeats.
  job.stacktrace = thrown.map(({ reason, stack }) => stack ?? `Error: ${failedReasonOf(reason)}`);
  const wasRetried = last !== undefined && state !== "dead" && wasFinal(last, job);
  if (last !== undefined && !wasRetried) job.failedReason = failedReasonOf(last.reason);
  if (state === "delayed") job.delay = dueAtMs - (last?.atMs ?? pushedAtMs);
  if (task.startedAtMs !== undefined && !(wasRetried && state === "waiting"))
    job.processedOn = task.startedAtMs;
  if (task.endedAtMs !== undefined) job.finishedOn = task.endedAtMs;
  return job;
}

function wasFinal({ delivery, reason, stack }: TaskFailure, { opts }: Job): boolean {
  const wasFatal =
    failedReasonOf(reason) === stalledReason || stack?.startsWith("UnrecoverableError");
  return wasFatal || delivery >= (opts.attempts ?? 1);
}

function waitError({ queueQualifiedName, id }: Job, error: unknown): unknown {
  if (hasCode(error, "TASKFAILED")) {
    const { state, reason } = error.cause as { state: string; reason?: string };
    if (state === "dead") return new Error(failedReasonOf(reason));
  } else if (!hasCode(error, "NOTASK") && !hasCode(error, "NOQUEUE")) return error;
  return missingJob(`${queueQualifiedName}:${id}`, "isFinished");
}
