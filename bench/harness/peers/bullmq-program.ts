/** One BullMQ program. It does not know whether its classes are BullMQ's or Truba's. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Job, JobsOptions } from "bullmq";
import { inFlight } from "../callers.ts";
import type { BullMqClasses, Server } from "./library.ts";
import { type Sample, startMeter } from "./meter.ts";

export interface ProgramLoad {
  readonly count: number;
  /** `addBulk` fills the queue before the clock starts. */
  readonly isBacklog: boolean;
  readonly isTypical: boolean;
}

const concurrency = 64;
const bulkCount = 500;
const keptCount = 1_000;
const data = { to: "ann@example.com", text: "x".repeat(94) };

export async function runProgram(
  { Queue, Worker, connection }: BullMqClasses,
  server: Server | undefined,
  { count, isBacklog, isTypical }: ProgramLoad,
): Promise<Sample> {
  const queue = new Queue(`mails-${randomUUID().slice(0, 8)}`, { connection });
  const optionsOf = isTypical ? typicalOptions : () => ({});
  const send = async (job: Job) => (isTypical ? { sent: job.data.to } : undefined);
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

  const read = startMeter(server);
  let completedCount = 0;
  const completed = new Promise<void>((resolve, reject) => {
    worker.on("completed", () => ++completedCount === count && resolve());
    worker.on("failed", (_, error) => reject(error)).on("error", reject);
    worker.run().catch(reject);
  });
  if (!isBacklog) await inFlight(count, concurrency, (i) => queue.add("mail", data, optionsOf(i)));
  await completed;
  const sample = read(count);

  await worker.close();
  assert.equal(completedCount, count);
  assert.deepEqual(
    [await queue.count(), await queue.getActiveCount(), await queue.getCompletedCount()],
    [0, 0, isTypical ? Math.min(keptCount, count) : count],
  );
  await queue.obliterate();
  await queue.close();
  return sample;
}

function typicalOptions(index: number): JobsOptions {
  return {
    jobId: `mail-${index}`,
    attempts: 3,
    backoff: { type: "exponential", delay: 1_000 },
    removeOnComplete: { count: keptCount },
  };
}
