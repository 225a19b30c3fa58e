/**
 * Regression tests for queue defects of TaskFlux, one of the projects that Truba is based on. The
 * numbers in the titles identify the defects.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import { queueOperation } from "../../../src/machines/queues/queue-operation.ts";
import { CheckedSlab } from "../../state/checked-slab.ts";
import { codeOf, newWorld, QueueReplica, QueueWorld, start, textOf } from "./queue-world.ts";
import { cpuMsOf } from "../../support/durations.ts";

/** Validates the creation of a range queue. Throws if the range is invalid. */
function create(priorityMin: number | bigint, priorityMax: number | bigint): void {
  const request = { queue: "q", implementation: "range", priorityMin, priorityMax } as const;
  queueOperation("queue.create", request, detached);
}

suite("TaskFlux defects that Truba must not have", () => {
  test("defect 1: the creation and deletion of a queue survive a restart", () => {
    const world = newWorld({
      queue: "orders",
      implementation: "range",
      priorityMin: 0,
      priorityMax: 3,
    });
    world.create({ queue: "old" });
    world.do("queue.delete", { queue: "old" });
    world.restart();
    world.push({ queue: "orders", priority: 3, payload: "x" });
    const push = { queue: "old", payload: Buffer.alloc(0) };
    assert.equal(codeOf(world.do("queue.push", push)), "NOQUEUE");
    world.restart();
    assert.deepEqual(world.drain("orders"), ["x"]);
  });

  test("defect 1: replaying the same log produces the same queues", () => {
    const steps = [
      { verb: "queue.create", request: { queue: "orders" } },
      { verb: "queue.push", request: { queue: "orders", payload: Buffer.from("x") } },
      { verb: "queue.delete", request: { queue: "orders" } },
      { verb: "queue.push", request: { queue: "orders", payload: Buffer.from("y") } },
    ] as const;
    const replicas = [new QueueReplica(1), new QueueReplica(2)];
    const [first, second] = replicas.map((replica) => textOf(replica.apply(start, steps)));
    assert.equal(first, second);
    assert.equal(must(replicas[0]).state.digest, must(replicas[1]).state.digest);
  });

  test("Q8, defect 2: a second ack fails with LEASELOST and removes no other task", () => {
    const world = newWorld({ queue: "orders" });
    world.push({ queue: "orders" });
    const task = world.popOne("orders");
    world.ack("orders", task);
    world.push({ queue: "orders", payload: "next" });
    const again = world.do("queue.ack", { queue: "orders", leases: [task] });
    assert.equal(codeOf(again), "LEASELOST");
    assert.deepEqual(world.drain("orders"), ["next"]);
  });

  test("defect 3: a leased task survives a restart, and returns on nack or lease expiry", () => {
    const world = newWorld({ queue: "orders", leaseMs: 1_000 });
    world.push({ queue: "orders", payload: "a" });
    world.push({ queue: "orders", payload: "b" });
    const a = world.popOne("orders");
    world.popOne("orders");
    world.restart();
    assert.deepEqual(world.counts("orders"), [0, 0, 2, 0]);
    world.nack("orders", a);
    assert.deepEqual(world.drain("orders"), ["a"]);
    world.advance(1_000);
    assert.deepEqual(world.drain("orders"), ["b"]);
  });

  test("defect 3: leased tasks count towards maxSize, before and after a restart", () => {
    const world = newWorld({ queue: "orders", maxSize: 1 });
    world.push({ queue: "orders" });
    const task = world.popOne("orders");
    const push = { queue: "orders", payload: Buffer.alloc(0) };
    assert.equal(codeOf(world.do("queue.push", push)), "QUEUEFULL");
    world.restart();
    assert.equal(codeOf(world.do("queue.push", push)), "QUEUEFULL");
    world.ack("orders", task);
    assert.equal(codeOf(world.do("queue.push", push)), "pushed");
  });

  test("defect 15: a priority range has a bounded width and may end at the 64-bit limit", () => {
    const code = "BADPRIORITYRANGE";
    assert.throws(() => create(-(2n ** 63n), 2n ** 63n - 1n), {
      code,
      message: /18446744073709551616/,
    });
    assert.throws(() => create(0, limits.priorityRangeMaxCount), { code });
    create(2n ** 63n - BigInt(limits.priorityRangeMaxCount), 2n ** 63n - 1n);
  });

  test("defect 15: pop and count do not scan all priorities of a wide range", () => {
    const world = new QueueWorld();
    const priorityMax = limits.priorityRangeMaxCount - 1;
    world.create({ queue: "wide", implementation: "range", priorityMin: 0, priorityMax });
    const spentMs = cpuMsOf(() => {
      for (let i = 0; i < 500; i++) {
        world.push({ queue: "wide", priority: priorityMax - (i % 2) });
        world.ack("wide", world.popOne("wide"));
        world.counts("wide");
      }
    });
    // Scanning 65,536 lists 1,000 times would take longer.
    assert.ok(spentMs < 2_000, `${spentMs} ms`);
  });

  test("defect 15: a queue frees its memory once its tasks are done", () => {
    const world = newWorld({ queue: "q", implementation: "priority" });
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 1_000; i++) world.push({ queue: "q", priority: i });
      while (world.pop("q", 500).length > 0);
      world.advance(limits.leaseDefaultMs);
      for (let tasks = world.pop("q", 500); tasks.length > 0; tasks = world.pop("q", 500))
        world.ack("q", ...tasks);
    }
    assert.equal(world.replica.state.rows, 2, "the queue and the count of queues");
    const { slab } = world.replica;
    assert.ok(slab instanceof CheckedSlab);
    assert.equal(slab.blocks.size, 2);
  });

  test("defect 16: an empty payload and a payload of maximum size survive a restart", () => {
    const world = newWorld({ queue: "q" });
    const longest = "é".repeat(limits.valueMaxBytes / 2);
    world.push({ queue: "q", payload: "" });
    world.push({ queue: "q", payload: longest });
    world.restart();
    assert.deepEqual(world.drain("q"), ["", longest]);
  });
});
