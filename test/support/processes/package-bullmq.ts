/** Programs that use `truba/bullmq` from the installed package. */

/** Needs `open`, `TrubaError` and `withTruba` in scope. Prints `sum 3 true NOTSUPPORTED`, and logs that refusal. */
export const oneJob = `
const db = open({ memory: true });
const { Queue, Worker } = withTruba(db);
const queue = new Queue("sums");
const worker = new Worker("sums", async ({ data }) => data.a + data.b);
queue.add("sum", { a: 1, b: 2 });
const ended = new Promise((resolve) => worker.on("completed", resolve)).then(async (job) => {
  const error = await queue.add("sum", {}, { lifo: true }).catch((error) => error);
  console.log(job.name, job.returnvalue, error instanceof TrubaError, error.code);
  await worker.close();
  await (await db).close();
});
`;

/** The file that an application imports in place of `bullmq`. */
const queuesFile = (types: string, call: string): string => `
import { open } from "truba";
import { withTruba } from "truba/bullmq";
import type * as bull from "${types}";
export type * from "${types}";
export const { Queue, Worker, QueueEvents, UnrecoverableError } = ${call}(open("./data"));
export type Queue<D = any, R = any, N extends string = string> = bull.Queue<D, R, N>;
export type Worker<D = any, R = any, N extends string = string> = bull.Worker<D, R, N>;
export type QueueEvents = bull.QueueEvents;
`;

const application = (classes: string, options = classes): string => `
import { Queue, QueueEvents, UnrecoverableError, Worker } from "${classes}";
import type { Job, JobState, Processor, QueueBaseOptions } from "${classes}";
import type { ConnectionOptions, JobsOptions, QueueOptions, WorkerOptions } from "${options}";

export interface Mail { to: string }
const connection: ConnectionOptions = { host: "redis", port: 6379 };
const retries: JobsOptions = { attempts: 3, backoff: { type: "exponential", delay: 100 } };
const queueOptions: QueueOptions = { connection, defaultJobOptions: retries };
const workerOptions: WorkerOptions = { connection, limiter: { max: 1, duration: 10 } };

export const mails = new Queue<Mail, string, "welcome">("mails", queueOptions);
export const events: QueueEvents = new QueueEvents("mails", { connection });
const send: Processor<Mail, string> = async (job) => {
  if (job.attemptsMade > (job.opts.attempts ?? 1)) throw new UnrecoverableError("no");
  await job.updateProgress({ step: 1 });
  return job.data.to;
};
const log = (job: Job<Mail> | undefined) => void job?.data.to;
export const worker = new Worker(mails.name, send, workerOptions)
  .on("completed", (job, result) => void [log(job), result.length])
  .on("failed", log)
  .off("failed", log)
  .on("error", (error) => void error.message);
events.on("failed", ({ jobId, failedReason }) => void jobId.concat(failedReason));
export const queues: Queue[] = [new Queue<Mail>("other", { connection })];
export const workers: Worker[] = [worker, new Worker("any", async (job) => job.data.x, { connection })];

export class MailQueue extends Queue<Mail> {
  private readonly store = "own";
  override add(name: string, data: Mail, opts?: JobsOptions) {
    return super.add(name + this.store, data, { ...retries, ...opts });
  }
}
export class LoggingWorker<Data> extends Worker<Data, void> {
  constructor(handle: (job: Job<Data>) => Promise<void>) {
    super("logged", handle, workerOptions);
    this.on("active", (job) => void job.id);
  }
}

export const base: QueueBaseOptions = { connection };
export const ofJobs: Queue<Job<Mail, string>> = new Queue<Job<Mail, string>>("jobs", base);
export async function useJobs(): Promise<string> {
  // @ts-expect-error the data is no Mail
  await ofJobs.add("welcome", { to: 1 });
  const job: Job<Mail, string> = await ofJobs.add("welcome", { to: "ann" });
  return job.data.to + (await ofJobs.getFailed())[0]?.returnvalue.length;
}
export const backoff: WorkerOptions = {
  connection,
  metrics: { maxDataPoints: 60 },
  settings: { backoffStrategy: (made, type, error, job) => made + String([type, error, job?.id]).length },
};

export async function use(queue: Queue<Mail, string>) {
  const job: Job<Mail, string> = await queue.add("welcome", { to: "ann" }, retries);
  const result: string = await job.waitUntilFinished(events);
  const state: JobState | "unknown" = await job.getState();
  (await queue.addBulk([{ name: "welcome", data: job.data, opts: { delay: 1 } }])).forEach(log);
  (await queue.getJobs(["failed", "delayed"], 0, 9)).forEach(log);
  // @ts-expect-error the data is no Mail
  await mails.add("welcome", { to: 1 });
  // @ts-expect-error the queue has no such name
  await mails.add("farewell", job.data);
  return { result, state, job: await queue.getJob("1"), counts: await queue.getJobCounts("wait") };
}
`;

/** It compiled with 0.7.0, although it does not with BullMQ's own types. */
export const genericCode = (classes: string): string => `
import { Queue, type Job, type JobsOptions } from "${classes}";
export class Typed<T, R> extends Queue<T, R> {
  override add(name: string, data: T, opts?: JobsOptions): Promise<Job<T, R>> {
    return super.add(name, data, opts);
  }
}
export async function first<T>(queue: Queue<T>, data: T): Promise<T | undefined> {
  const job: Job<T> = await queue.add("a", data);
  queue.on("waiting", (each: Job<T>) => void each);
  const jobs: Job<T>[] = [job, ...(await queue.getWaiting())];
  return jobs[0]?.data;
}
export const make = <T>(name: string): Queue<T> => new Queue<T>(name);
export const widen = <T>(queue: Queue<T, string>): Queue => queue;
export const loosen = <T>(queue: Queue<T>): Queue<unknown> => queue;
export const inferred: Promise<number | undefined> = first(make<number>("n"), 1);
export const result = async (queue: Queue<any, string>) =>
  // @ts-expect-error the result is no number
  (await queue.add("a", 1)).returnvalue.toFixed();
export const ofJobs = async (queue: Queue<Job<{ to: string }>>): Promise<string> =>
  (await queue.add("a", { to: "ann" })).data.to;
export const union = (queue: Queue<{ a: 1 } | { b: 2 }>) => queue.add("a", { b: 2 });
`;

/** One typed application on BullMQ, on Truba, and on Truba with some or all of BullMQ's types. */
export const typedBullMqFiles = {
  "own-types.ts": queuesFile("truba/bullmq", "withTruba"),
  "bullmq-types.ts": queuesFile("bullmq", "withTruba<typeof bull>"),
  "generic.ts": genericCode("./own-types.js"),
  "on-bullmq.ts": application("bullmq"),
  "on-truba.ts": application("./own-types.js"),
  "with-its-options.ts": application("./own-types.js", "bullmq"),
  "with-its-types.ts": application("./bullmq-types.js"),
};
