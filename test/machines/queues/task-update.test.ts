import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { encodeProfile, withMetadata } from "../../../src/machines/queues/rows/task-profile.ts";
import { taskReferences } from "../../../src/machines/queues/rows/task-row.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { write } from "../base-replica.ts";
import { QueueWorld } from "./queue-world.ts";

const queue = "jobs";
const payload = Buffer.alloc(1_000, "x");

function worldWithLease() {
  const world = new QueueWorld();
  write(world.replica.writer, levelOperation(maxLevel));
  write(world.replica.writer, thresholdOperation(payload.length));
  world.replica.commit();
  world.create({ queue });
  world.push({ queue, payload: "first" });
  const { task, lease } = world.popOne(queue);
  return { world, task, lease };
}

suite("updating a task", () => {
  test("a large payload stays on disk, also after an update of the metadata", () => {
    const { world, task, lease } = worldWithLease();
    const table = must(world.replica.state.table(taskReferences.id));
    const key = Buffer.alloc(8);
    key.writeDoubleLE(task);
    for (const changes of [{ payload }, { metadata: "m" }]) {
      world.do("queue.update", { queue, task, lease, ...changes });
      const row = table.find(key, 0, key.length);
      assert.ok(table.bodyEnd(row) - table.bodyStart(row) < 100);
      assert.equal(world.stats(queue).payloadBytes, payload.length);
    }
  });

  test("the lease does not hold in another queue", () => {
    const { world, task, lease } = worldWithLease();
    const other = `{${queue}}.other`;
    world.create({ queue: other });
    const outcome = world.do("queue.update", { queue: other, task, lease, payload });
    assert.equal(outcome.kind === "error" && outcome.code, "LEASELOST");
  });

  test("new metadata keeps every other part of the profile", () => {
    const profile = {
      name: "mail",
      maxDeliveries: 3,
      maxLosses: 7,
      backoffMs: 1,
      backoffMaxMs: 2,
      keepDoneForMs: 5,
      keepDead: false,
    };
    assert.deepEqual(
      withMetadata(encodeProfile({ ...profile, metadata: "old" }), "new"),
      encodeProfile({ ...profile, metadata: "new" }),
    );
  });
});
