/** Adds and manages the jobs of a queue. */
import { limits } from "../base/limits.ts";
import { present, without } from "../base/present.ts";
import type { TaskOptions } from "../client/queues/queue-options.ts";
import type { ScheduleOptions } from "../client/schedules.ts";
import type { Pushed } from "../protocol/results/queue-results.ts";
import { loggerOf } from "./binding.ts";
import { activeJobs } from "./job-errors.ts";
import { forEach, lastChangeMs, listJobs } from "./job-lists.ts";
import { clamped, dataText, mergedOptions, taskOptionsOf } from "./job-options.ts";
import {
  dueJobTest,
  getScheduler,
  getSchedules,
  listSchedules,
  removeScheduler,
  restoreFirstJobs,
  schedulerOf,
  upsertScheduler,
} from "./job-schedulers.ts";
import { idOf, type Tasks } from "./job-store.ts";
import { Job, logLine, maybeMove, removeJob } from "./job.ts";
import { QueueGetters } from "./queue-getters.ts";
import { checkOptions, defineRefusals, refusedMembers, ways } from "./refusals.ts";
import { timingOf } from "./repeat-options.ts";
import { hashedKey, repeatableOf, repeatKeyOf, repeatTimingOf } from "./repeatable-jobs.ts";
import type {
  JobSchedulerJson,
  JobSchedulerTemplateOptions,
  JobsOptions,
  JobType,
  QueueOptions,
  RepeatableJob,
  RepeatOptions,
} from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** The type of a job, by its fields, so that BullMQ's own class is one too. */
type AnyJob = Pick<
  Job<Untyped, Untyped, Untyped>,
  "data" | "returnvalue" | "name" | "attemptsMade"
>;

/**
 * The field of a job type, or else `Otherwise`. In this form, generic code can still use a
 * `Queue<T>` as a queue of `T`.
 */
type FieldOf<Given, Field extends keyof AnyJob, Otherwise> = 0 extends 1 & Given
  ? Otherwise
  : [Given] extends [AnyJob]
    ? Extract<Given, AnyJob>[Field]
    : Otherwise;

/** Its first type is that of the data, or that of its jobs. The last three follow from the others. */
export class Queue<
  DataOrJob = Untyped,
  GivenResult = Untyped,
  GivenName extends string = string,
  Data = FieldOf<DataOrJob, "data", DataOrJob>,
  Result = FieldOf<DataOrJob, "returnvalue", GivenResult>,
  Name extends string = FieldOf<DataOrJob, "name", GivenName>,
