/** What BullMQ has and this front refuses, each with Truba's way to do it. */
import { TrubaError } from "../base/errors.ts";

const taskOfJob = "where task is Number(job.id), or { key: jobId }";
const jsonQueue = "db.queue(name, { schema: json() })";

export const ways = {
  flows: "use a workflow that awaits a ctx.task for each child",
  sandboxes: "pass a function, and start a worker thread or a process in it",
  manual: `use ${jsonQueue}.pop(), and ack, nack or extend its task`,
  postpone: `use ${jsonQueue}.work(), whose tasks have nack({ delay, uncounted: true })`,
  events: "use the events of the Worker, or db.queue(name).events()",
  addAgain: "remove the job, and add it again",
  redis: "there is no Redis; use db.queue(name) for the queue, and db.records() for other data",
  logs: "use your own logger, or job.updateProgress()",
  metrics: "use the node's /metrics, or the console",
  tracing: "pass the option opentelemetry to open() or connect()",
  alter: "use db.queue(name).alter({ concurrency, rate })",
  stats: "use db.queue(name).stats()",
  keys: `use ${jsonQueue}.push(data, { key, ifExists }), and task or cancel with that key`,
  move: `use db.queue(name).move(task, { delay, priority }), ${taskOfJob}`,
  schedulers: "use upsertJobScheduler, getJobSchedulers and removeJobScheduler of the Queue",
  automatic: "leave it out, since Truba does that by itself",
  progress: "call job.updateProgress() in the job's processor, or use db.records()",
} as const;

/** Each row is an alternative, and the names that it replaces. */
type Refusals = readonly (readonly [way: string, names: string])[];

/** A member's name ends in `()` if it is a method, and in `!` if that returns no promise. */
export const refusedMembers = {
  base: [
    [ways.redis, "client backend keys redisVersion databaseType getBackend! toKey!"],
    [ways.tracing, "trace()"],
    [ways.schedulers, "jobScheduler repeat"],
    [ways.postpone, "rateLimit()"],
  ],
  queue: [
    ["Bull Board and similar tools need Redis, so use Truba's console", "metaValues"],
    [ways.redis, "token getVersion() getRanges() removeDeprecatedPriorityKey()"],
    [ways.alter, "setGlobalConcurrency() removeGlobalConcurrency()"],
    [ways.alter, "setGlobalRateLimit() removeGlobalRateLimit() removeRateLimitKey()"],
    [ways.stats, "getGlobalConcurrency() getGlobalRateLimit() getRateLimitTtl()"],
    [ways.stats, "getMeta() isMaxed()"],
    [ways.keys, "getDebounceJobId() getDeduplicationJobId()"],
    [ways.keys, "removeDebounceKey() removeDeduplicationKey()"],
    [ways.schedulers, "getRepeatableJobs() removeRepeatable() removeRepeatableByKey()"],
    [ways.logs, "addJobLog() getJobLogs()"],
    [ways.flows, "getDependencies() getWaitingChildren()"],
    [ways.metrics, "getMetrics() exportPrometheusMetrics() recordJobCountsMetric()"],
    [ways.metrics, "getWorkers() getWorkersCount() getQueueEvents()"],
    [ways.automatic, "trimEvents() removeOrphanedJobs()"],
    [ways.progress, "updateJobProgress()"],
    ["call promote() on each job of queue.getDelayed()", "promoteJobs()"],
  ],
  worker: [
    [ways.manual, "getNextJob() processJob() extendJobLocks()"],
    [ways.redis, "minimumBlockTimeout maximumBlockTimeout"],
    [ways.automatic, "startStalledCheckTimer() delay()"],
    [
      `db.queue(name).cancel(task) aborts and removes a job, ${taskOfJob}`,
      "cancelJob! cancelAllJobs!",
    ],
  ],
  workerClass: [[ways.postpone, "RateLimitError!"]],
  job: [
    ["keep changing data in db.records(), or in the steps of a workflow", "updateData()"],
    [ways.logs, "log() clearLogs()"],
    [ways.manual, "moveToCompleted() moveToFailed() extendLock()"],
    [ways.postpone, "moveToDelayed() moveToWait()"],
    [ways.move, "changeDelay() changePriority()"],
    [ways.keys, "removeDeduplicationKey()"],
    [ways.flows, "getChildrenValues() getFailedChildrenValues() getIgnoredChildrenFailures()"],
    [ways.flows, "getDependencies() getDependenciesCount() moveToWaitingChildren()"],
    [ways.flows, "removeChildDependency() removeUnprocessedChildren() toFlowEntry!"],
    ["throw an UnrecoverableError", "discard!"],
    ["use job.toJSON()", "asJSON! asJSONSandbox!"],
    ["use queue.add()", "addJob()"],
  ],
  jobClass: [
    ["use queue.add() or queue.addBulk()", "create() createBulk()"],
    ["use queue.getJob()", "fromId() fromJSON! optsFromJSON!"],
    [ways.logs, "addJobLog()"],
  ],
} as const satisfies Record<string, Refusals>;

