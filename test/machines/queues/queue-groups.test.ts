/** An atomic group applies fully or not at all: to rows, indexes, counts, deadlines and digest. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { type Draws, forSeeds } from "../../state/draws.ts";
import {
  ask,
  type AnyQueueRequest,
  QueueWorld,
  codeOf,
  newWorld,
  pictureOf,
  textOf,
} from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

const empty = Buffer.alloc(0);
/** A push that always fails, and so aborts its group. */
const refused: AnyQueueRequest = ask("queue.push", { queue: "none", payload: empty });

function withTasks(): QueueWorld {
  const world = newWorld({ implementation: "priority", leaseMs: 5_000, maxDeliveries: 2 });
  world.create({ queue: "{jobs}.dead" });
  for (let i = 0; i < 12; i++)
    world.push({
      queue: "jobs",
      payload: `${i}`,
      priority: i % 3,
      ...(i % 4 === 0 ? { delayMs: 1_000 } : {}),
      ...(i % 5 === 0 ? { expiryMs: 90_000 } : {}),
    });
  return world;
}

suite("atomic groups", () => {
  test("applies a lease check, a push and an ack as one atomic group", () => {
    const world = newWorld();
    world.create({ queue: "next" });
    world.push({ queue: "jobs", payload: "step 1" });
    const task = world.popOne("jobs");
    const outcome = world.group(
      ask("queue.check", { queue: "jobs", leases: [task] }),
      ask("queue.push", { queue: "next", payload: Buffer.from("step 2") }),
      ask("queue.ack", { queue: "jobs", leases: [task] }),
    );
    assert.equal(codeOf(outcome), "group");
    assert.deepEqual(world.drain("next"), ["step 2"]);
    assert.deepEqual(world.counts("jobs"), [0, 0, 0, 0]);
  });

  test("Q12: one lost lease aborts the group, which reports LEASELOST and the failed index", () => {
    const world = newWorld();
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs");
    const before = textOf(pictureOf(world.replica));
    const leases = [task, { task: task.task, lease: task.lease + 1 }];
    const push = ask("queue.push", { queue: "jobs", payload: empty });
    for (const verb of ["queue.check", "queue.ack", "queue.nack", "queue.extend"] as const) {
      const requests = [push, { verb, request: { queue: "jobs", leases } }];
      assert.equal(codeOf(world.step({ verb: "group", requests })), "aborted 1 LEASELOST");
    }
    assert.equal(textOf(pictureOf(world.replica)), before);
  });

  test("an aborted group does not create the default queue or a dead-letter queue", () => {
    const world = newWorld({ maxDeliveries: 1, deadLetter: "{jobs}.dead" });
    world.push({ queue: "jobs" });
    const task = world.popOne("jobs");
    const before = textOf(pictureOf(world.replica));
    const outcome = world.group(
      ask("queue.push", { queue: "default", payload: empty, dedup: "x" }),
      ask("queue.nack", { queue: "jobs", leases: [task] }),
      refused,
    );
    assert.equal(codeOf(outcome), "aborted 2 NOQUEUE");
    assert.equal(textOf(pictureOf(world.replica)), before);
    world.push({ queue: "default", dedup: "x" });
    world.nack("jobs", task);
    assert.deepEqual(world.counts("{jobs}.dead"), [1, 0, 0, 0]);
  });

  test("after an aborted purge, a task that returns with a new priority is ordered by it", () => {
    const world = new QueueWorld();
    const order = { implementation: "priority", order: "highest", maxDeliveries: 1 } as const;
    world.create({ queue: "jobs", ...order, deadLetter: "{jobs}.dead" });
    world.create({ queue: "{jobs}.dead", maxDeliveries: 1, deadLetter: "jobs" });
    const count = limits.sweepMaxRows + 1;
    for (let i = 1; i <= count; i++) world.push({ queue: "jobs", payload: `${i}`, priority: 5 });
    world.group(ask("queue.purge", { queue: "jobs" }), refused);
    world.push({ queue: "jobs", payload: "middle", priority: 3 });
    world.ack("jobs", ...world.pop("jobs", count - 3));
    // The task dies twice. Passing through the fifo queue resets its priority to 0.
    world.nack("jobs", world.popOne("jobs"));
    world.nack("{jobs}.dead", world.popOne("{jobs}.dead"));
    const rest = [count - 1, count, "middle", count - 2].map(String);
    assert.deepEqual(world.drain("jobs"), rest);
  });

  test("an aborted group leaves state, indexes, digest, deadlines and delivery order unchanged", () => {
    forSeeds(1, byRound({ short: 20, long: 150 }), (draws) => {
      const world = withTasks();
      const leases = [...world.pop("jobs", 4, { node: 1, incarnation: 1, connection: 1 })];
      const twin = withTasks();
      twin.pop("jobs", 4, { node: 1, incarnation: 1, connection: 1 });
      const requests = Array.from({ length: 1 + draws.below(7) }, () => anyRequest(draws, leases));
      const before = textOf(pictureOf(world.replica));
      const outcome = world.group(...requests, refused);
      assert.ok(outcome.kind === "aborted", codeOf(outcome));
      assert.equal(textOf(pictureOf(world.replica)), before, "the readable state");
      world.advance(1_000);
      twin.advance(1_000);
      for (const each of [world, twin])
        each.do("queue.nack", { queue: "jobs", leases: leases.slice(1, 3) });
      assert.deepEqual(world.drain("jobs"), twin.drain("jobs"), "the order");
      const owner = { node: 1, incarnation: 1, connection: 1 };
      assert.deepEqual(
        world.step({ verb: "disconnected", owner }),
        twin.step({ verb: "disconnected", owner }),
      );
    });
  });
});

function anyRequest(
  draws: Draws,
  leases: readonly { task: number; lease: number }[],
): AnyQueueRequest {
  const lease = must(leases[draws.below(leases.length)]);
  const queue = "jobs";
  switch (draws.below(9)) {
    case 0:
      return ask("queue.ack", { queue, leases: [lease] });
    case 1:
      return ask("queue.nack", { queue, leases: [lease], delayMs: draws.pick([0, 50]) });
    case 2:
      return ask("queue.extend", { queue, leases: [lease], leaseMs: 77_000 });
    case 3:
      return ask("queue.pop", { queue, count: 1 + draws.below(3) });
    case 4:
      return ask("queue.purge", { queue });
    case 5:
      return ask("queue.delete", { queue: draws.pick(["jobs", "{jobs}.dead"]) });
    case 6:
      return ask("queue.alter", { queue, maxDeliveries: 1, deadLetter: "{jobs}.dead" });
    case 7:
      return ask("queue.pause", { queue });
    default:
      return ask("queue.push", {
        queue: draws.pick(["jobs", "jobs", "default"]),
        payload: Buffer.from("new"),
        priority: draws.below(5),
        dedup: `${draws.below(3)}`,
        ...(draws.oneIn(3) ? { delayMs: 10 } : {}),
      });
  }
}
