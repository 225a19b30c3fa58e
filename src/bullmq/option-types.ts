/** The supported part of BullMQ's options, under its names. Times are in ms unless stated. */
import type { Untyped } from "./untyped.ts";

/** No job is ever in the state `waiting-children`. */
export type JobState =
  | "active"
  | "completed"
  | "delayed"
  | "failed"
  | "prioritized"
  | "waiting"
  | "waiting-children";

export type FinishedStatus = "completed" | "failed";

/** What lists and counts select by. The jobs of a paused queue stay `waiting`. */
export type JobType = JobState | "wait" | "paused" | "repeat";

/** Any JSON value of up to 1 KiB. */
export type JobProgress = string | boolean | number | object;

/** When the job ends, the queue's jobs in that state are trimmed to these limits. */
export interface KeepJobs {
  /** In seconds. */
  age?: number;
  count?: number;
  /** Ignored: it bounds the work of one Redis script. */
  limit?: number;
}

export interface BackoffOptions {
  type: "fixed" | "exponential" | (string & {});
  delay?: number;
  /** Shortens each delay by a random share of up to this much, from 0 to 1. */
  jitter?: number;
}

export interface DeduplicationOptions {
  id: string;
  /** How long the id is taken. Default: until its job ends. */
  ttl?: number;
  /** A duplicate starts the `ttl` again. */
  extend?: boolean;
  /** A duplicate takes the place of a delayed job. */
  replace?: boolean;
}

export interface DefaultJobOptions {
  /** Jobs without a priority go first, then those with the lowest. */
  priority?: number;
  delay?: number;
  /** Default 1. */
  attempts?: number;
  /** A number is a fixed delay. Default: none. */
  backoff?: number | BackoffOptions;
  /** A number is a `count`. Default: the job stays for an hour, or for ever if it has a `jobId`. */
  removeOnComplete?: boolean | number | KeepJobs;
  /** A number is a `count`. Default false. */
  removeOnFail?: boolean | number | KeepJobs;
  /** How many entries `job.stacktrace` has at most. */
  stackTraceLimit?: number;
  /** Ignored: no log lines are stored. */
  keepLogs?: number;
}

/** Any further option is stored, and shown in `job.opts`. All together have at most 2 KiB. */
export interface JobsOptions extends DefaultJobOptions {
  /** No second job with this id is added while the first is kept. */
  jobId?: string;
  deduplication?: DeduplicationOptions;
  /** Makes `add` create a job scheduler, as in BullMQ 5. */
  repeat?: RepeatOptions;
}

export type BaseJobOptions = JobsOptions;

export type BulkJobOptions = Omit<JobsOptions, "repeat">;

/** A task's metadata. */
export interface StoredOptions extends JobsOptions {
  repeatJobKey?: string;
  /** How often its processor has moved the job back. */
  "truba:moves"?: number;
}

/** Give either `pattern` or `every`. */
export interface RepeatOptions {
  /** A cron pattern: `[second] minute hour day month weekday`. */
  pattern?: string;
  /** The pattern's IANA time zone. Default: that of the process which upserts. */
  tz?: string;
  /** With a pattern, each upsert also adds a job now. */
  immediately?: boolean;
  /** At least 1,000. A scheduler begins with a job; `repeat` waits for the next multiple. */
  every?: number;
  /** Only in `repeat`: names the job. Default: a hash of its name, `jobId` and timing. */
  key?: string;
  /** Only in `repeat`: the time zone UTC. */
  utc?: boolean;
}

export interface RepeatableJob {
  key: string;
  name: string;
  /** The `jobId` that it was added with. */
  id?: string | null;
  endDate: number | null;
  tz: string | null;
  pattern: string | null;
  every?: string | null;
  next?: number;
}

export type JobSchedulerTemplateOptions = Omit<DefaultJobOptions, "delay">;

export interface JobSchedulerJson<Data = Untyped> {
  /** The scheduler's id. */
  key: string;
  /** The name of its jobs. */
  name: string;
  /** Never set: use `key`. */
  id?: string | null;
  /** The due time of the next job to begin. */
  next?: number;
  /** The number of that job, from 1. */
  iterationCount?: number;
  pattern?: string;
  tz?: string;
  every?: number;
  /** The due times modulo `every`. */
  offset?: number;
  template?: { data?: Data; opts?: JobSchedulerTemplateOptions };
}

/** Ignored: `withTruba` gives the classes their database. */
export type ConnectionOptions = object;

export type RedisOptions = Record<string, Untyped>;

/** Accepted and ignored, because they only tune how BullMQ talks to Redis. */
export const redisOptions = [
  "blockingConnection",
  "blockingTimeout",
  "connection",
  "drainDelay",
  "lockRenewTime",
  "maximumRateLimitDelay",
  "runRetryDelay",
  "sharedConnection",
  "skipMetasUpdate",
  "skipVersionCheck",
  "skipWaitingForReady",
  "stalledInterval",
] as const;

export interface QueueBaseOptions extends Partial<Record<(typeof redisOptions)[number], Untyped>> {
  /** Unless it is `"bull"`, Truba's queue is named `prefix:name`. */
  prefix?: string;
  /** Above 20,000, `maxLen` raises the queue's `maxEvents`, to at most a million. */
  streams?: { events: { maxLen: number } };
}

export interface QueueOptions extends QueueBaseOptions {
  defaultJobOptions?: DefaultJobOptions;
}

export interface QueueEventsOptions extends QueueBaseOptions {
  /** If false, nothing starts before `run`. */
  autorun?: boolean;
}

/** At most `max` jobs start within any `duration`. */
export interface RateLimiterOptions {
  max: number;
  duration: number;
}

/** Returns the delay before the next attempt, or -1 for none. `type` is that of the job's `backoff`. */
export type BackoffStrategy = (
  attemptsMade: number,
  type: string,
  error: Error,
  job: Untyped,
) => number | Promise<number>;

export interface AdvancedOptions {
  backoffStrategy?: BackoffStrategy;
}

/** Ignored: the node has its own metrics. */
export interface MetricsOptions {
  maxDataPoints?: number;
}

/** Values for `maxDataPoints`, in minutes. */
export const MetricsTime = {
  ONE_MINUTE: 1,
  FIVE_MINUTES: 5,
  FIFTEEN_MINUTES: 15,
  THIRTY_MINUTES: 30,
  ONE_HOUR: 60,
  ONE_WEEK: 10_080,
  TWO_WEEKS: 20_160,
  ONE_MONTH: 80_640,
} as const;

export type MetricsTime = (typeof MetricsTime)[keyof typeof MetricsTime];

export interface WorkerOptions extends QueueEventsOptions {
  settings?: AdvancedOptions;
  metrics?: MetricsOptions;
  name?: string;
  /** Default 1. */
  concurrency?: number;
  /** It becomes the queue's `rate`. */
  limiter?: RateLimiterOptions;
  /** The lease of a job. Default 30 s. */
  lockDuration?: number;
  /** It becomes the queue's `maxLosses`. Default 1. */
  maxStalledCount?: number;
}
