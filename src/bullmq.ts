/**
 * `truba/bullmq`: BullMQ's classes on a Truba database. It calls only the library's public methods,
 * so a job is an ordinary task. `docs/guides/from-bullmq.md` is its manual.
 */
export { type BullMq, withTruba } from "./bullmq/with-truba.ts";
export { UnrecoverableError } from "./bullmq/job-errors.ts";
export { Job } from "./bullmq/job.ts";
export type { Queue } from "./bullmq/queue.ts";
export type { QueueListener } from "./bullmq/queue-getters.ts";
export type { QueueEvents, QueueEventsListener } from "./bullmq/queue-events.ts";
export type { Processor, WorkerListener } from "./bullmq/processing.ts";
export type { Worker } from "./bullmq/worker.ts";
export type {
  BackoffOptions,
  BulkJobOptions,
  ConnectionOptions,
  DeduplicationOptions,
  DefaultJobOptions,
  JobProgress,
  JobSchedulerJson,
  JobSchedulerTemplateOptions,
  JobsOptions,
  JobState,
  JobType,
  KeepJobs,
  QueueEventsOptions,
  QueueOptions,
  RateLimiterOptions,
  RepeatOptions,
  WorkerOptions,
} from "./bullmq/option-types.ts";
