/**
 * The program that bench/bullmq.ts runs on both servers, in a process of its own. Only `classesOf`
 * knows which server it is. It answers each message of its parent with a measured run.
 */
import assert from "node:assert/strict";
import type * as BullMq from "bullmq";
import { builtLibrary, loadLibrary } from "../../test/support/build.ts";
import { inFlight } from "./callers.ts";
import { CpuWatch } from "./measure.ts";
import type { RunningServer } from "./servers.ts";
import type { Run } from "./table.ts";

export interface Workload {
  readonly count: number;
  readonly isBacklog: boolean;
  readonly isTypical: boolean;
}

const concurrency = 64;
const bulkCount = 500;
const data = { to: "ann@example.com", text: "x".repeat(94) };

const server: RunningServer = JSON.parse(String(process.argv[2]));
const { Queue, Worker, connection } = await classesOf(server);
let queuesCount = 0;

async function classesOf({
  name,
  port,
}: RunningServer): Promise<Pick<typeof BullMq, "Queue" | "Worker"> & BullMq.QueueOptions> {
  if (name === "bullmq") {
    const { Redis } = await import("ioredis6");
    const redis = new Redis({ host: "127.0.0.1", port, maxRetriesPerRequest: null });
    return { ...(await import("bullmq")), connection: redis };
  }
  const { connect } = await loadLibrary();
  const { withTruba } = await import(new URL("bullmq.js", builtLibrary).href);
  return { ...withTruba(await connect(`127.0.0.1:${port}`)), connection: {} };
}

function typicalOptions(index: number): BullMq.JobsOptions {
  return {
    jobId: `mail-${index}`,
    attempts: 3,
    backoff: { type: "exponential", delay: 1_000 },
    removeOnComplete: { count: 1_000 },
  };
}

async function measure({ count, isBacklog, isTypical }: Workload): Promise<Run> {
  const queue = new Queue(`mails-${queuesCount++}`, { connection });
  const optionsOf = isTypical ? typicalOptions : () => ({});
  const send = async (job: BullMq.Job) => (isTypical ? { sent: job.data.to } : undefined);
  const worker = new Worker(queue.name, send, { connection, concurrency, autorun: false });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  if (isBacklog) {
    const jobs = Array.from({ length: count }, (_, i) => ({
      name: "mail",
      data,
      opts: optionsOf(i),
    }));
    while (jobs.length > 0) await queue.addBulk(jobs.splice(0, bulkCount));
  }

  const watch = new CpuWatch(server.pid);
  const startMs = performance.now();
  let completedCount = 0;
  const completed = new Promise<void>((resolve, reject) => {
    worker.on("completed", () => ++completedCount === count && resolve());
    worker.on("failed", (_, error) => reject(error)).on("error", reject);
    worker.run().catch(reject);
  });
  if (!isBacklog) await inFlight(count, concurrency, (i) => queue.add("mail", data, optionsOf(i)));
  await completed;
  const run = { perSecond: (1_000 * count) / (performance.now() - startMs), cpu: watch.read() };

  await worker.close();
  assert.equal(completedCount, count);
  assert.deepEqual(
    [await queue.count(), await queue.getActiveCount(), await queue.getCompletedCount()],
    [0, 0, isTypical ? 1_000 : count],
  );
  await queue.close();
  return run;
}

process.on("message", (load: Workload) => void measure(load).then((run) => process.send?.(run)));
process.on("disconnect", () => process.exit());
process.send?.("ready");
