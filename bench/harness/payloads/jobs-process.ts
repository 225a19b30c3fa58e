/** The producers and the worker of one side. The worker has a connection of its own. */
import { createRequire } from "node:module";
import type * as bullmq from "bullmq";
import type * as ioredis from "ioredis6";
import { LatencyHistogram } from "../../../src/cli/commands/latency-histogram.ts";
import type * as truba from "../../../src/index.ts";
import { callsPerSecond } from "../callers.ts";
import { type Job, JobLedger } from "../job-ledger.ts";
import { fail, serveCalls } from "../serve-calls.ts";
import type { SideName, Turn } from "./part.ts";
import { Timeline } from "./timeline.ts";

export interface JobsSetup {
  readonly side: SideName;
  readonly port: number;
  /** The URL of the built library, whose checkout also has BullMQ. */
  readonly library: string;
}

export type JobsCalls = typeof calls;

interface Jobs {
  push(job: Job): Promise<unknown>;
  /** Returns a function that stops the worker, and resolves when its jobs are acknowledged. */
  work(handle: (job: Job) => void): () => Promise<unknown>;
}

const concurrency = 64;
/** Without a bound, fast pushes would take the processor from the worker. */
const backlogMaxCount = 1_000;

const { side, port, library } = JSON.parse(process.argv[2] ?? "") as JobsSetup;
const jobs = side === "truba" ? await onTruba() : onRedis();

async function onTruba(): Promise<Jobs> {
  const { connect, json, queue } = (await import(library)) as typeof truba;
  const open = async () =>
    (await connect(`127.0.0.1:${port}`)).queue(queue("jobs", { schema: json<Job>() }));
  const [producer, consumer] = [await open(), await open()];
  await producer.create();
  return {
    push: (job) => producer.push(job),
    work(handle) {
      const options = { concurrency, onError: fail };
      const worker = consumer.work(options, async ({ value }) => handle(value));
      return () => worker.stop();
    },
  };
}

function onRedis(): Jobs {
  const load = createRequire(library);
  const { Queue, Worker } = load("bullmq") as typeof bullmq;
  const { Redis } = load("ioredis6") as typeof ioredis;
  const open = () => new Redis({ host: "127.0.0.1", port, maxRetriesPerRequest: null });
  const [producer, connection] = [new Queue<Job>("jobs", { connection: open() }), open()];
  return {
    push: (job) => producer.add("job", job),
    work(handle) {
      // Set on the worker, because an option of a job would be stored with every job.
      const options = { connection, concurrency, removeOnComplete: { count: 0 } };
      const worker = new Worker<Job>("jobs", async ({ data }) => handle(data), options);
      worker.on("failed", (_job, error) => fail(error)).on("error", fail);
      return () => worker.close();
    },
  };
}

/** The rate counts from the first push to the last acknowledgement. */
async function flow(seconds: number): Promise<Turn> {
  const ledger = new JobLedger(4_096);
  const waiting: (() => void)[] = [];
  const stop = jobs.work((job) => {
    ledger.handle(job);
    waiting.shift()?.();
  });
  const startMs = performance.now();
  const timeline = new Timeline({ startMs, windowMs: 1_000 });
  const latencies = new LatencyHistogram();
  await callsPerSecond({ seconds, inFlight: concurrency }, async () => {
    if (ledger.pendingCount >= backlogMaxCount)
      await new Promise<void>((resolve) => waiting.push(resolve));
    const sentMs = performance.now();
    await jobs.push(ledger.make());
    const nowMs = performance.now();
    latencies.record(nowMs - sentMs);
    timeline.answered({ sentMs, nowMs }, ledger.madeCount - ledger.pendingCount);
  });
  await ledger.untilPending(0);
  await stop();
  const figures = {
    "rate [/s]": (1_000 * ledger.madeCount) / (performance.now() - startMs),
    "p99 of a push [ms]": latencies.percentileMs(0.99),
  };
  return { figures, timeline: timeline.points };
}

const calls = { flow };
serveCalls(calls);
