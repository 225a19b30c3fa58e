/**
 * The part of BullMQ that Truba accepts. Scenarios must use every supported name, and every name
 * of BullMQ that is not listed here must be refused.
 */
import { jobFields } from "./observation.ts";

const words = (text: string): string[] => text.trim().split(/\s+/);
const shared = "name qualifiedName opts closing waitUntilReady close disconnect on once off emit";

export const members = {
  Queue: words(`${shared} add addBulk defaultJobOptions jobsOpts remove pause resume isPaused drain
    clean obliterate retryJobs getJob getJobState getJobs getWaiting getPrioritized getDelayed
    getActive getCompleted getFailed count getJobCounts getJobCountByTypes getCountsPerPriority
    getWaitingCount getPrioritizedCount getDelayedCount getActiveCount getCompletedCount
    getFailedCount getWaitingChildrenCount upsertJobScheduler getJobScheduler getJobSchedulers
    getJobSchedulersCount removeJobScheduler getRepeatableJobs removeRepeatable
    removeRepeatableByKey setGlobalConcurrency getGlobalConcurrency removeGlobalConcurrency
    promoteJobs addJobLog getJobLogs getRateLimitTtl getGlobalRateLimit metaValues`),
  Worker: words(`${shared} id concurrency run pause resume isPaused isRunning`),
  QueueEvents: words(`${shared} run`),
  Job: words(`${jobFields.join(" ")} toJSON updateProgress remove retry promote waitUntilFinished
    getState isWaiting isDelayed isActive isCompleted isFailed isWaitingChildren updateData log
    clearLogs moveToDelayed moveToWait changeDelay changePriority`),
};

/** It returns nothing, for Bull Board, whose own test uses it. */
export const emptyMembers = ["getBackend"];

/** BullMQ sets these fields only for flows and `debounce`, or for its own use. */
export const unsetJobFields = words(
  "parent parentKey deferredFailure debounceId nextRepeatableJobId",
);

export const events = {
  Queue: words("waiting removed cleaned paused resumed error"),
  Worker: words(`active progress completed failed stalled drained ready paused resumed closing
    closed error`),
  QueueEvents: words("completed failed progress error"),
};

/** By the constructor, method or option that takes them. */
export const options = {
  Queue: words("prefix defaultJobOptions streams"),
  Worker: words("prefix name autorun concurrency limiter lockDuration maxStalledCount settings"),
  settings: words("backoffStrategy"),
  QueueEvents: words("prefix autorun"),
  limiter: words("max duration"),
  add: words(`jobId delay priority attempts backoff deduplication removeOnComplete removeOnFail
    repeat stackTraceLimit`),
  repeat: words("pattern every tz immediately key utc"),
  changePriority: words("priority"),
  backoff: words("type delay jitter"),
  deduplication: words("id ttl extend replace"),
  removeOnComplete: words("age count"),
  removeOnFail: words("age count"),
  retry: words("resetAttemptsMade resetAttemptsStarted"),
  retryJobs: words("count state timestamp"),
  obliterate: words("force count"),
  upsertJobScheduler: words("pattern every tz immediately"),
};

const ofConnection = "connection blockingConnection skipVersionCheck skipWaitingForReady";

/** Accepted without effect, because they change nothing about the run of a job. */
export const ignoredOptions: Partial<typeof options> = {
  Queue: words(`${ofConnection} skipMetasUpdate settings jobsAddedMetricAttributes`),
  Worker: words(`${ofConnection} drainDelay lockRenewTime maximumRateLimitDelay runRetryDelay
    stalledInterval metrics useWorkerThreads workerForkOptions workerThreadsOptions`),
  add: words(`keepLogs failParentOnFailure continueParentOnFailure ignoreDependencyOnFailure
    removeDependencyOnFailure`),
  repeat: ["jobId"],
  QueueEvents: words(`${ofConnection} blockingTimeout`),
  removeOnComplete: ["limit"],
  removeOnFail: ["limit"],
};

export const ignoredEvents = ["ioredis:close"];
