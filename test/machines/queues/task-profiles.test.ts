/** The name and the overrides of a task, and long keys. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { errorOutcome } from "../../../src/machines/outcome.ts";
import { detached } from "../../../src/machines/owner.ts";
import { queueOperation } from "../../../src/machines/queues/queue-operation.ts";
import { DiskAdmission } from "../../../src/partition/disk-admission.ts";
import { pluck } from "../../support/checks.ts";
import { write } from "../base-replica.ts";
import { type QueueWorld, fail, newWorld } from "./queue-world.ts";

const queue = "jobs";
const other = "{jobs}.other";

function worldOf(settings?: Parameters<typeof newWorld>[0]): QueueWorld {
  const world = newWorld(settings);
  write(world.replica.writer, levelOperation(maxLevel));
  world.replica.commit();
  return world;
}

function delayOf(world: QueueWorld, task: number): number {
  const { state, dueAtMs = 0 } = world.queues.read("queue.task", { queue, task });
  return state === "waiting" ? 0 : dueAtMs - world.now;
}

suite("names and overrides of tasks", () => {
  test("Q40: a task's limit replaces the queue's, also for prefetching and after a restart", () => {
    for (const [ofQueue, maxDeliveries, expected] of [
      [20, 1, 1],
      [1, 3, 3],
      [1, 0, 9],
    ] as const) {
      const world = worldOf({ maxDeliveries: ofQueue });
      world.push({ queue, maxDeliveries });
      world.restart();
      assert.equal(world.queues.mayPrefetchNext(queue), maxDeliveries !== 1);
      for (let delivery = 1; delivery <= expected; delivery++) {
        const task = world.popOne(queue);
        assert.equal(task.last === true, delivery === maxDeliveries);
        world.nack(queue, task);
      }
      assert.equal(world.stats(queue).dead, maxDeliveries === 0 ? 0 : 1);
    }
  });

  test("Q41: a task's back-off delays only a counted nack that has no delay", () => {
    const world = worldOf();
    const task = world.push({ queue, backoffMs: 1_000, backoffMaxMs: 5_000 });
    for (const fullMs of [1_000, 2_000, 4_000, 5_000, 5_000]) {
      world.nack(queue, world.popOne(queue), {});
      const delayMs = delayOf(world, task);
      assert.ok(delayMs >= fullMs / 2 && delayMs <= fullMs, `${delayMs} of ${fullMs} ms`);
      world.advance(delayMs);
    }
    for (const options of [{ uncounted: true }, { delayMs: 0 }, { delayMs: 7 }]) {
      world.nack(queue, world.popOne(queue), options);
      assert.equal(delayOf(world, task), options.delayMs ?? 0);
    }
    world.advance(7);
    world.popOne(queue);
    world.advance(limits.leaseDefaultMs);
    assert.equal(delayOf(world, task), 0);
  });

  test("Q41: a counted nack without a delay gets the default back-off", () => {
    const world = worldOf();
    const task = world.push({ queue });
    for (let attempt = 1; attempt < 20; attempt++) {
      world.nack(queue, world.popOne(queue), {});
      const [delayMs, fullMs] = [delayOf(world, task), Math.min(500 * 2 ** attempt, 300_000)];
      assert.ok(delayMs >= fullMs / 2 && delayMs <= fullMs, `${delayMs} of ${fullMs} ms`);
      world.advance(delayMs);
    }
    const eager = worldOf();
    eager.push({ queue });
    for (const options of [{ uncounted: true }, { delayMs: 0 }]) {
      eager.nack(queue, eager.popOne(queue), options);
      assert.deepEqual(eager.counts(queue), [1, 0, 0, 0]);
    }
  });

  test("Q42: a dead letter follows its new queue, and a revive or move brings its overrides back", () => {
    const world = worldOf({ deadLetter: other });
    const task = world.push({ queue, name: "mail", maxDeliveries: 1, backoffMs: 9_000 });
    fail(world);
    world.nack(other, world.popOne(other), {});
    world.advance(1_000);
    const letter = must(world.peek(other)[0]);
    assert.deepEqual([letter.name, letter.maxDeliveries], ["mail", undefined]);
    assert.deepEqual(pluck(world.peek(queue, { state: "dead" }), "maxDeliveries"), [1]);
    world.do("queue.revive", { queue });
    fail(world);
    assert.deepEqual(world.counts(queue), [0, 0, 0, 0]);
    const to = "{jobs}.third";
    world.create({ queue: to });
    world.do("queue.move", { queue, task, to });
    fail(world, to);
    assert.deepEqual(world.counts(to), [0, 0, 0, 1]);
  });

  test("a full disk judges a nack by its task's own limit and back-off", () => {
    const outcome = errorOutcome("DISKFULL", "");
    const restriction = { outcome, isAtEnd: false, refusesFailures: true, leasesMaxCount: 9 };
    for (const [ofQueue, push, nack, expected] of [
      [20, { maxDeliveries: 1 }, { reason: "no" }, undefined],
      [1, { maxDeliveries: 5 }, { reason: "no" }, outcome],
      [20, { backoffMs: 1_000 }, {}, outcome],
      [20, { backoffMs: 1_000 }, { delayMs: 0 }, undefined],
    ] as const) {
      const world = worldOf({ maxDeliveries: ofQueue });
      world.push({ queue, ...push });
      const request = { queue, leases: world.pop(queue), ...nack };
      const admission = new DiskAdmission(restriction, world.replica.stack);
      assert.equal(
        admission.refusalOf([queueOperation("queue.nack", request, detached)]),
        expected,
      );
    }
  });

  test("bundled events keep mixed names, and keys of any length", () => {
    const world = worldOf({ keepMs: 60_000 });
    const labels = Array.from({ length: limits.bundleEventsCount + 3 }, (_, i) => ({
      ...(i % 3 > 0 && { name: `é${i % 5}` }),
      ...(i % 7 > 0 && { key: String(i).padStart(i < 60 ? 230 + i : 1_024, "k") }),
    }));
    const tasks = labels.map((each) => world.push({ queue, ...each }));
    world.do("queue.purge", { queue });
    world.restart();
    for (const [i, { name, key }] of labels.entries()) {
      const task = must(tasks[i]);
      const end = world.queues.read("queue.task", { queue, ...(key ? { key } : { task }) });
      assert.deepEqual([end.task, end.state, end.name, end.key], [task, "cancelled", name, key]);
    }
  });
});
