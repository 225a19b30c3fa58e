/** What BullMQ has and this front refuses, each with Truba's way to do it. */
import { hasCode, TrubaError } from "../base/errors.ts";
import type { JobLogger } from "./job-logger.ts";

const taskOfJob = "where task is Number(job.id), or { key: jobId }";
const jsonQueue = "db.queue(name, { schema: json() })";

export const ways = {
  flows: "use a workflow that awaits a ctx.task for each child",
  sandboxes: "pass a function, and start a worker thread or a process in it",
  manual: `use ${jsonQueue}.pop(), and ack, nack or extend its task`,
  postpone: "call job.moveToDelayed() in the processor, and then throw a DelayedError",
  events: "use the events of the Worker, or db.queue(name).events()",
  addAgain: "remove the job, and add it again",
  redis: "there is no Redis; use db.queue(name) for the queue, and db.records() for other data",
  metrics: "use the node's /metrics, or the console",
  tracing: "pass the option opentelemetry to open() or connect()",
  alter: "use db.queue(name).alter({ rate }), or the limiter of a Worker",
  stats: "use db.queue(name).stats()",
  keys: `use ${jsonQueue}.push(data, { key, ifExists }), and task or cancel with that key`,
  schedulers: "use upsertJobScheduler, getJobSchedulers and removeJobScheduler of the Queue",
  automatic: "leave it out, since Truba does that by itself",
  progress: "call job.updateProgress() in the job's processor, or use db.records()",
} as const;

/** Each row is an alternative, and the names that it replaces. */
type Refusals = readonly (readonly [way: string, names: string])[];

/** A member's name ends in `()` if it is a method, and in `!` if that returns no promise. */
export const refusedMembers = {
  base: [
    [ways.redis, "client backend scripts keys redisVersion databaseType toKey!"],
    [ways.tracing, "trace()"],
    [ways.schedulers, "jobScheduler repeat"],
    [ways.postpone, "rateLimit()"],
  ],
  queue: [
    [ways.redis, "token getVersion() getRanges() removeDeprecatedPriorityKey()"],
    [ways.alter, "setGlobalRateLimit() removeGlobalRateLimit() removeRateLimitKey()"],
    [ways.stats, "getMeta() isMaxed()"],
    [ways.keys, "getDebounceJobId() getDeduplicationJobId()"],
    [ways.keys, "removeDebounceKey() removeDeduplicationKey()"],
    [ways.flows, "getDependencies() getWaitingChildren()"],
    [ways.metrics, "getMetrics() exportPrometheusMetrics() recordJobCountsMetric()"],
    [ways.metrics, "getWorkers() getWorkersCount() getQueueEvents()"],
    [ways.automatic, "trimEvents() removeOrphanedJobs()"],
    [ways.progress, "updateJobProgress()"],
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
    [ways.manual, "moveToCompleted() moveToFailed() extendLock()"],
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
    ["use queue.getJob()", "fromId() fromJSON! optsFromJSON! optsAsJSON!"],
    ["use queue.addJobLog()", "addJobLog()"],
  ],
} as const satisfies Record<string, Refusals>;

const refusedOptions: Refusals = [
  [ways.flows, "parent"],
  ["pass it to queue.add()", "repeat"],
  [ways.schedulers, "repeatJobKey prevMillis"],
  ["use a pattern or every", "repeatStrategy"],
  ["name a repeating job by repeat.key", "repeatKeyHashAlgorithm"],
  [`use ${jsonQueue}.push(data, { group }), or workBatches()`, "group batch"],
  ["end the processor by a timer of your own", "ttl"],
  [ways.tracing, "telemetry"],
  [ways.keys, "keepLastIfActive reschedule"],
  [ways.manual, "skipLockRenewal"],
  [ways.automatic, "timestamp"],
  ["pass it together with resetAttemptsMade", "resetAttemptsStarted"],
  ["give the other jobs a priority, since jobs without one go first", "lifo"],
  ["call removeJobScheduler in the last job, or in a delayed one", "limit count endDate"],
  ["use a pattern, or call upsertJobScheduler in a delayed job", "startDate offset"],
  ["name a job scheduler by the first argument of upsertJobScheduler", "key jobId"],
  ["use the option deduplication", "debounce"],
  ["use db.queue(name).alter({ maxPayload })", "sizeLimit"],
  ["put it into defaultJobOptions of the Queue", "removeOnComplete removeOnFail"],
  ["limit the runs with attempts and maxStalledCount", "maxStartedAttempts skipStalledCheck"],
  ["use db.queue(name).events({ after })", "lastEventId"],
];

export function notSupported(what: string, way: string): TrubaError {
  return new TrubaError("NOTSUPPORTED", `truba/bullmq does not support ${what}; ${way}`);
}

export function isRefusal(error: unknown): boolean {
  return hasCode(error, "NOTSUPPORTED") && error.message.startsWith("truba/bullmq");
}

/** Throws TrubaError NOTSUPPORTED for any other option that is turned on. */
export function checkOptions(given: object, accepted: readonly string[], of: string): void {
  for (const name in given)
    if (!accepted.includes(name) && isOn(given, name))
      throw refusedOption(name, of, `it takes ${accepted.join(", ")}`);
}

/** Throws TrubaError NOTSUPPORTED if one of these options is turned on. */
export function refuseOptions(given: object, refused: readonly string[], of: string): void {
  for (const name in given)
    if (refused.includes(name) && isOn(given, name)) throw refusedOption(name, of, "leave it out");
}

export function isOn(options: object, name: string): boolean {
  return (Reflect.get(options, name) ?? false) !== false;
}

/**
 * The members have no types, so the compiler finds their uses before they run. `loggerOf` gets the
 * object and the first argument of a use.
 */
export function defineRefusals(
  target: object,
  refusals: Refusals,
  loggerOf: (owner: object, first: unknown) => JobLogger | undefined,
): void {
  for (const [way, names] of refusals)
    for (const marked of names.split(" ")) {
      const name = marked.replace(/\W+$/, "");
      const refuse = function (this: object, first?: unknown): never {
        const refusal = notSupported(name, way);
        loggerOf(this, first)?.noted(refusal);
        throw refusal;
      };
      const reject = async function (this: object, first?: unknown) {
        refuse.call(this, first);
      };
      const value = marked.endsWith("!") ? refuse : reject;
      const member = name === marked ? { get: refuse } : { value, writable: true };
      Object.defineProperty(target, name, { ...member, configurable: true });
    }
}

function refusedOption(name: string, of: string, otherWay: string): TrubaError {
  const [way] = refusedOptions.find(([, names]) => names.split(" ").includes(name)) ?? [];
  return notSupported(`the option ${name} of ${of}`, way ?? otherWay);
}
