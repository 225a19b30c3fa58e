/** A worker process of the round. Its argument is an {@link Assignment} in JSON. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type QueuePlan, workOnJobs } from "../../../simulator/deaths/job-workers.ts";
import type { OpenOptions } from "../../../src/index.ts";
import { loadLibrary } from "../../support/build.ts";

export interface Assignment {
  /** The address of a server, or the arguments of `open`. */
  readonly database: string | [directory: string, options: OpenOptions];
  readonly queues: readonly QueuePlan[];
  readonly journal: string;
}

const { database, queues, journal } = JSON.parse(process.argv[2] ?? "") as Assignment;
const { connect, open } = await loadLibrary();
const db = await (typeof database === "string" ? connect(database) : open(...database));
const workers = workOnJobs(db, queues, {
  note: (note) => appendFileSync(journal, `${JSON.stringify({ ...note, process: process.pid })}\n`),
  sleep,
  chance: (probability) => Math.random() < probability,
  crash: () => process.kill(process.pid, "SIGKILL"),
});
console.log("ready");
await Promise.all(workers.map((worker) => worker.finished()));
