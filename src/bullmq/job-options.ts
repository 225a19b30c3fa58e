/**
 * Turns a job's options into those of its task. The node enforces them, so they also hold for a
 * native worker. The task's metadata keeps them as they were given, for `job.opts`.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { present } from "../base/present.ts";
import { shown } from "../base/shown-value.ts";
import type { TaskOptions } from "../client/queues/queue-options.ts";
import { checkOptions, refuseOptions } from "./refusals.ts";
import type {
  BackoffOptions,
  DeduplicationOptions,
  JobsOptions,
  StoredOptions,
} from "./option-types.ts";

/** BullMQ would act on these. Like BullMQ, a job stores any other option, and shows it in `opts`. */
const refusedJobOptions = [
  "debounce",
  "group",
  "lifo",
  "parent",
  "prevMillis",
  "repeat",
  "repeatJobKey",
  "sizeLimit",
  "telemetry",
  "timestamp",
];
/** The limit of earlier releases of BullMQ 5. It is one above that of the later ones. */
const priorityMax = 2 ** 21;

/** The options as `job.opts` shows them. */
export function mergedOptions(defaults?: JobsOptions, given?: JobsOptions): JobsOptions {
  const opts = { attempts: 0, ...defaults, ...given };
  if (typeof opts.backoff === "number") opts.backoff = { type: "fixed", delay: opts.backoff };
  return opts;
}

/** Takes {@link mergedOptions}. Throws TrubaError NOTSUPPORTED or BADVALUE. */
export function taskOptionsOf(name: string | undefined, opts: JobsOptions): TaskOptions {
  refuseOptions(opts, refusedJobOptions, "a job");
  const { jobId, attempts, delay, priority, backoff, deduplication } = opts;
  const stored: Record<string, unknown> = {};
  for (const option of Object.keys(opts) as (keyof JobsOptions)[])
    if (option !== "jobId" && (option !== "attempts" || attempts)) stored[option] = opts[option];
  const metadata = optionsText(stored);
  // Only a task that is kept by its own rule keeps its key.
  const removes = jobId ? false : undefined;
  return present({
    name: name || undefined,
    key: jobId ? keyOf(jobId) : undefined,
    delay: clamped(delay ?? 0, "delay", 0, Infinity) || undefined,
    priority: priority ? priorityOf(priority) : undefined,
    maxDeliveries: clamped(attempts || 1, "attempts", 1, limits.deliveriesMaxCount),
    backoff: backoff ? backoffOf(backoff as BackoffOptions) : undefined,
    keepDone: keepOf(opts.removeOnComplete ?? removes, "removeOnComplete"),
    keepDead: keepOf(opts.removeOnFail ?? removes, "removeOnFail"),
    metadata: metadata === "{}" ? undefined : metadata,
    ...(deduplication && dedupOf(deduplication)),
  });
}

/** Throws TrubaError TOOLARGE. */
export function optionsText(opts: StoredOptions): string {
  const text = JSON.stringify(opts);
  const bytes = Buffer.byteLength(text);
  if (bytes <= limits.taskMetadataMaxBytes) return text;
  const problem = `the options of a job are ${bytes} bytes as JSON; the limit is ${limits.taskMetadataMaxBytes}, so put large values into its data`;
  throw new TrubaError("TOOLARGE", problem);
}

export function dataText(data: unknown): string {
  return JSON.stringify(data) ?? "{}";
}

/** The task may come from a native producer, with any metadata or none. */
export function storedOptions(metadata = "{}", maxDeliveries = 1): StoredOptions {
  const attempts = maxDeliveries === 1 ? 0 : maxDeliveries || Infinity;
  try {
    const opts: JobsOptions = metadata.startsWith("{") ? JSON.parse(metadata) : {};
    if (opts.attempts === undefined) opts.attempts = attempts;
    return opts;
  } catch {
    return { attempts };
  }
}

/** Whether the delays come from the `backoffStrategy` of a Worker. */
export function isCustom({ type }: BackoffOptions): boolean {
  return type !== "fixed" && type !== "exponential";
}

/** The node's back-off always has jitter, so the worker names each delay. */
export function retryDelayMs(backoff: BackoffOptions, attemptsMade: number): number {
  const { type, delay = 0, jitter = 0 } = backoff;
  const fullMs = type === "exponential" ? delay * 2 ** (attemptsMade - 1) : delay;
  return clamped(fullMs * (1 - jitter * Math.random()) || 0, "backoff", 0, limits.delayMaxMs);
}

/** Generated ids are task numbers, so an id of this form is never a key. */
export function isInteger(id: string): boolean {
  return String(Number.parseInt(id, 10)) === id;
}

/** BullMQ also takes fractions, and text such as an environment variable. Throws BADVALUE. */
export function clamped(value: unknown, name: string, min: number, max: number): number {
  if (Number.isNaN(Number(value))) throw badValue(name, value, "a number");
  return Math.min(max, Math.max(min, Math.ceil(Number(value))));
}

export function badValue(name: string, value: unknown, wanted: string): TrubaError {
  return new TrubaError("BADVALUE", `${name} is ${shown(value)}; it must be ${wanted}`);
}

function keyOf(jobId: unknown): string {
  if (typeof jobId === "string" && !isInteger(jobId)) return jobId;
  throw badValue("jobId", jobId, "text other than an integer");
}

export function priorityOf(priority: number): number {
  if (Number.isInteger(priority) && priority >= 0 && priority <= priorityMax) return priority;
  throw badValue("priority", priority, `a whole number from 0 to ${priorityMax}`);
}

function backoffOf(backoff: BackoffOptions): TaskOptions["backoff"] {
  const { type, delay = 0, jitter = 0 } = backoff;
  if (typeof type !== "string")
    throw badValue("backoff.type", type, '"fixed", "exponential", or a type for a backoffStrategy');
  if (isCustom(backoff)) return undefined;
  checkOptions(backoff, ["type", "delay", "jitter"], "backoff");
  if (!(jitter >= 0 && jitter <= 1)) throw badValue("backoff.jitter", jitter, "from 0 to 1");
  const first = clamped(delay, "backoff.delay", 0, limits.delayMaxMs);
  return { first, max: type === "fixed" ? first : limits.delayMaxMs };
}

function dedupOf(deduplication: DeduplicationOptions): Pick<TaskOptions, "dedup" | "dedupRule"> {
  checkOptions(deduplication, ["id", "ttl", "extend", "replace"], "deduplication");
  const { id, ttl = 0, extend, replace } = deduplication;
  if (!id) throw badValue("deduplication.id", id, "text that is not empty");
  const forMs = clamped(ttl, "deduplication.ttl", 0, limits.delayMaxMs);
  const flags = present({ extend: forMs > 0 ? extend : undefined, replace });
  return { dedup: `${id as string | number}`, dedupRule: { for: forMs || "pending", ...flags } };
}

function keepOf(remove: JobsOptions["removeOnFail"], name: string): TaskOptions["keepDone"] {
  if (remove === undefined) return undefined;
  if (typeof remove === "number") return keepOf({ count: remove }, name);
  if (typeof remove !== "object") return !remove;
  checkOptions(remove, ["age", "count", "limit"], name);
  const count = clamped(remove.count ?? -1, `${name}.count`, -1, 2 ** 31);
  const forMs = clamped((remove.age ?? -1) * 1_000, `${name}.age`, -1, limits.delayMaxMs);
  if (count === 0) return false;
  if (count < 0 && forMs < 0) return true;
  return { ...(count > 0 && { count }), ...(forMs >= 0 && { for: forMs }) };
}