const refusedOptions: Refusals = [
  [ways.flows, "parent failParentOnFailure continueParentOnFailure"],
  [ways.flows, "ignoreDependencyOnFailure removeDependencyOnFailure"],
  [ways.sandboxes, "useWorkerThreads workerForkOptions workerThreadsOptions"],
  [ways.schedulers, "repeat repeatJobKey prevMillis"],
  [ways.logs, "keepLogs"],
  [ways.metrics, "metrics"],
  [ways.tracing, "telemetry"],
  [ways.keys, "keepLastIfActive reschedule"],
  [ways.manual, "skipLockRenewal"],
  [ways.automatic, "stackTraceLimit timestamp"],
  ["pass it together with resetAttemptsMade", "resetAttemptsStarted"],
  ["give the other jobs a priority, since jobs without one go first", "lifo"],
  ["call removeJobScheduler in the last job, or in a delayed one", "limit count endDate"],
  ["use a pattern, or call upsertJobScheduler in a delayed job", "startDate offset"],
  ["name a job scheduler by the first argument of upsertJobScheduler", "key jobId"],
  ["use the option deduplication", "debounce"],
  ["use db.queue(name).alter({ maxPayload })", "sizeLimit"],
  ["put it into defaultJobOptions of the Queue", "removeOnComplete removeOnFail"],
  ["limit the runs with attempts and maxStalledCount", "maxStartedAttempts skipStalledCheck"],
  ["use db.queue(name).work() with RetryLater, or db.queue(name).schedules", "settings"],
  ["use db.queue(name).events({ after })", "lastEventId"],
];

export function notSupported(what: string, way: string): TrubaError {
  return new TrubaError("NOTSUPPORTED", `truba/bullmq does not support ${what}; ${way}`);
}

/** Throws TrubaError NOTSUPPORTED for any other option that is turned on. */
export function checkOptions(given: object, accepted: readonly string[], of: string): void {
  for (const name in given) {
    if (accepted.includes(name) || (Reflect.get(given, name) ?? false) === false) continue;
    const [way] = refusedOptions.find(([, names]) => names.split(" ").includes(name)) ?? [];
    throw notSupported(`the option ${name} of ${of}`, way ?? `it takes ${accepted.join(", ")}`);
  }
}

/** The members have no types, so the compiler finds their uses before they run. */
export function defineRefusals(target: object, refusals: Refusals): void {
  for (const [way, names] of refusals)
    for (const marked of names.split(" ")) {
      const name = marked.replace(/\W+$/, "");
      const refuse = (): never => {
        throw notSupported(name, way);
      };
      const value = marked.endsWith("!") ? refuse : async () => refuse();
      const member = name === marked ? { get: refuse } : { value, writable: true };
      Object.defineProperty(target, name, { ...member, configurable: true });
    }
}
