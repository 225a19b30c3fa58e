/** A queue that gains priorities changes its indexes, and nothing about its tasks. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import type { QueueSettings } from "../../../src/protocol/results/queue-results.ts";
import { write } from "../base-replica.ts";
import { QueueWorld, ask, changed, codeOf, pictureOf } from "./queue-world.ts";

const queue = "jobs";
const types = {
  fifo: { implementation: "fifo" },
  range: { implementation: "range", order: "highest", priorityMin: -1, priorityMax: 1 },
  "a wider range": { implementation: "range", order: "highest", priorityMin: -900, priorityMax: 2 },
  "a huge range": {
    implementation: "priority",
    order: "highest",
    priorityMin: -1e9,
    priorityMax: 3,
  },
  any: { implementation: "priority", order: "highest" },
} as const satisfies Record<string, QueueSettings>;
const entries = Object.entries<QueueSettings>(types);

function worldOf(settings: QueueSettings, level: number = maxLevel): QueueWorld {
  const world = new QueueWorld();
  write(world.replica.writer, levelOperation(level));
  write(world.replica.writer, thresholdOperation("on disk".length));
  world.replica.commit();
  world.create({ queue, ...settings });
  return world;
}

/** Adds plain, bundled, grouped and delayed tasks, and leases one. */
function fill(world: QueueWorld, { implementation, priorityMax = 9 }: QueueSettings): void {
  for (let i = 0; i < 60; i++) {
    const priority = implementation === "fifo" || i % 3 > 0 ? 0 : priorityMax;
    const payload = i < 20 ? `on disk ${i}` : `${i}`;
    world.push({ queue, payload, priority, ...(i > 50 && { group: `g${i % 4}` }) });
  }
  world.push({ queue, payload: "late", delayMs: 1_000 });
  world.popOne(queue);
}

function drained(world: QueueWorld): string[] {
  world.advance(60_000);
  return world.drain(queue);
}

/** The types whose create accepts a queue with the wider range. */
function accepted(level: number): string[] {
  const world = worldOf(types["a wider range"], level);
  return entries.flatMap(([name, type]) =>
    world.do("queue.create", { queue, ...type, ifAbsent: true }).kind === "error" ? [] : name,
  );
}

suite("a queue that gains priorities", () => {
  for (const [at, [from, narrow]] of entries.entries())
    for (const [to, wide] of entries.slice(at + 1))
      test(`Q70: from ${from} to ${to}, it acts as if it had always had them`, () =>
        withLimits({ bundleAfterTasks: 0, bundleMaxTasks: 4 }, async () => {
          const worlds = [worldOf(wide), worldOf(narrow), worldOf(narrow)] as const;
          const [born, altered, restarted] = worlds;
          for (const world of worlds) {
            fill(world, narrow);
            const before = pictureOf(world.replica);
            const undone = world.group(
              ask("queue.alter", { queue, ...wide }),
              ask("queue.push", { queue, payload: Buffer.of(), priority: wide.priorityMax ?? 9 }),
              ask("queue.pop", { queue, count: 9 }),
              ask("queue.alter", { queue, ...narrow }),
            );
            assert.equal(codeOf(undone), "aborted 3 BADPRIORITYRANGE");
            assert.deepEqual(pictureOf(world.replica), before);
            assert.deepEqual(world.do("queue.alter", { queue, ...wide }), changed(world !== born));
            fill(world, wide);
          }
          restarted.restart();
          const [picture, order] = [pictureOf(born.replica), drained(born)];
          for (const world of [altered, restarted])
            assert.deepEqual([pictureOf(world.replica), drained(world)], [picture, order]);
          assert.equal(altered.replica.state.heap.bytes, born.replica.state.heap.bytes);
        }));

  test("Q70: it keeps its order from then on, and a refused alter changes no policy", () => {
    const world = worldOf(types.range);
    const reversed = world.do("queue.alter", { queue, ...types.any, order: "lowest", maxSize: 1 });
    assert.equal(codeOf(reversed), "BADPRIORITYRANGE");
    world.do("queue.alter", { queue, priorityMin: -2, priorityMax: 2 });
    const { order, priorityMin, maxSize } = world.stats(queue);
    assert.deepEqual([order, priorityMin, maxSize], ["highest", -2, null]);
  });

  test("Q71: a create with fewer priorities accepts it, but only from level 4 on", () => {
    assert.deepEqual(accepted(3), ["a wider range"]);
    assert.deepEqual(accepted(4), ["fifo", "range", "a wider range"]);
  });
});
