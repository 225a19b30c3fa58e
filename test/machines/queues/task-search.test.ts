import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { RequestOf, ResponseOf } from "../../../src/protocol/verbs/requests.ts";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { write } from "../base-replica.ts";
import { present } from "../../../src/base/present.ts";
import { Slab } from "../../../src/state/slab.ts";
import { forSeeds } from "../../state/draws.ts";
import { pluck } from "../../support/checks.ts";
import { QueueWorld, ask, newWorld } from "./queue-world.ts";

const queue = "jobs";
const states = ["waiting", "done", "dead", "any"] as const;
const stack = "TypeError: no address\n    at send (mail.js:1017:9)";

/** Follows the cursor, and returns the task numbers of each response. */
function pagesOf(world: QueueWorld, search: Omit<RequestOf<"queue.peek">, "queue">): number[][] {
  const pages: number[][] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page: ResponseOf<"queue.peek"> = world.queues.read("queue.peek", {
      queue,
      ...search,
      after,
    });
    pages.push(pluck(page.tasks, "task"));
    after = page.next;
  }
  return pages;
}

suite("searching tasks", () => {
  test("Q35: match finds payloads, keys, groups, results and errors in every state, but no frames", () => {
    const world = newWorld({
      implementation: "priority",
      keepValues: true,
      deadLetter: "{jobs}.dead",
    });
    const done = world.push({ queue, payload: "ord_1" });
    world.do("queue.ack", { queue, leases: [world.popOne(queue)], result: Buffer.from("sent") });
    const dead = world.push({ queue, payload: "ord_2" });
    world.do("queue.nack", {
      queue,
      leases: [world.popOne(queue)],
      dead: true,
      reason: 'no "ящик"',
      stack,
    });
    const leased = world.push({ queue, payload: "ord_3", key: "user-7" });
    world.popOne(queue);
    const delayed = world.push({ queue, payload: "ord_4", delayMs: 1 });
    const grouped = world.push({ queue, payload: "ord_5", group: "tenant" });
    const urgent = world.push({ queue, payload: "ord_6", priority: -1 });
    const all = [done, dead, leased, delayed, grouped, urgent];
    const found = {
      ord_: all,
      sent: [done],
      '"ящик"': [dead],
      TypeError: [dead],
      "user-": [leased],
      tenant: [grouped],
      1017: [],
      ORD: [],
      reason: [],
    };
    for (const [match, tasks] of Object.entries(found))
      assert.deepEqual(pagesOf(world, { match, count: 2 }).flat(), tasks, match);
    assert.deepEqual(
      pagesOf(world, { state: "any", newest: true, count: 4 }).flat(),
      all.toReversed(),
    );
    assert.deepEqual(pagesOf(world, { newest: true }), [[urgent, grouped]]);
    assert.deepEqual(pagesOf(world, { state: "done" }), [[done]]);
  });

  test("Q35: one request examines a bounded part of many or of large tasks", () => {
    for (const [count, bytes] of [
      [1_250, 1],
      [8, 100_000],
    ] as const) {
      const world = new QueueWorld(new Slab());
      world.create({ queue });
      const first = world.push({ queue, payload: "needle" });
      world.do("queue.pushmany", {
        queue,
        payloads: Array<Buffer>(count).fill(Buffer.alloc(bytes, "x")),
      });
      const last = world.push({ queue, payload: "needle" });
      assert.deepEqual(pagesOf(world, { match: "needle" }), [[first], [], [last]]);
      assert.deepEqual(pagesOf(world, { match: "needle", newest: true }), [[last], [], [first]]);
      const others = Array.from({ length: count }, (_, i) => first + 1 + i);
      assert.deepEqual(pagesOf(world, { match: "x", count: 1_000 }).flat(), others);
    }
  });

  test("an offset gives the same tasks as a slice of the whole list", async () => {
    await withLimits({ bundleAfterTasks: 0, bundleMaxTasks: 5 }, async () =>
      forSeeds(1, 8, (draws) => {
        const world = new QueueWorld(new Slab());
        write(world.replica.writer, levelOperation(maxLevel));
        write(world.replica.writer, thresholdOperation(2));
        world.replica.commit();
        world.create({ queue, implementation: "priority", keepValues: true });
        const hasGroups = draws.oneIn(2);
        const steps = Array.from({ length: draws.pick([1, 30, 1_500]) }, () =>
          ask("queue.push", {
            queue,
            payload: Buffer.from(draws.pick(["x", "bundled", "bundled"])),
            priority: draws.pick([0, 0, 0, 1, 2]),
            ...(hasGroups && draws.oneIn(4) && { group: `g${draws.below(9)}` }),
          }),
        );
        for (const step of steps) world.step(step);
        for (const held of world.pop(queue, draws.below(20))) world.ack(queue, held);
        const all = pagesOf(world, { state: "any", count: 1_000 })
          .flat()
          .map((task) => world.queues.read("queue.task", { queue, task }));
        for (let round = 0; round < 60; round++) {
          const hasPriority = [true, false][draws.below(3)];
          const state = hasPriority === undefined ? draws.pick(states) : "waiting";
          const newest = draws.oneIn(2);
          const after = draws.oneIn(3) ? draws.pick(all).task : 0;
          const listed = (newest ? all.toReversed() : all)
            .filter((task) => state === "any" || task.state === state)
            .filter(({ priority }) => hasPriority !== (priority === 0))
            .filter(({ task }) => after === 0 || (newest ? task < after : task > after));
          const offset = draws.pick([0, listed.length, draws.below(listed.length + 2)]);
          const search = { state, newest, after, offset, count: 3, ...present({ hasPriority }) };
          assert.deepEqual(
            pluck(world.peek(queue, search), "task"),
            pluck(listed.slice(offset, offset + 3), "task"),
            JSON.stringify(search),
          );
        }
      }),
    );
  });

  test("an offset is refused with match, and hasPriority with another state", () => {
    const world = newWorld();
    assert.throws(() => world.peek(queue, { offset: 1, match: "a" }), /offset cannot be combined/);
    assert.throws(() => world.peek(queue, { hasPriority: true, state: "dead" }), /needs the state/);
  });

  test("a preview has the start of each value, its size, and only the last reason", () => {
    const world = newWorld({ keepMs: 60_000, keepValues: true });
    world.push({ queue, payload: "a long payload" });
    for (const reason of ["first", "last"])
      world.do("queue.nack", { queue, leases: [world.popOne(queue)], reason, stack });
    world.do("queue.ack", {
      queue,
      leases: [world.popOne(queue)],
      result: Buffer.from("the result"),
    });
    const [task] = world.peek(queue, { state: "done", previewBytes: 3 });
    const [event] = world.queues.read("queue.events", { queue, after: 2, previewBytes: 3 }).events;
    for (const each of [task, event])
      assert.deepEqual(
        [String(each?.payload), each?.payloadBytes, String(each?.result), each?.resultBytes],
        ["a l", 14, "the", 10],
      );
    assert.deepEqual(task?.failures, [{ delivery: 2, atMs: world.now, reason: "last" }]);
  });

  test("a task keeps one stack for each place at which it has failed", () => {
    const world = newWorld();
    world.push({ queue });
    const stacks = [
      stack,
      "Error: busy\n    at other (a.js:1:1)",
      stack.replace("address", "name"),
    ];
    for (const each of stacks)
      world.do("queue.nack", { queue, leases: [world.popOne(queue)], reason: "r", stack: each });
    assert.deepEqual(pluck(world.peek(queue)[0]?.failures ?? [], "stack"), [
      undefined,
      ...stacks.slice(1),
    ]);
  });
});
