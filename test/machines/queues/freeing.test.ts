/** Deleting and purging free what a queue keeps, and need no memory themselves. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Operation } from "../../../src/machines/operation.ts";
import { eventReferences } from "../../../src/machines/queues/rows/event-rows.ts";
import { purgeOperation } from "../../../src/machines/queues/queue-operation.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../support/checks.ts";
import { write } from "../base-replica.ts";
import { QueueWorld, ask, codeOf, counted } from "./queue-world.ts";

const queue = "jobs";
const hourMs = 3_600_000;
const payload = "on disk";
const keeping = {
  implementation: "priority",
  keepMs: hourMs,
  keepValues: true,
  rate: 1_000,
  ratePeriodMs: hourMs,
} as const;
const refused = ask("queue.pause", { queue: "missing" });

function apply(world: QueueWorld, operation: Operation) {
  write(world.replica.writer, operation);
  return must(world.replica.commit(world.now)[0]);
}

function worldAt(level: number, slab?: Slab): QueueWorld {
  const world = new QueueWorld(slab);
  apply(world, levelOperation(level));
  apply(world, thresholdOperation(payload.length));
  world.create({ queue, ...keeping });
  return world;
}

/** Each task leaves itself, its notes, two events, a dedup id and a row of the rate window. */
function finish(world: QueueWorld, count: number, name = queue): number[] {
  return Array.from({ length: count }, () => {
    const task = world.push({ queue: name, payload, dedup: `${world.replica.moment.number}` });
    const leases = [world.popOne(name)];
    world.do("queue.ack", { queue: name, leases, result: Buffer.from(payload) });
    return task;
  });
}

const rowsOf = ({ queues }: QueueWorld): number =>
  queues.rowSlots().reduce((sum, { table }) => sum + table.count, 0);

const eventRowsOf = ({ replica }: QueueWorld): number =>
  must(replica.state.table(eventReferences.id)).count;

const eventsOf = (world: QueueWorld, after = 0, count = 1_000) =>
  world.queues.read("queue.events", { queue, after, count });

suite("what a deleted queue has kept", () => {
  test("Q24, P5, P8: is removed in slices, alike after restarts, and other queues keep theirs", () =>
    withLimits({ dueMaxRows: 3 }, async () => {
      const [steady, restarted] = [false, true].map((restarts) => {
        const world = worldAt(4);
        world.create({ queue: "other", ...keeping });
        finish(world, 2, "other");
        const before = rowsOf(world);
        finish(world, 5);
        world.push({ queue });
        world.do("queue.delete", { queue });
        world.create({ queue });
        const digests = [];
        while (world.queues.nextDue() <= world.now) {
          if (restarts) world.restart();
          world.step({ verb: "due" });
          digests.push(world.replica.state.digest);
        }
        assert.equal(rowsOf(world), before);
        assert.equal(world.replica.stack.values.liveBytes, 4 * payload.length);
        return digests;
      });
      assert.equal(steady?.length, 7);
      assert.deepEqual(restarted, steady);
    }));

  test("stays at feature level 3, and is removed after the upgrade", () => {
    for (const restarts of [false, true]) {
      const world = worldAt(3);
      finish(world, 2);
      world.do("queue.delete", { queue });
      const before = rowsOf(world);
      world.step({ verb: "due" });
      world.due();
      assert.equal(rowsOf(world), before);
      if (restarts) world.restart();
      apply(world, levelOperation(4));
      world.due();
      assert.equal(rowsOf(world), 1, "only the counter of queues is left");
    }
  });

  test("stays if the deletion is undone", () => {
    const world = worldAt(4);
    finish(world, 2);
    assert.equal(codeOf(world.group(ask("queue.delete", { queue }), refused)), "aborted 1 NOQUEUE");
    world.due();
    assert.equal(world.stats(queue).done, 2);
  });
});

suite("a purge of done tasks", () => {
  const request = { queue, state: "done" } as const;

  test("Q21, Q23: drops the tasks, results and events that a shorter keep time leaves", () => {
    const world = worldAt(4);
    const [task = 0] = finish(world, 3);
    world.push({ queue });
    world.do("queue.alter", { queue, keepMs: 1_000, keepValues: false });
    world.advance(5_000);
    assert.deepEqual(world.do("queue.purge", request), counted(3));
    assert.equal(world.queues.statusOf(queue, task), undefined);
    assert.equal(world.replica.stack.values.liveBytes, 0);
    assert.deepEqual(eventsOf(world), { events: [], last: 6, missed: 6 });
    assert.deepEqual(world.counts(queue), [1, 0, 0, 0]);
  });

  test("P8: works in slices, and spares later results and a new queue of that name", () =>
    withLimits({ sweepMaxRows: 4 }, async () => {
      const world = worldAt(4);
      finish(world, 3);
      const late = world.push({ queue });
      assert.deepEqual(world.do("queue.purge", request), { ...counted(2), next: 6 });
      const rest = purgeOperation(request, world.replica.moment.number, 6);
      world.drain(queue);
      assert.deepEqual(apply(world, rest), counted(1));
      assert.deepEqual(pluck(world.peek(queue, { state: "done" }), "task"), [late]);
      world.do("queue.delete", { queue });
      world.create({ queue, ...keeping });
      finish(world, 1);
      assert.deepEqual(apply(world, rest), counted(0));
    }));
});