> extends QueueGetters<Job<Data, Result, Name>> {
  static {
    defineRefusals(this.prototype, refusedMembers.queue, loggerOf);
  }

  jobsOpts: JobsOptions;

  constructor(name: string, opts?: QueueOptions) {
    super(name, { ...opts }, { events: ["progress"] });
    this.jobsOpts = opts?.defaultJobOptions ?? {};
    // A refusal should come at the program's start, not with its first job.
    this.#taskOptionsOf({ name: "", opts: mergedOptions(this.jobsOpts) });
    this.waitUntilReady().catch(this.reportError);
  }

  get defaultJobOptions(): JobsOptions {
    return { ...this.jobsOpts };
  }

  /** By this, Bull Board recognizes a queue of BullMQ. */
  get metaValues(): Record<string, string | number> {
    return { version: "bullmq:truba" };
  }

  /** Resolves when the job is durable. For a duplicate, the result has the earlier job's id. */
  async add(name: Name, data: Data, opts?: JobsOptions): Promise<Job<Data, Result, Name>> {
    if (opts?.repeat) {
      const repeat = { ...opts.repeat, ...present({ jobId: opts.jobId }) };
      const template = { name, data, opts: without(opts, "repeat") };
      return this.#upsert(repeatKeyOf(name, repeat), repeat, template, repeatTimingOf);
    }
    const job = this.#newJob(name, data, opts);
    const options = this.#taskOptionsOf(job);
    const value = dataText(data);
    job.id = await this.#idOf(job, await this.#push([job], (tasks) => tasks.push(value, options)));
    this.emit("waiting", job);
    return job;
  }

  /** Up to 1,000 jobs with 1 MiB of data are added atomically, and more in such parts. */
  async addBulk(
    items: { name: Name; data: Data; opts?: JobsOptions }[],
  ): Promise<Job<Data, Result, Name>[]> {
    const jobs = items.map(({ name, data, opts }) => this.#newJob(name, data, opts));
    const each = jobs.map((job) => ({
      value: dataText(job.data),
      ...this.#taskOptionsOf(job),
    }));
    const pushed = await this.#push(jobs, (tasks) => tasks.pushEach(each));
    for (const [index, job] of jobs.entries())
      job.id = await this.#idOf(job, pushed[index] as Pushed);
    return jobs;
  }

  /** Resolves with the scheduler's next job, which is stored only if it is due. */
  async upsertJobScheduler(
    id: Name,
    repeat: RepeatOptions,
    template?: { name?: Name; data?: Data; opts?: JobSchedulerTemplateOptions },
  ): Promise<Job<Data, Result, Name>> {
    const name = template?.name ?? (`${id as string | number}` as Name);
    const data = template?.data ?? ({} as Data);
    return this.#upsert(id, { ...repeat }, { name, data, opts: template?.opts ?? {} }, timingOf);
  }

  getJobScheduler(id: string): Promise<JobSchedulerJson<Data> | undefined> {
    return this.#onScheduler(id, getScheduler);
  }

  /** By the due time of their next jobs, by default the latest first. */
  async getJobSchedulers(start = 0, end = -1, asc = false): Promise<JobSchedulerJson<Data>[]> {
    const found = await this.jobStore.use((tasks) => getSchedules(tasks, { start, end, asc }));
    return found.map(schedulerOf);
  }

  /** False if there is no such scheduler. */
  removeJobScheduler(id: string): Promise<boolean> {
    return this.#onScheduler(id, removeScheduler);
  }

  /** Like {@link getJobSchedulers}, with the fields of BullMQ 5. */
  async getRepeatableJobs(start = 0, end = -1, asc = false): Promise<RepeatableJob[]> {
    const found = await this.jobStore.use((tasks) => getSchedules(tasks, { start, end, asc }));
    return found.map(repeatableOf);
  }

  /** Takes the name and the options that the job was added with. */
  removeRepeatable(name: Name, repeat: RepeatOptions, jobId?: string): Promise<boolean> {
    const key = repeatKeyOf(name, { ...repeat, ...present({ jobId }) });
    return this.#onScheduler(key, removeScheduler);
  }

  async removeRepeatableByKey(key: string): Promise<boolean> {
    const keys = [key, hashedKey(key)];
    const removed = await Promise.all(keys.map((each) => this.#onScheduler(each, removeScheduler)));
    return removed.includes(true);
  }

  /** Limits the running jobs of all workers together. */
  async setGlobalConcurrency(concurrency: number): Promise<void> {
    const max = clamped(concurrency, "concurrency", -Infinity, limits.queueSizeMaxCount);
    await this.jobStore.use((tasks) => tasks.alter({ concurrency: max }));
  }

  async removeGlobalConcurrency(): Promise<void> {
    await this.jobStore.use((tasks) => tasks.alter({ concurrency: null }));
  }

  /** Like `job.log`. */
  addJobLog(jobId: string, line: string, _keepLogs?: number): Promise<number> {
    return logLine(this.jobStore, jobId, line);
  }

  /** Resolves with 0 if the job is running, and otherwise with 1. */
  async remove(jobId: string, _options?: { removeChildren?: boolean }): Promise<number> {
    const isGone = await removeJob(this.jobStore, jobId);
    if (isGone) this.emit("removed", jobId);
    return Number(isGone);
  }

  async pause(): Promise<void> {
    await this.jobStore.use((tasks) => this.jobStore.order.pause(() => tasks.pause()));
    this.emit("paused");
  }

  async resume(): Promise<void> {
    await this.jobStore.use((tasks) => this.jobStore.order.resume(() => tasks.resume()));
    this.emit("resumed");
  }

  async isPaused(): Promise<boolean> {
    return (await this.jobStore.use((tasks) => tasks.stats())).paused;
  }

  /** Removes the waiting jobs, and with `delayed` those too. */
  async drain(delayed = false): Promise<void> {
    const drain = async (tasks: Tasks): Promise<void> => {
      const [schedules, counts] = await Promise.all([
        tasks.schedules.list({ count: 1 }),
        tasks.count(),
      ]);
      // A purge is far quicker, but takes the due job of a scheduler.
      const isLong = counts.waiting + (delayed ? counts.delayed : 0) > limits.listMaxCount;
      if (isLong && schedules.length === 0) {
        await tasks.purge({ keepDelayed: !delayed });
        return restoreFirstJobs(tasks);
      }
      // Listing backwards spares what is added meanwhile.
      const all = { count: Infinity, beforeMs: Infinity, asc: false };
      const types: JobType[] = ["waiting", "prioritized"];
      // A job that becomes due meanwhile is then found among the waiting ones.
      if (delayed) await removeJobs(tasks, "delayed", all);
      await Promise.all(types.map((type) => removeJobs(tasks, type, all)));
    };
    await this.jobStore.use((tasks) => this.jobStore.order.clean("waiting", () => drain(tasks)));
  }

  /** Removes up to `limit` jobs (0 = all) that are older than `grace`. Running jobs stay. */
  async clean(grace: number, limit: number, type: JobType = "completed"): Promise<string[]> {
    const graceMs = clamped(grace, "grace", 0, Infinity);
    // The node's clock may be ahead.
    const beforeMs = graceMs === 0 ? Infinity : Date.now() - graceMs;
    const count = limit > 0 ? limit : Infinity;
    const clean = (tasks: Tasks) => removeJobs(tasks, type, { count, beforeMs, asc: true });
    const { jobStore } = this;
    const removed = await jobStore.use((tasks) => jobStore.order.clean(type, () => clean(tasks)));
    this.emit("cleaned", removed, type === "waiting" ? "wait" : type);
    return removed;
  }

  /** Like `retry` of each job that has failed, or had by `timestamp`. */
  async retryJobs(
    options: { count?: number; state?: "failed"; timestamp?: number } = {},
  ): Promise<void> {
    this.#checkOptions(options, ["count", "state", "timestamp"], "retryJobs");
    const { state = "failed", timestamp = Infinity } = options;
    if (state !== "failed") throw this.jobStore.refusal("a retry of completed jobs", ways.addAgain);
    const retry = async (tasks: Tasks): Promise<void> => {
      // The list is complete first, so that a job that fails again meanwhile is not retried twice.
      const listed = await listJobs(tasks, state, {
        count: Infinity,
        asc: true,
        accepts: (task) => lastChangeMs(task) <= timestamp,
      });
      await forEach(listed, ({ task }) => tasks.revive({ task, keepDeliveries: true }));
    };
    await this.jobStore.use((tasks) => this.jobStore.order.move(() => retry(tasks)));
  }

  /** Like `promote` of each delayed job. */
  async promoteJobs(_options?: { count?: number }): Promise<void> {
    await this.jobStore.use((tasks) => this.jobStore.order.move(() => promoteAll(tasks)));
  }

  /** Deletes the queue with its jobs and schedulers. Without `force`, a running job only pauses it. */
  async obliterate(options: { force?: boolean; count?: number } = {}): Promise<void> {
    this.#checkOptions(options, ["force", "count"], "obliterate");
    const { jobStore } = this;
    const obliterate = async (tasks: Tasks): Promise<void> => {
      await tasks.pause();
      this.emit("paused");
      if (!options.force && (await tasks.count()).leased > 0) throw activeJobs();
      await forEach(await listSchedules(tasks), ({ schedule }) => tasks.schedules.delete(schedule));
      await (await jobStore.records()).delete(jobStore.claimKey);
      await tasks.delete();
    };
    await jobStore.use((tasks) => jobStore.order.clean("all", () => obliterate(tasks)));
  }

  /** Waits for the calls that are under way. The database stays open. */
  close(): Promise<void> {
    return (this.closing ??= this.jobStore.idle());
  }

  #newJob(name: Name, data: Data, opts: JobsOptions | undefined): Job<Data, Result, Name> {
    const merged = mergedOptions(this.jobsOpts, opts);
    const job = new Job<Data, Result, Name>(this.jobOwner, name, data, merged);
    job.delay = merged.delay ?? 0;
    return job;
  }

  #taskOptionsOf({ name, opts }: Pick<Job, "name" | "opts">): TaskOptions {
    return this.jobStore.logger.watch(() => taskOptionsOf(name, opts));
  }

  #checkOptions(given: object, accepted: readonly string[], of: string): void {
    this.jobStore.logger.watch(() => checkOptions(given, accepted, of));
  }

  async #upsert(
    id: string,
    repeat: RepeatOptions,
    { name, data, opts }: { name: Name; data: Data; opts: JobsOptions },
    timingFor: (repeat: RepeatOptions) => ScheduleOptions,
  ): Promise<Job<Data, Result, Name>> {
    const timing = this.jobStore.logger.watch(() => timingFor(repeat));
    const merged = mergedOptions(this.jobsOpts, opts);
    const given = { repeat, timing, name, value: dataText(data), opts: merged };
    const next = await this.#onScheduler(id, (tasks, key) => upsertScheduler(tasks, key, given));
    return Object.assign(new Job<Data, Result, Name>(this.jobOwner, name, data, next.opts), next);
  }

  #onScheduler<T>(id: string | number, call: (tasks: Tasks, id: string) => Promise<T>): Promise<T> {
    const { jobStore } = this;
    return jobStore.use((tasks) => jobStore.order.scheduler(`${id}`, () => call(tasks, `${id}`)));
  }

  #push<T>(jobs: readonly Job[], push: (tasks: Tasks) => Promise<T>): Promise<T> {
    return this.jobStore.use((tasks) => this.jobStore.order.add(jobs, () => push(tasks)));
  }

  #idOf({ opts }: Job, pushed: Pushed): string | Promise<string> {
    if (!pushed.duplicate || !opts.deduplication) return opts.jobId || idOf(pushed);
    return this.jobStore.use(async (tasks) => idOf((await tasks.task(pushed.task)) ?? pushed));
  }
}

async function promoteAll(tasks: Tasks): Promise<void> {
  const listed = await listJobs(tasks, "delayed", { count: Infinity, asc: true });
  await forEach(listed, ({ task }) => maybeMove(tasks, task, { state: "delayed", delay: 0 }));
}

/** Spares running jobs and the due jobs of schedulers. Resolves with the removed ids. */
async function removeJobs(
  tasks: Tasks,
  type: JobType,
  { count, beforeMs, asc }: { count: number; beforeMs: number; asc: boolean },
): Promise<string[]> {
  const mayBeDue = ["wait", "waiting", "prioritized"].includes(type);
  const readTest = async () => dueJobTest(mayBeDue ? await listSchedules(tasks) : []);
  const isDueJob = await readTest();
  const listed = await listJobs(tasks, type, {
    count,
    asc,
    accepts: (task) => task.state !== "leased" && lastChangeMs(task) <= beforeMs && !isDueJob(task),
  });
  // Another client may have added a scheduler meanwhile.
  const isNewDueJob = await readTest();
  const wasRemoved = await forEach(
    listed,
    async (each) => !isNewDueJob(each) && tasks.cancel(each.task, { state: each.state }),
  );
  return listed.filter((_, index) => wasRemoved[index]).map(idOf);
}
