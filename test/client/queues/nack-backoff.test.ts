/** The delay of a `nack` that names none (docs/reference/attempts.md#backoff). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { type Queue, type Task, VirtualClock, connect, open, queue } from "../../../src/index.ts";
import { until } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";
import { suiteWorld, ways } from "../ways.ts";

const hourMs = 3_600_000;
const reason = "503";

/** Waits for the task's failure, and checks that it is delayed by 50 to 100 % of `fullMs`. */
async function assertDelayed(
  jobs: Pick<Queue<string, unknown>, "task">,
  task: number,
  fullMs: number,
) {
  await until(async () => (await jobs.task(task))?.state === "delayed");
  const { dueAtMs, failures } = must(await jobs.task(task));
  const delayMs = must(dueAtMs) - must(failures?.at(-1)).atMs;
  assert.ok(delayMs >= fullMs / 2 && delayMs <= fullMs, `${delayMs} of ${fullMs} ms`);
}

for (const way of ways)
  suite(`a nack without a delay, ${way}`, () => {
    const here = suiteWorld(way);
    const nacks = {
      "task.nack": (task: Task<unknown>) => task.nack({ reason }),
      "an atomic group": (task: Task<unknown>) =>
        here.db.atomic((group) => group.nack(task, { reason })),
    };

    for (const [name, nack] of Object.entries(nacks))
      test(`Q41: ${name} in a handler gets the backoff of the task, or else of the worker`, async () => {
        const jobs = await here.queue(queue("jobs"));
        const plain = await jobs.push("plain");
        const patient = await jobs.push("patient", { backoff: { first: "1d" } });
        await using _worker = jobs.work({ backoff: { first: "1h" } }, nack);
        await assertDelayed(jobs, plain.task, hourMs);
        await assertDelayed(jobs, patient.task, 24 * hourMs);
      });

    test("a batch handler's nack gets the worker's backoff, unless it is uncounted or has a delay of 0", async () => {
      const jobs = await here.queue(queue("jobs"));
      const { task } = await jobs.push("a");
      const manners = [{ uncounted: true }, { delay: 0 }, { reason }];
      await using _worker = jobs.workBatches({ size: 1, backoff: { first: "1h" } }, ([one]) =>
        must(one).nack(manners.shift()),
      );
      await assertDelayed(jobs, task, 2 * hourMs);
    });
  });

suite("a nack without a delay, outside a worker", () => {
  test("a popped task outlasts an outage of 25 minutes", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock });
    const jobs = db.queue("default");
    await jobs.push("a");
    for (let minute = 0; minute < 25; minute++) {
      for (let task; (task = await jobs.pop()) !== undefined;) await task.nack();
      await clock.advance("1m");
    }
    assert.equal((await jobs.count()).dead, 0);
  });

  test("a popped task that is unsettled at close returns at once", async () => {
    await using node = await TestNode.start();
    await using watch = await connect(node.address);
    await watch.queue("default").push("a");
    const db = await connect(node.address);
    await db.queue("default").pop();
    await db.close();
    assert.equal((await watch.queue("default").pop())?.deliveries, 2);
  });
});
