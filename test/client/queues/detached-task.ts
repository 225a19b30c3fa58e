/** A task that a detached worker runs until a test lets it finish. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import type { Task } from "../../../src/client/queues/task.ts";
import type { WorkOptions } from "../../../src/client/queues/worker.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { Gate } from "../../support/checks.ts";
import { noTasks } from "../ways.ts";

/** Resolves when a worker runs one task, which ends when `finish` opens or its signal aborts. */
export async function startTask(db: Truba, options: WorkOptions = {}) {
  const jobs = db.queue("jobs", { maxDeliveries: 1, maxLosses: 1 });
  const [started, finish] = [new Gate(), new Gate()];
  const runs: Task<unknown>[] = [];
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  await jobs.create();
  await jobs.push("a");
  const worker = jobs.work(
    { detached: true, lease: "1h", onError, ...options },
    async (task, { signal }) => {
      runs.push(task);
      started.open();
      signal.addEventListener("abort", () => finish.open());
      await finish.opened;
      signal.throwIfAborted();
    },
  );
  await started.opened;
  const assertRanOnce = async (): Promise<void> => {
    finish.open();
    await worker.stop();
    assert.deepEqual([runs.length, errors, await jobs.count()], [1, [], noTasks]);
  };
  return { jobs, worker, task: must(runs[0]), runs, finish, assertRanOnce };
}
