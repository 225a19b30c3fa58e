/**
 * Tasks are delivered by priority, and within a priority strictly in push order, whatever happened
 * to them in between.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { QueueSettings } from "../../../src/protocol/results/queue-results.ts";
import { pluck } from "../../support/checks.ts";
import { edges, newWorld, type QueueWorld } from "./queue-world.ts";

const kinds: readonly (QueueSettings & { readonly implementation: string })[] = [
  { implementation: "fifo" },
  { implementation: "priority" },
  { implementation: "priority", order: "highest" },
  { implementation: "range", priorityMin: -3, priorityMax: 3 },
  { implementation: "range", priorityMin: 0, priorityMax: 0, order: "highest" },
];

function withFive(settings: QueueSettings): QueueWorld {
  const world = newWorld({ queue: "q", leaseMs: 1_000, ...settings });
  for (const payload of ["a", "b", "c", "d", "e"]) world.push({ queue: "q", payload });
  return world;
}

suite("strict FIFO order within one priority", () => {
  for (const settings of kinds) {
    const name = JSON.stringify(settings);

    test(`Q4: delivers tasks of one priority in push order: ${name}`, () => {
      assert.deepEqual(withFive(settings).drain("q"), ["a", "b", "c", "d", "e"]);
    });

    test(`Q5: a nacked task returns to its old place: ${name}`, () => {
      const world = withFive(settings);
      const tasks = world.pop("q", 4);
      world.nack("q", must(tasks[2]));
      world.nack("q", must(tasks[0]));
      assert.deepEqual(world.drain("q"), ["a", "c", "e"]);
    });

    test(`Q5: a task whose lease expired returns to its old place: ${name}`, () => {
      const world = withFive(settings);
      const tasks = world.pop("q", 3);
      world.pass(500);
      world.do("queue.extend", { queue: "q", leases: [must(tasks[1])] });
      world.advance(500);
      assert.deepEqual(world.drain("q"), ["a", "c", "d", "e"]);
    });

    test(`Q5: a delayed task takes its place in push order once it is due: ${name}`, () => {
      const world = newWorld({ queue: "q", ...settings });
      world.push({ queue: "q", payload: "a", delayMs: 300 });
      world.push({ queue: "q", payload: "b" });
      world.push({ queue: "q", payload: "c" });
      world.nack("q", world.popOne("q"), { delayMs: 100 });
      world.push({ queue: "q", payload: "d" });
      world.advance(300);
      assert.deepEqual(world.drain("q"), ["a", "b", "c", "d"]);
    });

    test(`Q7, P5: a restart from a checkpoint preserves the order: ${name}`, () => {
      const world = withFive(settings);
      const tasks = world.pop("q", 3);
      world.nack("q", must(tasks[1]));
      world.restart();
      world.push({ queue: "q", payload: "f" });
      world.nack("q", must(tasks[0]), { delayMs: 10 });
      world.restart();
      world.advance(10);
      assert.deepEqual(world.drain("q"), ["a", "b", "d", "e", "f"]);
      world.advance(1_000);
      assert.deepEqual(world.drain("q"), ["c"]);
    });
  }
});

suite("priorities", () => {
  /** The boundary priorities, shuffled. */
  const shuffled = edges.map((_, i) => must(edges[(i * 7) % edges.length]));

  for (const order of ["lowest", "highest"] as const) {
    test(`Q6: orders and returns 64-bit boundary priorities exactly, ${order} first`, () => {
      const world = newWorld({ queue: "q", implementation: "priority", order });
      for (const priority of shuffled) world.push({ queue: "q", priority });
      world.restart();
      const got = world.pop("q", 100).map(({ priority }) => priority);
      assert.deepEqual(got, order === "lowest" ? edges : edges.toReversed());
      const peeked = world.queues.read("queue.peek", { queue: "q", state: "leased", count: 100 });
      assert.deepEqual(pluck(peeked.tasks, "priority"), shuffled);
    });
  }

  test("treats 5 and 5n as the same priority, and likewise -0 and 0n", () => {
    const world = newWorld({ queue: "q", implementation: "priority" });
    world.push({ queue: "q", priority: 5, payload: "a" });
    world.push({ queue: "q", priority: 5n, payload: "b" });
    world.push({ queue: "q", priority: -0, payload: "zero" });
    world.push({ queue: "q", priority: 5, payload: "c" });
    world.push({ queue: "q", priority: 0n, payload: "zero too" });
    assert.deepEqual(world.drain("q"), ["zero", "zero too", "a", "b", "c"]);
  });

  test("a priority range may touch the 64-bit limits or cross the safe integer limit", () => {
    for (const [min, max] of [
      [-(2n ** 63n), -(2n ** 63n) + 2n],
      [2n ** 63n - 3n, 2n ** 63n - 1n],
      [Number.MAX_SAFE_INTEGER - 1, 2n ** 53n],
      [-(2n ** 53n), -Number.MAX_SAFE_INTEGER + 1],
    ] as const) {
      const world = newWorld({
        queue: "q",
        implementation: "range",
        priorityMin: min,
        priorityMax: max,
      });
      world.push({ queue: "q", priority: max, payload: "max" });
      world.push({ queue: "q", priority: min, payload: "min" });
      const middle = BigInt(min) + 1n;
      world.push({ queue: "q", priority: middle, payload: "middle" });
      assert.deepEqual(world.drain("q"), ["min", "middle", "max"], `${min}`);
    }
  });

  test("Q4: a higher priority immediately overtakes waiting tasks", () => {
    const world = newWorld({ queue: "q", implementation: "priority", order: "highest" });
    world.push({ queue: "q", priority: 1, payload: "low" });
    const low = world.popOne("q");
    world.push({ queue: "q", priority: 2, payload: "high" });
    world.nack("q", low);
    assert.deepEqual(world.drain("q"), ["high", "low"]);
  });

  test("a queue is empty after tasks of many priorities are acknowledged or expire", () => {
    const world = newWorld({ queue: "q", implementation: "priority" });
    for (let i = 0; i < 800; i++) {
      world.push({ queue: "q", priority: (i * 37) % 500, payload: `${i}` });
      world.push({ queue: "q", priority: 1_000_000 + i, expiryMs: 1 });
      world.ack("q", world.popOne("q"));
      if (i % 100 !== 99) continue;
      world.advance(1);
    }
    assert.deepEqual(world.counts("q"), [0, 0, 0, 0]);
    assert.deepEqual(world.drain("q"), []);
  });
});
