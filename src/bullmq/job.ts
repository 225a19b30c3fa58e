/** A job as it was when it was added, read or delivered. */
import { hasCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { TaskChanges, TaskName } from "../client/queues/queue-options.ts";
import { saysLoss, saysTooManyLosses } from "../protocol/reason.ts";
import type { TaskFailure } from "../protocol/results/queue-results.ts";
import { loggerOf } from "./binding.ts";
import {
  failedReasonOf,
  lockedJob,
  missingJob,
  movedReason,
  scheduledJob,
  stalledReason,
  waitTimedOut,
  wrongState,
} from "./job-errors.ts";
import { stateOf } from "./job-lists.ts";
import { clamped, priorityOf, storedOptions } from "./job-options.ts";
import { scheduleOf } from "./job-schedulers.ts";
import { adopt, idOf, JobStore, type StoredTask, taskNameOf, type Tasks } from "./job-store.ts";
import { checkOptions, defineRefusals, notSupported, refusedMembers, ways } from "./refusals.ts";
import type { JobProgress, JobsOptions, JobState } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** The Queue or Worker that has made a job. */
export interface JobOwner {
  readonly store: JobStore;
  readonly onRemoved?: (job: Job) => void;
  /** Only the job of a processor has it. */
  readonly attempt?: AttemptCalls;
}

/** The changes that need the task's lease. */
export interface AttemptCalls {
  readonly hasEnded: boolean;
  storeProgress(job: Job, progress: JobProgress): Promise<void>;
  storeData(data: unknown): Promise<void>;
  moveBack(atMs: number): void;
}

const timerMaxMs = 2 ** 31 - 1;

/** Get one from a Queue or a Worker. Its methods act on the job that has this `id` now. */
export class Job<Data = Untyped, Result = Untyped, Name extends string = string> {
  static {
    defineRefusals(this.prototype, refusedMembers.job, (job) =>
      #owner in job ? job.#owner.store.logger : undefined,
    );
    defineRefusals(this, refusedMembers.jobClass, (_, queue) => loggerOf(queue));
  }

  name: Name;
  data: Data;
  opts: JobsOptions;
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
    if (!(owner.store instanceof JobStore)) {
      const refusal = notSupported("new Job()", "use queue.add()");
      loggerOf(owner)?.noted(refusal);
      throw refusal;
    }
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
    const { store, attempt } = this.#owner;
    if (attempt === undefined) throw store.refusal("updateProgress here", ways.progress);
    this.progress = progress;
    await attempt.storeProgress(this, progress);
  }

  /** Only in the job's processor. The attempt ends after the data is stored, awaited or not. */
  updateData(data: Data): Promise<void> {
    const { store, attempt } = this.#owner;
    if (attempt?.hasEnded !== false)
      return Promise.reject(store.refusal("updateData outside the job's processor", ways.addAgain));
    this.data = data;
    return attempt.storeData(data);
  }

  /**
   * Only in the job's processor, which must then throw a DelayedError. The job is moved when the
   * processor ends, and keeps its attempt.
   */
  async moveToDelayed(timestamp: number, _token?: string): Promise<void> {
    const atMs = clamped(timestamp, "timestamp", 0, Date.now() + limits.delayMaxMs);
    this.#moveBack(atMs, "moveToDelayed");
  }

  /** Like {@link moveToDelayed} without a delay, for a WaitingError. */
  async moveToWait(_token?: string): Promise<number> {
    this.#moveBack(0, "moveToWait");
    return 0;
  }

  /** Passes the line to the database's logger, at the level `info`. No line is stored. */
  log(line: string): Promise<number> {
    return logLine(this.#owner.store, this.id, line);
  }

  /** There are no stored lines. */
  async clearLogs(_keepLogs?: number): Promise<void> {}

  /** Rejects if the job is running. */
  async remove(_options?: { removeChildren?: boolean }): Promise<void> {
    if (!(await removeJob(this.#owner.store, this.id))) throw lockedJob(this.id);
    this.#owner.onRemoved?.(this);
  }

  /** Ends the delay of a delayed job. */
  async promote(): Promise<void> {
    if (!(await this.#setDelay(0))) throw wrongState(this.id, "delayed", "promote");
  }

  /** Makes a delayed job due this long from now. */
  async changeDelay(delay: number): Promise<void> {
    if (await this.#setDelay(clamped(delay, "delay", 0, Infinity))) return;
    if ((await this.getState()) === "unknown") throw missingJob(this.id, "changeDelay");
    throw wrongState(this.id, "delayed", "changeDelay");
  }

  /** A job that is running or has ended keeps its stored priority. */
  async changePriority(options: { priority?: number; lifo?: boolean }): Promise<void> {
    const { store } = this.#owner;
    store.logger.watch(() => checkOptions(options, ["priority"], "changePriority"));
    const priority = priorityOf(options.priority || 0);
    const change = async (tasks: Tasks): Promise<void> => {
      for (;;) {
        const found = await store.find(this.id);
        if (found === undefined) throw missingJob(this.id, "changePriority");
        const { task, state } = found;
        if (state !== "waiting" && state !== "delayed") return;
        if (await maybeMove(tasks, task, { state, priority })) return;
      }
    };
    await store.use((tasks) => store.order.move(() => change(tasks)));
    this.priority = priority;
  }

  /** Runs a failed job again. If it has used up its attempts, it gets one more. */
  async retry(
    state: "failed" = "failed",
    options: { resetAttemptsMade?: boolean; resetAttemptsStarted?: boolean } = {},
  ): Promise<void> {
    const { store } = this.#owner;
    if (state !== "failed") throw store.refusal("a retry of a completed job", ways.addAgain);
    const resets = options.resetAttemptsMade ? ["resetAttemptsStarted"] : [];
    store.logger.watch(() => checkOptions(options, ["resetAttemptsMade", ...resets], "retry"));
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

  #moveBack(atMs: number, call: string): void {
    const { store, attempt } = this.#owner;
    if (attempt?.hasEnded !== false)
      throw store.refusal(`${call} outside the job's processor`, "use changeDelay(), or retry()");
    attempt.moveBack(atMs);
    this.delay = Math.max(0, atMs - Date.now());
  }

  /** Returns false unless the job is delayed. */
  async #setDelay(delay: number): Promise<boolean> {
    const { store } = this.#owner;
    const task = taskNameOf(this.id) ?? 0;
    const wasMoved = await store.use((tasks) =>
      store.order.move(() => maybeMove(tasks, task, { state: "delayed", delay })),
    );
    if (wasMoved) this.delay = delay;
    return wasMoved;
  }
}

/** Returns false if the task is not in the given state. */
export function maybeMove(tasks: Tasks, task: TaskName, changes: TaskChanges): Promise<boolean> {
  return tasks.move(task, changes).then(
    () => true,
    (error: unknown) => {
      if (!hasCode(error, "NOTASK")) throw error;
      return false;
    },
  );
}

/** Resolves with the number of stored lines, which is 0. */
export async function logLine(store: JobStore, id: string | undefined, line: string) {
  store.logger.info({ queue: store.name, job: id }, line);
  return 0;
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
  if (opts["truba:moves"] !== undefined) {
    job.attemptsStarted = opts["truba:moves"];
    delete opts["truba:moves"];
  }
  return job;
}

export function storedJobOf(owner: JobOwner, task: StoredTask): Job {
  const job = jobOf(owner, task);
  const { state, deliveries, failures = [], pushedAtMs = 0, dueAtMs = 0 } = task;
  const thrown = failures.filter(
    ({ reason }) => saysTooManyLosses(reason) || !(saysLoss(reason) || reason === movedReason),
  );
  const last = thrown.at(-1);
  job.timestamp = pushedAtMs;
  job.attemptsMade = deliveries - Number(state === "leased");
  // Death resets `losses`, and only the last failures are kept.
  job.stalledCounter = Math.max(
    task.losses ?? 0,
    failures.filter(({ reason }) => saysLoss(reason)).length,
  );
  job.attemptsStarted += deliveries + job.stalledCounter;
  job.progress = (task.progress ?? 0) as JobProgress;
  job.returnvalue = task.result ?? null;
  // The node keeps only the last copy of a stack that repeats.
  job.stacktrace = thrown.map(({ reason, stack }) => stack ?? `Error: ${failedReasonOf(reason)}`);
  limitStacktrace(job);
  const wasRetried = last !== undefined && state !== "dead" && wasFinal(last, job);
  if (last !== undefined && !wasRetried) job.failedReason = failedReasonOf(last.reason);
  if (state === "delayed")
    job.delay = dueAtMs - Math.max(last?.atMs ?? pushedAtMs, task.startedAtMs ?? 0);
  if (task.startedAtMs !== undefined && !(wasRetried && state === "waiting"))
    job.processedOn = task.startedAtMs;
  if (task.endedAtMs !== undefined) job.finishedOn = task.endedAtMs;
  return job;
}

export function limitStacktrace({ stacktrace, opts }: Job): void {
  stacktrace.splice(0, stacktrace.length - (opts.stackTraceLimit ?? Infinity));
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
