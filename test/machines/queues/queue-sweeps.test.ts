/** Work in bounded slices: purge, revive, deletion, and the release of an owner's tasks. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import { purgeOperation, reviveOperation } from "../../../src/machines/queues/queue-operation.ts";
import { type QueueWorld, codeOf, counted, fail, newWorld } from "./queue-world.ts";
import { write } from "../base-replica.ts";

suite("purge", () => {
  test("Q23: purge drops waiting and delayed tasks, and keeps leased and dead ones", () => {
    const world = newWorld({ maxDeliveries: 1 });
    world.push({ queue: "jobs" });
    fail(world);
    world.push({ queue: "jobs" });
    const held = world.popOne("jobs");
    world.push({ queue: "jobs" });
    world.push({ queue: "jobs", delayMs: 5 });
    assert.deepEqual(world.do("queue.purge", { queue: "jobs" }), counted(2));
    assert.deepEqual(world.counts("jobs"), [0, 0, 1, 1]);
    assert.deepEqual(world.do("queue.purge", { queue: "jobs", state: "dead" }), counted(1));
    world.ack("jobs", held);
    assert.equal(world.replica.state.table(5)?.count, 0);
  });

  test("P8: purge works in bounded slices and keeps tasks pushed after it began", () => {
    const world = newWorld({ implementation: "priority" });
    const count = limits.sweepMaxRows * 2 + 5;
    for (let i = 0; i < count; i++)
      world.push({ queue: "jobs", priority: i % 3, ...(i % 2 === 0 ? { delayMs: 9 } : {}) });
    const upTo = world.replica.moment.number;
    const dropped: number[] = [];
    do {
      world.push({ queue: "jobs", payload: "new", priority: -1 });
      dropped.push(applyCount(world, purgeOperation({ queue: "jobs" }, upTo)));
    } while (dropped.at(-1) === limits.sweepMaxRows);
    assert.deepEqual(dropped, [limits.sweepMaxRows, limits.sweepMaxRows, 5]);
    assert.deepEqual(world.drain("jobs"), ["new", "new", "new"]);
  });

  test("P8: revive works in bounded slices and skips tasks pushed after it began", () => {
    const world = newWorld({ maxDeliveries: 1 });
    const count = limits.sweepMaxRows + 7;
    for (let i = 0; i < count; i++) {
      world.push({ queue: "jobs" });
      fail(world);
    }
    const upTo = world.replica.moment.number;
    assert.equal(applyCount(world, reviveOperation({ queue: "jobs" }, upTo)), limits.sweepMaxRows);
    fail(world);
    world.push({ queue: "jobs" });
    assert.equal(applyCount(world, reviveOperation({ queue: "jobs" }, upTo)), 8);
  });
});

/** Applies an internal operation and returns its count. */
function applyCount(world: QueueWorld, operation: ReturnType<typeof purgeOperation>): number {
  write(world.replica.writer, operation);
  const outcome = must(world.replica.commit()[0]);
  assert.ok(outcome.kind === "count", codeOf(outcome));
  return outcome.count;
}

