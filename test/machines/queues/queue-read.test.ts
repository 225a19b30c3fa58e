/**
 * Reads of queues, and the queue `default`. queues-random.test.ts compares every field of peek and
 * the totals with the model.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { Order } from "../../../src/machines/queues/order.ts";
import { PriorityOrder } from "../../../src/machines/queues/priority-order.ts";
import { queueResponse } from "../../../src/machines/queues/queue-response.ts";
import { RangeOrder } from "../../../src/machines/queues/range-order.ts";
import { pluck } from "../../support/checks.ts";
import { QueueWorld, changed, codeOf, counted, newWorld, start } from "./queue-world.ts";

type EachArguments = Parameters<Order["each"]>;

suite("queue reads", () => {
  test("peek lists delayed, leased and dead tasks by number, starting after a given task", () => {
    const world = newWorld({ maxDeliveries: 1 });
    const numbers = Array.from({ length: 3 }, () => world.push({ queue: "jobs", delayMs: 10 }));
    const peek = (state: "delayed" | "leased" | "dead", after = 0): number[] =>
      world.peek("jobs", { state, after }).map(({ task }) => task);
    assert.deepEqual(peek("delayed"), numbers);
    assert.deepEqual(peek("delayed", numbers[0]), numbers.slice(1));
    world.advance(10);
    const leased = world.pop("jobs", 3);
    assert.deepEqual(peek("leased", numbers[1]), numbers.slice(2));
    assert.deepEqual(peek("leased"), numbers);
    for (const task of leased) world.nack("jobs", task);
    assert.deepEqual(peek("dead"), numbers);
    assert.deepEqual(peek("dead", numbers[2]), []);
    assert.deepEqual(peek("leased"), []);
    const request = { queue: "jobs", state: "dead", count: 1 } as const;
    assert.equal(world.queues.read("queue.peek", request).tasks.length, 1);
  });

  test("peek pages through waiting tasks in delivery order", () => {
    const world = newWorld({ implementation: "priority" });
    const [a, b, c, d] = [5, 1, 5, 1].map((priority) => world.push({ queue: "jobs", priority }));
    const peek = (after = 0) => world.peek("jobs", { after, count: 2 }).map(({ task }) => task);
    assert.deepEqual([peek(), peek(d), peek(a), peek(c)], [[b, d], [a, c], [c], []]);
    world.pop("jobs", 1);
    assert.deepEqual(peek(b), [d, a]);
  });

  test("peek skips no waiting task when the task after which it continues has left", () => {
    const world = newWorld({ implementation: "priority" });
    const [a, b, c, d] = [5, 1, 1, 1].map((priority) => world.push({ queue: "jobs", priority }));
    const peek = (after = 0) => pluck(world.peek("jobs", { after }), "task");
    world.do("queue.move", { queue: "jobs", task: must(c), delayMs: 10 });
    assert.deepEqual(peek(c), [d, a]);
    // Its priority is unknown now, so the list begins again.
    world.do("queue.cancel", { queue: "jobs", task: must(c) });
    assert.deepEqual(peek(c), [b, d, a]);
  });

  test("peek of a FIFO queue continues after a task that is gone", () => {
    const world = newWorld();
    const [, b, c] = [0, 0, 0].map((priority) => world.push({ queue: "jobs", priority }));
    world.do("queue.cancel", { queue: "jobs", task: must(b) });
    assert.deepEqual(pluck(world.peek("jobs", { after: must(b) }), "task"), [c]);
  });

  for (const [type, { prototype }] of [
    [{ implementation: "priority" }, PriorityOrder],
    [{ implementation: "range", priorityMin: -100, priorityMax: 100 }, RangeOrder],
  ] as const)
    for (const order of ["lowest", "highest"] as const)
      test(`P8: a page of a ${type.implementation} queue visits only its own priorities, ${order} first`, (t) => {
        const world = newWorld({ ...type, order });
        for (let at = 0; at < 402; at++) world.push({ queue: "jobs", priority: (at % 201) - 100 });
        const all = pluck(world.peek("jobs", { count: 1_000 }), "task");
        const { each }: { each: Order["each"] } = prototype;
        let visits = 0;
        t.mock.method(prototype, "each", function (this: Order, ...[visit, from]: EachArguments) {
          each.call(this, (list) => (visits++, visit(list)), from);
        });
        for (const [at, after] of all.entries()) {
          const page = world.peek("jobs", { after, count: 2 });
          assert.deepEqual(pluck(page, "task"), all.slice(at + 1, at + 3));
        }
        assert.ok(visits <= 3 * all.length, `${visits} visits`);
      });

  test("P8: peek returns at most 4 MiB of payloads, but always at least one task", () => {
    const world = newWorld();
    for (let i = 0; i < 6; i++) world.push({ queue: "jobs", payload: "x".repeat(1_048_576) });
    assert.equal(world.peek("jobs").length, 4);
    assert.equal(world.peek("jobs", { count: 1 }).length, 1);
  });

  test("stats reports settings, counts, payload bytes and the push time of the next task", () => {
    const settings = {
      implementation: "range",
      order: "highest",
      priorityMin: -5,
      priorityMax: 2n ** 3n,
      maxSize: 10,
      maxPayloadBytes: 64,
      leaseMs: 1_000,
      maxDeliveries: 0,
      deadLetter: "{jobs}.dead",
      dedupMs: 0,
    } as const;
    const world = newWorld(settings);
    world.pass(5);
    world.push({ queue: "jobs", payload: "four", priority: 8 });
    world.pass(5);
    world.push({ queue: "jobs", payload: "elevenbytes", priority: 1, delayMs: 1 });
    world.do("queue.pause", { queue: "jobs" });
    assert.deepEqual(world.stats("jobs"), {
      ...settings,
      queue: "jobs",
      priorityMax: 8,
      paused: true,
      createdAtMs: start,
      waiting: 1,
      delayed: 1,
      leased: 0,
      dead: 0,
      payloadBytes: 15,
      nextPushedAtMs: start + 5,
    });
  });

  test("list pages through all queues in name order", () => {
    const world = new QueueWorld();
    for (const queue of ["b", "a", "c", "B"]) world.create({ queue });
    const list = (after: string | undefined, count: number): string[] =>
      world.queues
        .read("queue.list", after === undefined ? { count } : { after, count })
        .queues.map(({ queue }) => queue);
    assert.deepEqual(list(undefined, 3), ["B", "a", "b"]);
    assert.deepEqual(list("b", 3), ["c"]);
    assert.deepEqual(list("aa", 1), ["b"]);
    world.do("queue.delete", { queue: "a" });
    assert.deepEqual(list(undefined, 9), ["B", "b", "c"]);
  });
});

suite("the queue `default`", () => {
  test("Q21: the default queue reads as empty until its first write creates it", () => {
    const world = new QueueWorld();
    assert.deepEqual(world.counts("default"), [0, 0, 0, 0]);
    assert.deepEqual(world.peek("default"), []);
    assert.equal(world.stats("default").implementation, "priority");
    assert.deepEqual(world.queues.read("queue.list", {}).queues, []);
    assert.deepEqual(world.pop("default"), []);
    assert.equal(world.queues.read("queue.list", {}).queues.length, 1);
    world.push({ queue: "default", priority: -(2n ** 63n), payload: "x" });
    assert.deepEqual(world.drain("default"), ["x"]);
  });

  test("ack, purge, revive, resume and delete do not create the default queue, but pause does", () => {
    const world = new QueueWorld();
    const lease = { task: 1, lease: 1 };
    assert.equal(codeOf(world.do("queue.ack", { queue: "default", leases: [lease] })), "LEASELOST");
    assert.deepEqual(world.do("queue.purge", { queue: "default" }), counted(0));
    assert.deepEqual(world.do("queue.revive", { queue: "default" }), counted(0));
    assert.deepEqual(world.do("queue.resume", { queue: "default" }), changed(false));
    assert.deepEqual(world.do("queue.delete", { queue: "default" }), changed(false));
    assert.equal(world.queues.totals.queues, 0);
    assert.deepEqual(world.do("queue.pause", { queue: "default" }), changed(true));
    assert.equal(world.queues.totals.queues, 1);
  });

  test("the default queue can be deleted and is recreated on its next use", () => {
    const world = new QueueWorld();
    world.push({ queue: "default" });
    assert.deepEqual(world.do("queue.delete", { queue: "default" }), changed(true));
    assert.deepEqual(world.pop("default"), []);
  });
});

test("building a queue response from the wrong kind of outcome fails an assertion", () => {
  assert.throws(() => queueResponse("queue.push", { kind: "done" }), /unexpected outcome done/);
});
