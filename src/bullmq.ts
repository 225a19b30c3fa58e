/**
 * `truba/bullmq`: BullMQ's classes on a Truba database. It calls only the library's public methods,
 * so a job is an ordinary task. `docs/guides/from-bullmq.md` is its manual.
 */
export { type BullMq, withTruba } from "./bullmq/with-truba.ts";
export {
  DelayedError,
  RateLimitError,
  UnrecoverableError,
  WaitingChildrenError,
  WaitingError,
} from "./bullmq/job-errors.ts";
export { MetricsTime } from "./bullmq/option-types.ts";
export { Job } from "./bullmq/job.ts";
export type { Queue } from "./bullmq/queue.ts";
export type { QueueListener } from "./bullmq/queue-getters.ts";
export type { QueueEvents, QueueEventsListener } from "./bullmq/queue-events.ts";
export type { Processor, WorkerListener } from "./bullmq/processing.ts";
export type { Untyped } from "./bullmq/untyped.ts";
export type { Worker } from "./bullmq/worker.ts";
export type {
  AdvancedOptions,
  BackoffOptions,
  BackoffStrategy,
  BaseJobOptions,
  BulkJobOptions,
  ConnectionOptions,
  DeduplicationOptions,
  DefaultJobOptions,
  FinishedStatus,
  JobProgress,
  JobSchedulerJson,
  JobSchedulerTemplateOptions,
  JobsOptions,
  JobState,
  JobType,
  KeepJobs,
  MetricsOptions,
  QueueBaseOptions,
  QueueEventsOptions,
  QueueOptions,
  RateLimiterOptions,
  RedisOptions,
  RepeatableJob,
  RepeatOptions,
  WorkerOptions,
} from "./bullmq/option-types.ts";
