/** The payloads of bundled tasks: their files, the cache, passes, damage and backups. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { bundleReferences } from "../../src/machines/queues/rows/bundle-row.ts";
import { referringTables } from "../../src/machines/threshold.ts";
import { restoreBackup } from "../../src/node/backup/restore.ts";
import { eachReference } from "../../src/values/files/durable-references.ts";
import { pluck } from "../support/checks.ts";
import { bytesOf, environmentOf } from "../node/backup/backup-world.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

const queue = "q";
const all = upTo(96);
const small = { bundleAfterTasks: 0, bundleMaxTasks: 8, valueCachedQueueBytes: 0 };

/** The bundles have each layout in turn, and some tasks in them lack the optional parts. */
function optionsOf(number: number): { expiryMs?: number; traceparent?: string } {
  if (number % 8 === 3) return {};
  const span = String(number).padStart(16, "b");
  return {
    ...(number % 16 < 8 && { expiryMs: 864_000_000 + number }),
    ...(number % 32 < 16 && { traceparent: `00-${"a".repeat(32)}-${span}-01` }),
  };
}

/** The tasks lie in several files, and so do those of some bundles. */
function bundledTest(title: string, body: (world: ValueWorld, tasks: number[]) => Promise<void>) {
  void test(title, () =>
    withLimits(small, async () => {
      const world = await ValueWorld.open();
      for (const number of all)
        await world.call("queue.push", { queue, payload: valueOf(number), ...optionsOf(number) });
      await world.turnOver();
      assert.equal(world.node.partitions[0]?.state.table(bundleReferences.id)?.count, 12);
      const { tasks } = await world.call("queue.peek", { queue, count: all.length });
      await body(world, pluck(tasks, "task"));
    }),
  );
}

async function drain(world: ValueWorld, expected: readonly number[]): Promise<void> {
  const payloads = [];
  while ((await world.call("queue.count", { queue })).waiting > 0)
    for (const { task, lease, payload, traceparent } of (await world.call("queue.pop", { queue }))
      .tasks) {
      payloads.push([payload, traceparent]);
      await world.call("queue.ack", { queue, leases: [{ task, lease }] });
    }
  assert.deepEqual(
    payloads,
    expected.map((number) => [valueOf(number), optionsOf(number).traceparent]),
  );
}

suite("the payloads of bundled tasks", () => {
  bundledTest("P8: keep their files over a restart, and free them as they drain", async (world) => {
    await world.restart();
    await world.rest();
    assert.equal(world.status.liveBytes, all.length * 1_000);
    await drain(world, all);
    await world.rest();
    assert.deepEqual([world.status.liveBytes, world.status.files], [0, 0]);
  });

  bundledTest("are read ahead, and stay cached when their bundle opens", async (world) => {
    await world.restart({ values: { minBytes: 512, cacheBytes: 1_000_000 } });
    await drain(world, all);
    assert.equal(world.status.misses, 1);
  });

  bundledTest("are found by a search", async (world) => {
    const { task } = await world.call("queue.push", { queue, payload: valueOf(0) });
    await world.call("queue.push", { queue, payload: Buffer.from("the needle".padStart(600)) });
    await world.push(upTo(6));
    const { tasks } = await world.call("queue.peek", { queue, match: "needle", newest: true });
    assert.deepEqual(pluck(tasks, "task"), [task + 1]);
  });

  bundledTest("survive a pass", async (world, tasks) => {
    for (const task of tasks.filter((_, number) => number % 4 > 0))
      await world.call("queue.cancel", { queue, task });
    world.node.values.files.setDiskShort(true);
    await world.rest();
    assert.ok(world.status.copiedBytes >= 20_000);
    await world.restart();
    await drain(
      world,
      all.filter((number) => number % 4 === 0),
    );
  });

  bundledTest("P7: are named by their own task, and are damaged alone", async (world, tasks) => {
    const { checkpointer } = must(world.node.partitions[0]);
    const items: string[] = [];
    const each = (_: number, visit: never) => checkpointer.eachDurableRow(visit);
    await world.clock.drive(
      eachReference({ tables: referringTables, each }, 0, ({ position }, item) => {
        items[position] = item();
      }),
    );
    assert.deepEqual(
      items.flat(),
      tasks.map((task) => `task ${task}`),
    );
    world.flip(5);
    await drain(world, all.toSpliced(5, 1));
  });

  bundledTest("are restored from a backup, into more partitions", async (world) => {
    const chunks = [await world.clock.drive(bytesOf(world.node.backups.stream()))];
    const copy = new ValueWorld();
    copy.files.makeDirectorySync("/data");
    const options = { chunks, directory: "/data", partitions: 4 };
    await copy.clock.drive(
      restoreBackup(environmentOf({ clock: copy.clock, files: copy.files }), options),
    );
    await copy.start({ partitions: 4 });
    const peek = { queue, count: all.length };
    assert.deepEqual(await copy.call("queue.peek", peek), await world.call("queue.peek", peek));
    await drain(copy, all);
  });
});