suite("deleting a queue", () => {
  test("Q24, P8: delete frees the name immediately and drops tasks in slices, across a restart", () => {
    const world = newWorld({ implementation: "priority", maxDeliveries: 1 });
    const count = limits.dueMaxRows + 100;
    for (let i = 0; i < count; i++)
      world.push({ queue: "jobs", priority: i % 5, ...(i % 3 === 0 ? { delayMs: 10 } : {}) });
    fail(world);
    world.pop("jobs", 10, { node: 1, incarnation: 1, connection: 1 });
    world.do("queue.delete", { queue: "jobs" });
    assert.equal(world.queues.readyCount("jobs"), 0);
    assert.deepEqual(world.queues.totals, {
      waiting: 0,
      delayed: 0,
      leased: 0,
      dead: 0,
      queues: 0,
    });
    world.create({ queue: "jobs" });
    world.push({ queue: "jobs", payload: "new" });
    const tasks = (): number => must(world.replica.state.table(4)).count;
    assert.equal(tasks(), count + 1);
    assert.equal(world.replica.stack.nextDue(), world.now, "cleanup is due immediately");
    world.step({ verb: "due" });
    assert.equal(tasks(), 101);
    world.restart();
    assert.equal(world.replica.stack.nextDue(), world.now);
    world.due();
    assert.equal(tasks(), 1);
    assert.deepEqual(world.drain("jobs"), ["new"]);
    assert.equal(world.replica.state.table(5)?.count, 0);
  });

  test("P5: drops a deleted queue's tasks in number order, with or without a restart", () => {
    const worlds = [newWorld(), newWorld()];
    for (const world of worlds) {
      for (let i = 0; i < limits.dueMaxRows + 3; i++)
        world.push({ queue: "jobs", payload: `${i}` });
      const [first] = world.pop("jobs", 5);
      world.nack("jobs", must(first));
      world.do("queue.delete", { queue: "jobs" });
    }
    must(worlds[1]).restart();
    for (const world of worlds) world.step({ verb: "due" });
    const [a, b] = worlds.map((world) => world.replica.state.digest);
    assert.equal(a, b);
    const left: number[] = [];
    const table = must(must(worlds[0]).replica.state.table(4));
    table.each((address) =>
      left.push(table.slab.buffer(address).readDoubleLE(table.keyStart(address))),
    );
    assert.deepEqual(
      left.sort((x, y) => x - y),
      [1_026, 1_027, 1_028],
    );
  });

  test("Q24: releasing a leased task of a deleted queue drops it without a dead letter", () => {
    const world = newWorld({ maxDeliveries: 1, deadLetter: "{jobs}.dead" });
    const owner = { node: 1, incarnation: 1, connection: 1 };
    world.push({ queue: "jobs" });
    world.popOne("jobs", owner);
    world.do("queue.delete", { queue: "jobs" });
    assert.deepEqual(world.step({ verb: "disconnected", owner }), counted(1));
    assert.equal(world.replica.state.table(4)?.count, 0);
    assert.deepEqual(world.queues.read("queue.list", {}).queues, [], "no dead-letter queue");
    assert.equal(world.replica.stack.nextDue(), Infinity);
  });
});

suite("task owners (P4)", () => {
  const a: Owner = { node: 1, incarnation: 5, connection: 1 };
  const b: Owner = { node: 1, incarnation: 5, connection: 2 };
  const old: Owner = { node: 1, incarnation: 4, connection: 1 };
  const elsewhere: Owner = { node: 2, incarnation: 4, connection: 1 };

  function held(): QueueWorld {
    const world = newWorld();
    for (const owner of [a, b, old, elsewhere]) {
      world.push({
        queue: "jobs",
        payload: `${owner.node}/${owner.incarnation}/${owner.connection}`,
      });
      world.popOne("jobs", owner);
    }
    world.push({ queue: "jobs", payload: "detached" });
    world.popOne("jobs");
    return world;
  }

  test("a disconnect immediately releases the tasks of that connection and no others", () => {
    const world = held();
    world.restart();
    assert.deepEqual(world.step({ verb: "disconnected", owner: a }), counted(1));
    assert.deepEqual(world.drain("jobs"), ["1/5/1"]);
    assert.deepEqual(world.step({ verb: "disconnected", owner: a }), counted(0));
  });

  test("Q28: a node restart releases the tasks held by that node's earlier runs", () => {
    const world = held();
    assert.deepEqual(world.step({ verb: "restarted", node: 1, run: 6 }), counted(3));
    assert.deepEqual(world.drain("jobs"), ["1/5/1", "1/5/2", "1/4/1"]);
    assert.deepEqual(world.step({ verb: "restarted", node: 2, run: 4 }), counted(0));
    assert.deepEqual(world.counts("jobs"), [0, 0, 2, 0]);
  });

  test("P8: releasing more tasks than fit in one slice takes several operations", () => {
    const world = newWorld();
    for (let i = 0; i < limits.sweepMaxRows + 9; i++) world.push({ queue: "jobs" });
    for (let i = 0; i < 2; i++) world.pop("jobs", limits.takeMaxCount, a);
    const release = { verb: "disconnected", owner: a } as const;
    assert.deepEqual(world.step(release), counted(limits.sweepMaxRows));
    assert.deepEqual(world.step(release), counted(9));
    assert.deepEqual(world.counts("jobs"), [limits.sweepMaxRows + 9, 0, 0, 0]);
  });
});
