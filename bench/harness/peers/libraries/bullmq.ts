/** BullMQ on Redis. */
import type * as peer from "bullmq";
import { must } from "../../../../src/base/assert.ts";
import type { Job } from "../../job-ledger.ts";
import { fail } from "../../serve-calls.ts";
import { type Library, loopback } from "../library.ts";
import { loadPeer } from "../packages.ts";

/** BullMQ fetches no jobs ahead, so it needs many handlers to fill a sync. */
const tuned = { concurrency: 100, removeOnComplete: { count: 0 } };

export const bullmq: Library = {
  async openQueue({ code, server }) {
    const { Queue, Worker } = loadPeer(code, "bullmq") as typeof peer;
    const connection = { host: loopback, port: must(server).port };
    const queue = new Queue<Job>("jobs", { connection }).on("error", fail);
    await queue.waitUntilReady();
    return {
      push: (job) => queue.add("job", job),
      pushMany: (jobs) => queue.addBulk(jobs.map((data) => ({ name: "job", data }))),
      async work(tuning, handle) {
        const options = { connection, ...(tuning === "tuned" && tuned) };
        const worker = new Worker<Job>("jobs", async ({ data }) => handle(data), options);
        await worker.on("error", fail).waitUntilReady();
        return () => worker.close();
      },
      isDrained: async () => (await queue.getJobCountByTypes("waiting", "active", "failed")) === 0,
      clear: () => queue.clean(0, 0, "completed"),
    };
  },
  async openBullMq({ code, server }) {
    const { Queue, Worker } = loadPeer(code, "bullmq") as typeof peer;
    return { Queue, Worker, connection: { host: loopback, port: must(server).port } };
  },
};
