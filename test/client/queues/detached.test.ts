/** A detached worker keeps its running tasks for their leases, whatever its connection does. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { Task } from "../../../src/client/queues/task.ts";
import type { WorkOptions } from "../../../src/client/queues/worker.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { Gate } from "../../support/checks.ts";
import { SpreadWorld } from "../spread-world.ts";
import { noTasks } from "../ways.ts";

const leaseMs = 60_000;
/** Longer than a reservation, and than the client's timeout. */
const outageMs = 35_000;

/** Resolves when a worker runs one task, which ends when `finish` opens or its signal aborts. */
async function startTask(db: Truba, options: WorkOptions = {}) {
  const jobs = db.queue("jobs", { maxDeliveries: 1, maxLosses: 1 });
  const [started, finish] = [new Gate(), new Gate()];
  const runs: Task<unknown>[] = [];
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  await jobs.create();
  await jobs.push("a");
  const worker = jobs.work(
    { detached: true, lease: leaseMs, onError, ...options },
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

function onServer(body: (world: SpreadWorld, db: Truba) => Promise<void>): Promise<void> {
  const run = async (world: SpreadWorld) => body(world, (await world.connect("a")).db);
  return SpreadWorld.run("a", run, { placement: "full" });
}

suite("Q90: the task of a detached worker outlasts its connection", () => {
  const faults: Record<string, (world: SpreadWorld) => unknown> = {
    "a cut": (world) => world.network.cut("client", "a"),
    "a long stop of the server": (world) => world.restart("a", "stop", outageMs),
    "a crash of the server": (world) => world.restart("a", "kill", outageMs),
  };
  for (const [name, strike] of Object.entries(faults))
    test(`the worker renews its lease after ${name}`, () =>
      onServer(async (world, db) => {
        const { assertRanOnce } = await startTask(db);
        await strike(world);
        await world.pass(leaseMs + 1_000);
        await assertRanOnce();
      }));

  test("an acknowledgement and a progress report outlast the client's timeout", () =>
    onServer(async (world, db) => {
      const { task, finish, assertRanOnce } = await startTask(db);
      const restarted = world.restart("a", "kill", outageMs);
      await world.pass(100);
      finish.open();
      await Promise.all([task.progress(1), restarted]);
      await assertRanOnce();
    }));
});