/** Drops tasks of many kinds in many ways, and returns all that a client can then read. */
function dropMixedTasks(world: QueueWorld) {
  const tasks = Array.from({ length: 120 }, (_, index) => {
    world.replica.moment.number += index === 70 ? 2 ** 32 : 100;
    const key = index % 7 === 0 && { key: `key ${index % 91}`, ifExists: "replace" as const };
    const expiry = index % 3 === 0 && { expiryMs: 900 + 10 * index };
    return world.push({ queue, payload, priority: index % 5, ...key, ...expiry });
  });
  for (const [index, lease] of world.pop(queue, 9).entries())
    world.do("queue.nack", { queue, leases: [lease], dead: index > 2 });
  world.group(...tasks.map((task) => ask("queue.cancel", { queue, task })), refused);
  for (let step = 0; step < 30; step++) world.advance(50);
  world.do("queue.purge", { queue, state: "dead" });
  world.do("queue.purge", { queue });
  return () => ({
    pages: Array.from({ length: eventsOf(world).last }, (_, after) => eventsOf(world, after, 3)),
    ends: tasks.flatMap((task) => [0, 1].map((by) => world.queues.statusOf(queue, task + by))),
    keys: [0, 7, 35, 42, 84].map((key) =>
      world.queues.read("queue.task", { queue, key: `key ${key}` }),
    ),
  });
}

suite("the events of purged and expired tasks", () => {
  test("read the same from bundles as from rows, and never expire earlier", () =>
    withLimits({ bundleEventsCount: 4 }, async () => {
      const [plain, bundled] = [worldAt(3), worldAt(4)];
      const expected = dropMixedTasks(plain)();
      const read = dropMixedTasks(bundled);
      assert.ok(eventRowsOf(bundled) < eventRowsOf(plain) - 50, "most events are bundled");
      assert.deepEqual(read(), expected);
      bundled.restart();
      assert.deepEqual(read(), expected);
      for (const ms of [hourMs - 1_000, 1_000, 1_000]) {
        for (const world of [plain, bundled]) world.advance(ms);
        const longer = eventsOf(plain).missed - eventsOf(bundled).missed;
        assert.ok(longer >= 0 && longer < 4, `${longer} events stay longer`);
      }
      assert.equal(eventRowsOf(bundled), 1);
    }));

  test("share rows even if only a few tasks expire each second", () => {
    const world = worldAt(4);
    for (let count = 1; count <= limits.bundleEventsCount; count++)
      world.push({ queue, expiryMs: 500 * count });
    for (let count = 0; count < limits.bundleEventsCount; count++) world.advance(500);
    assert.equal(eventRowsOf(world), 3, "the counter, the bundle and the event empty");
  });

  test("P8: obey the limit of kept events, and go with a purge of done tasks", () =>
    withLimits({ bundleEventsCount: 4, keptEventsMaxCount: 9 }, async () => {
      const world = worldAt(4);
      for (let count = 0; count < 40; count++) world.push({ queue });
      world.do("queue.purge", { queue });
      assert.equal(eventsOf(world).events.length, 9);
      assert.deepEqual(world.do("queue.purge", { queue, state: "done" }), counted(0));
      assert.equal(eventRowsOf(world), 1);
    }));

  for (const [state, options] of [
    ["cancelled", {}],
    ["expired", { expiryMs: 1_000 }],
  ] as const)
    test(`P8: need less memory than their tasks, while a backlog is ${state}`, async () => {
      const world = worldAt(4, new Slab());
      const { replica } = world;
      const memoryBytes = () => replica.state.memoryBytes + replica.state.heap.bytes;
      const payloads = Array.from({ length: 1_000 }, () => Buffer.from(payload));
      for (let bulk = 0; bulk < 30; bulk++)
        world.do("queue.pushmany", { queue, payloads, ...options });
      const task = replica.moment.number - limits.sweepMaxRows;
      await replica.checkpoint();
      const before = memoryBytes();
      world.pass(1_000);
      while (world.stats(queue).waiting > 0) {
        world.step(state === "expired" ? { verb: "due" } : ask("queue.purge", { queue }));
        // Each new size of row begins a chunk of the slab.
        assert.ok(memoryBytes() <= before + 4 * 65_536, `${memoryBytes()} after ${before} bytes`);
      }
      assert.ok(memoryBytes() < before, "memory is freed");
      assert.equal(world.queues.statusOf(queue, task)?.state, state);
    });
});
