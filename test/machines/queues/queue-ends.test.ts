/** Dead tasks, revival, expiry and deduplication. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { pluck } from "../../support/checks.ts";
import { QueueWorld, codeOf, fail, newWorld } from "./queue-world.ts";

const withDeadLetters = { implementation: "priority", deadLetter: "{jobs}.dead" } as const;

suite("a task that fails its last delivery (P4)", () => {
  test("Q18: the last nack moves the task to the dead-letter queue and resets its deliveries", () => {
    const world = newWorld({ ...withDeadLetters, maxDeliveries: 2 });
    const number = world.push({ queue: "jobs", payload: "bad", priority: -7, expiryMs: 60_000 });
    fail(world);
    const before = world.replica.moment.number;
    fail(world);
    assert.equal(world.replica.moment.number, before + 2, "a pop and a nack");
    assert.deepEqual(world.counts("jobs"), [0, 0, 0, 0]);
    const tasks = world.peek("{jobs}.dead");
    assert.deepEqual(pluck(tasks, "task"), [number]);
    const { priority, deliveries, expiresAtMs, payload } = must(tasks[0]);
    assert.deepEqual([priority, deliveries, expiresAtMs, String(payload)], [-7, 0, 0, "bad"]);
    world.restart();
    world.ack("{jobs}.dead", world.popOne("{jobs}.dead"));
  });

  test("Q11: a task also dies when its last lease expires or its holder disconnects", () => {
    const world = newWorld({ maxDeliveries: 1, leaseMs: 1_000, deadLetter: "{jobs}.dead" });
    const owner = { node: 1, incarnation: 1, connection: 1 };
    world.push({ queue: "jobs", payload: "a" });
    world.push({ queue: "jobs", payload: "b" });
    world.popOne("jobs");
    world.popOne("jobs", owner);
    world.step({ verb: "disconnected", owner });
    assert.deepEqual(world.counts("{jobs}.dead"), [1, 0, 0, 0]);
    world.advance(1_000);
    assert.deepEqual(world.drain("{jobs}.dead"), ["a", "b"]);
  });

  test("Q19: a dead-letter queue ignores its size limits and adjusts an out-of-range priority", () => {
    const world = newWorld({ ...withDeadLetters, maxDeliveries: 1 });
    world.create({
      queue: "{jobs}.dead",
      implementation: "range",
      priorityMin: 3,
      priorityMax: 5,
      maxSize: 0,
      maxPayloadBytes: 0,
    });
    for (const priority of [4, 9, -9]) {
      world.push({ queue: "jobs", priority, payload: "x" });
      fail(world);
    }
    const tasks = world.peek("{jobs}.dead");
    assert.deepEqual(pluck(tasks, "priority"), [3, 3, 4]);
  });

  test("Q19: a fifo dead-letter queue resets the priority to 0, and a deleted one is recreated", () => {
    const world = newWorld({ ...withDeadLetters, maxDeliveries: 1 });
    world.create({ queue: "{jobs}.dead" });
    world.push({ queue: "jobs", priority: 4 });
    fail(world);
    assert.equal(world.popOne("{jobs}.dead").priority, 0);
    world.do("queue.delete", { queue: "{jobs}.dead" });
    world.due();
    world.push({ queue: "jobs", priority: 4 });
    fail(world);
    assert.equal(world.stats("{jobs}.dead").implementation, "priority");
    assert.equal(world.popOne("{jobs}.dead").priority, 4);
  });

  test("Q20: without a dead-letter queue, a dead task stays visible, undelivered and unexpired", () => {
    const world = newWorld({ maxDeliveries: 2 });
    const number = world.push({ queue: "jobs", payload: "bad", expiryMs: 1_000 });
    fail(world);
    fail(world);
    assert.deepEqual(world.counts("jobs"), [0, 0, 0, 1]);
    world.advance(5_000);
    assert.deepEqual(world.pop("jobs"), []);
    const tasks = world.peek("jobs", { state: "dead" });
    assert.deepEqual(
      tasks.map(({ task, deliveries }) => [task, deliveries]),
      [[number, 2]],
    );
  });

  test("Q11: with maxDeliveries 0, a task never dies", () => {
    const world = newWorld({ maxDeliveries: 0 });
    world.push({ queue: "jobs" });
    for (let i = 0; i < 50; i++) fail(world);
    assert.equal(world.popOne("jobs").deliveries, 51);
  });

  test("one operation kills tasks of several queues and creates each dead-letter queue", () => {
    const world = new QueueWorld();
    const queues = ["a", "b", "c"];
    for (const queue of queues) {
      world.create({ queue, maxDeliveries: 1, deadLetter: `{${queue}}.dead`, leaseMs: 1_000 });
      world.push({ queue, payload: queue });
      world.popOne(queue);
    }
    world.pass(1_000);
    world.step({ verb: "due" });
    world.restart();
    for (const queue of queues) assert.deepEqual(world.drain(`{${queue}}.dead`), [queue]);
  });
});

suite("revive", () => {
  test("Q20: revive returns one or all dead tasks to their old places and resets deliveries", () => {
    const world = newWorld({ maxDeliveries: 1 });
    const numbers = ["a", "b", "c"].map((payload) => world.push({ queue: "jobs", payload }));
    for (let i = 0; i < 3; i++) fail(world);
    world.push({ queue: "jobs", payload: "d" });
    const one = { queue: "jobs", task: must(numbers[1]) };
    assert.deepEqual(world.do("queue.revive", one), { kind: "count", count: 1 });
    assert.deepEqual(world.do("queue.revive", one), { kind: "count", count: 0 });
    assert.deepEqual(world.counts("jobs"), [2, 0, 0, 2]);
    assert.deepEqual(world.do("queue.revive", { queue: "jobs" }), { kind: "count", count: 2 });
    const tasks = world.pop("jobs", 9);
    assert.deepEqual(pluck(tasks, "deliveries"), [1, 1, 1, 1]);
    assert.deepEqual(pluck(tasks, "payload").map(String), ["a", "b", "c", "d"]);
  });

  test("revive ignores the queue's maxSize", () => {
    const world = newWorld({ maxDeliveries: 1, maxSize: 1 });
    for (let i = 0; i < 3; i++) {
      world.push({ queue: "jobs" });
      fail(world);
    }
    assert.deepEqual(world.do("queue.revive", { queue: "jobs" }), { kind: "count", count: 3 });
    assert.equal(
      codeOf(world.do("queue.push", { queue: "jobs", payload: Buffer.alloc(0) })),
      "QUEUEFULL",
    );
  });
});

suite("expiry", () => {
  test("Q17: drops a waiting or delayed task at its expiry, and not a millisecond earlier", () => {
    const world = newWorld();
    world.push({ queue: "jobs", expiryMs: 500 });
    world.push({ queue: "jobs", expiryMs: 500, delayMs: 800 });
    world.push({ queue: "jobs", payload: "stays" });
    world.pass(499);
    world.step({ verb: "due" });
    assert.deepEqual(world.counts("jobs"), [2, 1, 0, 0]);
    world.advance(1);
    assert.deepEqual(world.counts("jobs"), [1, 0, 0, 0]);
  });

  test("Q17: does not deliver an expired task, even before its row is dropped", () => {
    const world = newWorld();
    world.push({ queue: "jobs", expiryMs: 500 });
    world.push({ queue: "jobs", payload: "stays" });
    world.pass(500);
    assert.deepEqual(world.drain("jobs"), ["stays"]);
    assert.equal(world.replica.state.table(4)?.count, 0);
  });

  test("Q17: an expired task can be acknowledged by its holder, but is dropped if it returns", () => {
    const world = newWorld();
    world.push({ queue: "jobs", expiryMs: 500 });
    world.push({ queue: "jobs", expiryMs: 500 });
    const [a, b] = world.pop("jobs", 2);
    world.advance(600);
    assert.deepEqual(world.counts("jobs"), [0, 0, 2, 0]);
    world.ack("jobs", must(a));
    world.nack("jobs", must(b), { delayMs: 1 });
    assert.deepEqual(world.counts("jobs"), [0, 0, 0, 0]);
  });
});

suite("dedup ids (P3)", () => {
  test("Q15: a duplicate push changes nothing and returns the first task, even if that is done", () => {
    const world = newWorld({ maxSize: 1 });
    const number = world.push({ queue: "jobs", payload: "first", dedup: "order 1" });
    const push = { queue: "jobs", payload: Buffer.from("second"), dedup: "order 1" };
    const duplicate = { kind: "pushed", task: number, duplicate: true };
    const { digest } = world.replica.state;
    assert.deepEqual(world.do("queue.push", push), duplicate);
    assert.equal(world.replica.state.digest, digest);
    assert.deepEqual(world.drain("jobs"), ["first"]);
    world.restart();
    assert.deepEqual(world.do("queue.push", push), duplicate);
    assert.deepEqual(world.drain("jobs"), []);
  });

  test("Q15: a dedup id lasts exactly the queue's window, whenever its row is dropped", () => {
    for (const handles of [true, false]) {
      const world = newWorld({ dedupMs: 1_000 });
      world.push({ queue: "jobs", dedup: "x", payload: "1" });
      world.pass(999);
      if (handles) world.due();
      const request = { queue: "jobs", payload: Buffer.from("2"), dedup: "x" };
      const again = world.do("queue.push", request);
      assert.ok(again.kind === "pushed" && again.duplicate);
      world.pass(1);
      if (handles) world.due();
      world.push({ queue: "jobs", dedup: "x", payload: "3" });
      assert.deepEqual(world.drain("jobs"), ["1", "3"]);
      world.advance(1_000);
      assert.equal(world.replica.state.table(6)?.count, 0);
    }
  });

  test("dedup ids belong to one queue and are lost when the queue is deleted", () => {
    const world = newWorld();
    world.create({ queue: "mail" });
    world.push({ queue: "jobs", dedup: "x", payload: "1" });
    world.push({ queue: "mail", dedup: "x", payload: "1" });
    world.do("queue.delete", { queue: "jobs" });
    world.create({ queue: "jobs" });
    world.push({ queue: "jobs", dedup: "x", payload: "2" });
    assert.deepEqual(world.drain("jobs"), ["2"]);
  });

  test("Q16: stores no dedup id for a rejected push, or when the window is 0", () => {
    const world = newWorld({ maxPayloadBytes: 1 });
    const request = { queue: "jobs", payload: Buffer.from("long"), dedup: "x" };
    assert.equal(codeOf(world.do("queue.push", request)), "PAYLOADTOOLARGE");
    world.push({ queue: "jobs", dedup: "x", payload: "s" });
    world.do("queue.alter", { queue: "jobs", dedupMs: 0 });
    world.push({ queue: "jobs", dedup: "y" });
    world.push({ queue: "jobs", dedup: "y" });
    assert.deepEqual(world.counts("jobs"), [3, 0, 0, 0]);
  });
});
