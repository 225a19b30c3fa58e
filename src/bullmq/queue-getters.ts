/** The methods of Queue that read jobs. */
import { must } from "../base/assert.ts";
import { countJobs, forEach, listRange, stateOf, typesOf } from "./job-lists.ts";
import { listSchedules } from "./job-schedulers.ts";
import { type Job, type JobOwner, storedJobOf } from "./job.ts";
import { QueueBase } from "./queue-base.ts";
import { ways } from "./refusals.ts";
import type { JobState, JobType, QueueOptions, RateLimiterOptions } from "./option-types.ts";

/** A Queue reports only the calls that were made on it. */
export interface QueueListener<J extends Job = Job> {
  cleaned: (ids: string[], type: string) => void;
  error: (error: Error) => void;
  paused: () => void;
  removed: (jobId: string) => void;
  resumed: () => void;
  waiting: (job: J) => void;
}

export abstract class QueueGetters<J extends Job> extends QueueBase<
  QueueOptions,
  QueueListener<J>
> {
  protected readonly jobOwner: JobOwner = {
    store: this.jobStore,
    onRemoved: (job) => this.emit("removed", job),
  };

  async getJob(jobId: string): Promise<J | undefined> {
    const found = await this.jobStore.find(jobId);
    return found && (storedJobOf(this.jobOwner, found) as J);
  }

  async getJobState(jobId: string): Promise<JobState | "unknown"> {
    const found = await this.jobStore.find(jobId);
    return found === undefined ? "unknown" : stateOf(found);
  }

  /** The range applies to each type, and includes `end`. A negative index counts from the end. */
  async getJobs(types?: JobType[] | JobType, start = 0, end = -1, asc = false): Promise<J[]> {
    const jobs = new Map<number, J>();
    const wanted = typesOf(types);
    if (wanted.includes("repeat"))
      throw this.jobStore.refusal("the list of the type repeat", ways.schedulers);
    // A query string gives the range as text.
    const range = { start: Math.trunc(start) || 0, stop: Math.trunc(end) + 1 || Infinity, asc };
    const counts = await this.jobStore.use(countJobs);
    for (const type of wanted) {
      const total = counts[type] ?? 0;
      const listed = await this.jobStore.use((tasks) =>
        listRange(tasks, type, { ...range, total }),
      );
      const read = await forEach(listed, ({ task }) => this.jobStore.find(task));
      for (const found of read)
        if (found !== undefined) jobs.set(found.task, storedJobOf(this.jobOwner, found) as J);
    }
    return [...jobs.values()];
  }

  /** No lines are stored: `job.log` passes them to the logger. */
  async getJobLogs(
    _jobId: string,
    ..._range: [start?: number, end?: number, asc?: boolean]
  ): Promise<{ logs: string[]; count: number }> {
    this.jobStore.logger.warnOnce(
      "getJobLogs of truba/bullmq is always empty; job.log writes to the logger of open() or connect(), at the level info",
    );
    return { logs: [], count: 0 };
  }

  async getGlobalConcurrency(): Promise<number | null> {
    return (await this.jobStore.use((tasks) => tasks.stats())).concurrency ?? null;
  }

  /** The rate of the queue, which is also set by the `limiter` of a Worker. */
  async getGlobalRateLimit(): Promise<RateLimiterOptions | null> {
    const { rate, ratePeriodMs } = await this.jobStore.use((tasks) => tasks.stats());
    return rate === undefined ? null : { max: rate, duration: must(ratePeriodMs) };
  }

  /** Only for a queue without a `limiter`, for which BullMQ answers -2. Bull Board asks for it. */
  async getRateLimitTtl(): Promise<number> {
    if ((await this.jobStore.use((tasks) => tasks.stats())).rate === undefined) return -2;
    throw this.jobStore.refusal("getRateLimitTtl of a queue with a limiter", ways.stats);
  }

  getActive(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("active", start, end, true);
  }

  getCompleted(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("completed", start, end);
  }

  getDelayed(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("delayed", start, end, true);
  }

  getFailed(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("failed", start, end);
  }

  getPrioritized(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("prioritized", start, end, true);
  }

  getWaiting(start?: number, end?: number): Promise<J[]> {
    return this.getJobs("waiting", start, end, true);
  }

  async getJobCounts(...types: JobType[]): Promise<{ [type: string]: number }> {
    const counts = await this.jobStore.use(countJobs);
    if (types.includes("repeat")) counts.repeat = await this.getJobSchedulersCount();
    const wanted = Object.fromEntries(typesOf(types).map((type) => [type, counts[type] ?? 0]));
    // Programs for BullMQ 5 add `paused` to their sums. Those for version 6 must not see it listed.
    return "paused" in wanted ? wanted : Object.defineProperty(wanted, "paused", { value: 0 });
  }

  async getJobSchedulersCount(): Promise<number> {
    return (await this.jobStore.use(listSchedules)).length;
  }

  async getJobCountByTypes(...types: JobType[]): Promise<number> {
    return Object.values(await this.getJobCounts(...types)).reduce((sum, count) => sum + count, 0);
  }

  async getCountsPerPriority(priorities: number[]): Promise<{ [priority: string]: number }> {
    const counts: Record<string, number> = {};
    for (const priority of priorities)
      counts[priority] = (await this.jobStore.use((tasks) => tasks.count({ priority }))).waiting;
    return counts;
  }

  /** Counts the jobs that have yet to start. */
  count(): Promise<number> {
    return this.getJobCountByTypes("waiting", "prioritized", "delayed");
  }

  async getDelayedCount(timestamp?: never): Promise<number> {
    if (timestamp !== undefined)
      throw this.jobStore.refusal("a timestamp of getDelayedCount", "filter queue.getDelayed()");
    return this.getJobCountByTypes("delayed");
  }

  getActiveCount(): Promise<number> {
    return this.getJobCountByTypes("active");
  }

  getCompletedCount(): Promise<number> {
    return this.getJobCountByTypes("completed");
  }

  getFailedCount(): Promise<number> {
    return this.getJobCountByTypes("failed");
  }

  getPrioritizedCount(): Promise<number> {
    return this.getJobCountByTypes("prioritized");
  }

  getWaitingCount(): Promise<number> {
    return this.getJobCountByTypes("waiting");
  }

  getWaitingChildrenCount(): Promise<number> {
    return this.getJobCountByTypes("waiting-children");
  }
}
