/** The queue's part of stopping a run's task. The run's part is in `task-stops.test.ts`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SceneLog } from "../../../scripts/release/sample/scene-log.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";

const address = { queue: "q", session: "{r}0000000000000003", restarts: 0, call: "key+7" };

function withStoppedTask() {
  const log = new SceneLog(maxLevel);
  const { task } = log.call("workflow.pushtask", { ...address, payload: Buffer.of(1) });
  const { tasks } = log.call("queue.pop", { queue: "q", leaseMs: 3_600_000 });
  log.call("workflow.checktask", { ...address, stop: true });
  const isLeasedAfter = (ms: number): boolean => (
    log.pass(ms),
    log.stack.queues.leasedCount("q") > 0
  );
  return { log, task, tasks, isLeasedAfter };
}

suite("the stop of a leased task", () => {
  test("the earliest limit holds, also after a restart", () => {
    const { log, isLeasedAfter } = withStoppedTask();
    for (const graceMs of [9_000, 2_000, 5_000])
      log.call("workflow.checktask", { ...address, stop: true, graceMs });
    log.replica.restart();
    assert.deepEqual([isLeasedAfter(1_900), isLeasedAfter(100)], [true, false]);
  });

  test("the cancel of an older worker leaves the default grace", () => {
    const { log, isLeasedAfter } = withStoppedTask();
    log.call("workflow.checktask", { ...address, cancel: true });
    assert.deepEqual([isLeasedAfter(29_000), isLeasedAfter(1_000)], [true, false]);
  });

  test("a holder that has missed the notice finds the stop in its responses", () => {
    const { log, task, tasks } = withStoppedTask();
    const lease = tasks[0]?.lease ?? 0;
    const leased = { queue: "q", leases: [{ task, lease }] };
    assert.equal(tasks[0]?.idempotencyKey, "key");
    for (const { stopping } of [
      log.call("queue.reclaim", leased),
      log.call("queue.extend", leased),
      log.call("queue.progress", { queue: "q", task, lease, progress: "1" }),
    ])
      assert.deepEqual(stopping, [task]);
    assert.deepEqual(log.call("queue.ack", leased), { settled: 1, lost: [] });
  });
});
