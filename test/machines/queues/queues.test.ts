/** The verbs of queues (docs/reference/queues-and-sessions.md#queues). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { slotOfName } from "../../../src/slots/slots.ts";
import { changed, codeOf, counted, newWorld, settled, start } from "./queue-world.ts";

const owner = { node: 1, incarnation: 7, connection: 3 };

suite("push, pop, ack", () => {
  test("pop delivers a task with its payload, push time and lease, and ack removes it", () => {
    const world = newWorld();
    const number = world.push({ queue: "jobs", payload: "hello" });
    world.pass(10);
    const [task] = world.pop("jobs");
    assert.deepEqual(task, {
      task: number,
      lease: number + 1,
      priority: 0,
      deliveries: 1,
      pushedAtMs: start,
      leaseMs: limits.leaseDefaultMs,
      leaseEndsAtMs: start + 10 + limits.leaseDefaultMs,
      payload: Buffer.from("hello"),
      uid: `${slotOfName("jobs")}-${start}-${number}`,
    });
    assert.deepEqual(world.counts("jobs"), [0, 0, 1, 0]);
    world.ack("jobs", must(task));
    assert.deepEqual(world.counts("jobs"), [0, 0, 0, 0]);
    assert.equal(world.replica.state.table(4)?.count, 0);
    assert.equal(world.replica.state.table(5)?.count, 0);
  });

  test("pop returns the requested number of tasks, or all that are waiting if fewer", () => {
    const world = newWorld();
    for (let i = 0; i < 5; i++) world.push({ queue: "jobs", payload: `${i}` });
    assert.equal(world.pop("jobs", 3).length, 3);
    assert.equal(world.pop("jobs", 3).length, 2);
    assert.equal(world.pop("jobs", 3).length, 0);
  });

  test("P8: pop returns at most 4 MiB of payloads", () => {
    const world = newWorld();
    const payload = "x".repeat(limits.valueMaxBytes);
    for (let i = 0; i < 6; i++) world.push({ queue: "jobs", payload });
    assert.equal(world.pop("jobs", 6).length, 4);
    assert.equal(world.pop("jobs", 6).length, 2);
  });

  test("a delivered payload is a copy that later operations do not overwrite", () => {
    const world = newWorld();
    world.push({ queue: "jobs", payload: "before" });
    const task = world.popOne("jobs");
    world.ack("jobs", task);
    for (let i = 0; i < 50; i++) world.push({ queue: "jobs", payload: "after!" });
    assert.equal(Buffer.from(task.payload).toString(), "before");
  });

  test("Q3: one lost lease fails with LEASELOST; a bulk ack settles the rest and lists lost ones", () => {
    const world = newWorld();
    for (let i = 0; i < 3; i++) world.push({ queue: "jobs" });
    const tasks = world.pop("jobs", 3);
    const [a, b, c] = [must(tasks[0]), must(tasks[1]), must(tasks[2])];
    const wrong = { task: b.task, lease: b.lease + 1 };
    assert.equal(codeOf(world.do("queue.ack", { queue: "jobs", leases: [wrong] })), "LEASELOST");
    assert.deepEqual(
      world.do("queue.ack", { queue: "jobs", leases: [a, wrong, c, c] }),
      settled(2, [b.task, c.task], 0),
    );
    assert.deepEqual(world.counts("jobs"), [0, 0, 1, 0]);
  });

  test("a lease is valid only in the queue that granted it", () => {
    const world = newWorld();
    world.create({ queue: "mail" });
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs");
    for (const verb of ["queue.ack", "queue.nack", "queue.extend", "queue.check"] as const)
      assert.equal(codeOf(world.do(verb, { queue: "mail", leases: [task] })), "LEASELOST", verb);
    world.ack("jobs", task);
  });

  test("Q8, P4: a lease is invalid after its expiry, a nack, an ack or the queue's deletion", () => {
    const world = newWorld();
    const lost = (lease: { task: number; lease: number }): string =>
      codeOf(world.do("queue.ack", { queue: "jobs", leases: [lease] }));
    world.push({ queue: "jobs" });
    const ended = world.popOne("jobs");
    world.advance(limits.leaseDefaultMs);
    assert.equal(lost(ended), "LEASELOST");
    const given = world.popOne("jobs");
    world.nack("jobs", given);
    assert.equal(lost(given), "LEASELOST");
    const acked = world.popOne("jobs");
    assert.equal(acked.deliveries, 3, "the ended lease and the nack both counted");
    world.ack("jobs", acked);
    assert.equal(lost(acked), "LEASELOST");
    world.push({ queue: "jobs" });
    const orphan = world.popOne("jobs");
    world.do("queue.delete", { queue: "jobs" });
    assert.equal(lost(orphan), "NOQUEUE");
    world.create({ queue: "jobs" });
    assert.equal(lost(orphan), "LEASELOST");
  });
});

suite("leases (P4)", () => {
  test("Q9, P4: redelivers a task when its lease expires, never earlier, and counts the delivery", () => {
    const world = newWorld({ leaseMs: 5_000 });
    const number = world.push({ queue: "jobs" });
    const first = world.popOne("jobs");
    world.pass(4_999);
    world.step({ verb: "due" });
    assert.deepEqual(world.pop("jobs"), []);
    world.advance(1);
    const again = world.popOne("jobs");
    assert.deepEqual([again.task, again.deliveries], [number, 2]);
    assert.notEqual(again.lease, first.lease);
  });

  test("pop can override the queue's lease duration", () => {
    const world = newWorld();
    world.push({ queue: "jobs" });
    const [task] = world.pop("jobs", 1, owner, 100);
    assert.equal(must(task).leaseEndsAtMs, start + 100);
    world.advance(100);
    assert.deepEqual(world.counts("jobs"), [1, 0, 0, 0]);
  });

  test("extend restarts the lease timeout and keeps the holder", () => {
    const world = newWorld({ leaseMs: 1_000 });
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs", owner);
    world.pass(900);
    const extended = world.do("queue.extend", { queue: "jobs", leases: [task] });
    assert.deepEqual(extended, settled(1, [], start + 1_900));
    world.do("queue.extend", { queue: "jobs", leases: [task], leaseMs: 60_000 });
    world.advance(50_000);
    assert.equal(codeOf(world.do("queue.check", { queue: "jobs", leases: [task] })), "settled");
    assert.deepEqual(world.step({ verb: "disconnected", owner }), counted(1));
    assert.deepEqual(world.counts("jobs"), [1, 0, 0, 0]);
  });

  test("checking a lease does not change the state", () => {
    const world = newWorld();
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs");
    const { digest } = world.replica.state;
    assert.equal(
      codeOf(world.do("queue.check", { queue: "jobs", leases: [task, task] })),
      "settled",
    );
    assert.equal(world.replica.state.digest, digest);
  });

  test("the next deadline is the earliest end of a lease, delay, expiry or dedup window", () => {
    const world = newWorld();
    const { stack } = world.replica;
    assert.equal(stack.nextDue(), Infinity);
    world.push({ queue: "jobs", dedup: "x" });
    assert.equal(stack.nextDue(), start + limits.dedupDefaultMs);
    world.popOne("jobs");
    assert.equal(stack.nextDue(), start + limits.leaseDefaultMs);
    world.push({ queue: "jobs", delayMs: 20_000 });
    assert.equal(stack.nextDue(), start + 20_000);
    world.push({ queue: "jobs", expiryMs: 10_000 });
    assert.equal(stack.nextDue(), start + 10_000);
  });
});

suite("nack", () => {
  test("a task nacked with a delay is redelivered when the delay ends, not before", () => {
    const world = newWorld();
    world.push({ queue: "jobs" });
    world.nack("jobs", world.popOne("jobs"), { delayMs: 700 });
    assert.deepEqual(world.counts("jobs"), [0, 1, 0, 0]);
    world.pass(699);
    world.step({ verb: "due" });
    assert.deepEqual(world.pop("jobs"), []);
    world.advance(1);
    assert.equal(world.popOne("jobs").deliveries, 2);
  });

  test("Q10: an uncounted nack does not count towards maxDeliveries", () => {
    const world = newWorld({ maxDeliveries: 1 });
    world.push({ queue: "jobs" });
    for (let i = 0; i < 3; i++) {
      const task = world.popOne("jobs");
      assert.equal(task.deliveries, 1);
      world.nack("jobs", task, { uncounted: true });
    }
    assert.deepEqual(world.counts("jobs"), [1, 0, 0, 0]);
    assert.equal(world.replica.state.table(5)?.count, 0, "no delivery row remains");
  });
});

suite("pause", () => {
  test("Q22: a paused queue delivers no tasks but still accepts pushes and acks", () => {
    const world = newWorld({ leaseMs: 1_000 });
    world.push({ queue: "jobs", payload: "a" });
    world.push({ queue: "jobs", payload: "b" });
    const task = world.popOne("jobs");
    assert.deepEqual(world.do("queue.pause", { queue: "jobs" }), changed(true));
    assert.deepEqual(world.do("queue.pause", { queue: "jobs" }), changed(false));
    assert.deepEqual(world.pop("jobs", 5), []);
    assert.equal(world.queues.readyCount("jobs"), 0);
    world.push({ queue: "jobs", payload: "c" });
    world.ack("jobs", task);
    world.restart();
    assert.deepEqual(world.pop("jobs", 5), []);
    assert.deepEqual(world.do("queue.resume", { queue: "jobs" }), changed(true));
    assert.equal(world.queues.readyCount("jobs"), 2);
    assert.deepEqual(world.drain("jobs"), ["b", "c"]);
  });
});

suite("onReady", () => {
  test("calls onReady for every way in which a task becomes ready", () => {
    const world = newWorld({ leaseMs: 1_000, maxDeliveries: 3 });
    const told: string[] = [];
    world.queues.onReady = (queue) => told.push(queue);
    const queue = "jobs";
    const steps: readonly (readonly [string, () => unknown, boolean])[] = [
      ["pushed", () => world.push({ queue }), true],
      ["given back", () => world.nack(queue, world.popOne(queue)), true],
      ["handed out", () => world.popOne(queue, owner), false],
      ["owner gone", () => world.step({ verb: "disconnected", owner }), true],
      ["delayed", () => world.push({ queue, delayMs: 10 }), false],
      ["delay over", () => world.advance(10), true],
      ["both handed out", () => world.pop(queue, 2), false],
      ["leases over: one task waits, the other is dead", () => world.advance(1_000), true],
      ["revived", () => world.do("queue.revive", { queue }), true],
      ["paused", () => world.do("queue.pause", { queue }), false],
      ["pushed while paused", () => world.push({ queue }), false],
      ["resumed", () => world.do("queue.resume", { queue }), true],
    ];
    for (const [name, step, isTold] of steps) {
      step();
      assert.deepEqual(told.splice(0), isTold ? [queue] : [], name);
    }
  });

  test("calls onReady for the dead-letter queue when a task moves there", () => {
    const world = newWorld({ maxDeliveries: 1, deadLetter: "{jobs}.dead" });
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs");
    const told: string[] = [];
    world.queues.onReady = (queue) => told.push(queue);
    world.nack("jobs", task);
    assert.deepEqual(told, ["{jobs}.dead"]);
  });
});
