/** Deliveries that the node has ended while their holders were still working, and single attempts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import type { Operation } from "../../src/machines/operation.ts";
import { popOperation } from "../../src/machines/queues/queue-operation.ts";
import { takeOperation } from "../../src/machines/sessions/session-operation.ts";
import { broken, closed, type OwnOperation } from "../../src/partition/own-operations.ts";
import { workerLost, workerStopped } from "../../src/protocol/reason.ts";
import type { Lease } from "../../src/protocol/verbs/requests.ts";
import { pluck } from "../support/checks.ts";
import { due, write } from "./base-replica.ts";
import { ask, codeOf, newWorld, type QueueWorld } from "./queues/queue-world.ts";
import { alice, bob, bytes, kind, SessionReplica } from "./sessions/session-replica.ts";

const queue = "jobs";
const leaseMs = 30_000;
const own = ({ code, encode }: OwnOperation): Operation => ({ code, slot: 0, encode });

function apply(world: QueueWorld, operation: Operation) {
  write(world.replica.writer, operation);
  return must(world.replica.commit(world.now)[0]);
}

function worldAt(level: number, settings: Parameters<typeof newWorld>[0] = {}) {
  const world = newWorld(settings);
  apply(world, levelOperation(level));
  return world;
}

/** The queue's only task has outlasted its lease. */
function expired(settings: Parameters<typeof newWorld>[0] = {}, level = 6) {
  const world = worldAt(level, settings);
  const task = world.push({ queue });
  const leases = [world.popOne(queue, alice)];
  world.advance(leaseMs);
  return { world, task, leases };
}

suite("a task whose lease has expired", () => {
  test("Q106: is done by a late ack, also after a restart and in a group", () => {
    const { world, leases } = expired();
    assert.deepEqual(world.counts(queue), [1, 0, 0, 0]);
    world.restart();
    const ack = ask("queue.ack", { queue, leases });
    assert.match(codeOf(world.group(ack, ask("queue.pause", { queue: "missing" }))), /^aborted 1/);
    assert.deepEqual(world.counts(queue), [1, 0, 0, 0]);
    assert.equal(world.group(ack).kind, "group");
    assert.deepEqual(world.counts(queue), [0, 0, 0, 0]);
  });

  test("Q106: is held again by a late extension, which takes the loss back", () => {
    const { world, leases } = expired();
    assert.equal(world.do("queue.extend", { queue, leases }).kind, "settled");
    const [held] = world.peek(queue, { state: "leased" });
    assert.deepEqual([held?.deliveries, held?.losses], [1, undefined]);
    assert.equal(world.queues.heldBy(alice), 1);
    world.nack(queue, must(leases[0]), { uncounted: true });
    assert.equal(codeOf(world.do("queue.ack", { queue, leases })), "LEASELOST");
    assert.equal(world.popOne(queue).deliveries, 1);
  });

  const others: Record<string, (world: QueueWorld, task: number) => unknown> = {
    "delivered again": (world) => world.popOne(queue, bob),
    "delivered again and returned": (world) =>
      world.nack(queue, world.popOne(queue, bob), { uncounted: true }),
    cancelled: (world, task) => world.do("queue.cancel", { queue, task }),
    "moved away and back": (world, task) => {
      world.create({ queue: "other" });
      world.do("queue.move", { queue, to: "other", task });
      world.do("queue.move", { queue: "other", to: queue, task });
      assert.deepEqual(world.counts(queue), [1, 0, 0, 0]);
    },
  };
  for (const [what, happen] of Object.entries(others))
    test(`Q106: refuses a late ack once it was ${what}`, () => {
      const { world, task, leases } = expired();
      happen(world, task);
      assert.equal(codeOf(world.do("queue.ack", { queue, leases })), "LEASELOST");
    });

  test("Q106: refuses a late ack when it is dead, and after a revive", () => {
    const { world, leases } = expired({ maxDeliveries: 1 });
    assert.equal(codeOf(world.do("queue.ack", { queue, leases })), "LEASELOST");
    world.do("queue.revive", { queue });
    assert.equal(codeOf(world.do("queue.ack", { queue, leases })), "LEASELOST");
    assert.equal(world.popOne(queue).leaseMs, leaseMs);
  });

  for (const limit of [{ concurrency: 1 }, { groupConcurrency: 1 }])
    test(`Q106: can be finished but not held beyond ${Object.keys(limit).join()}`, () => {
      const world = worldAt(6, { implementation: "priority", ...limit });
      const group = "concurrency" in limit ? {} : { group: "a" };
      world.push({ queue, ...group, priority: 0 });
      const leases = [world.popOne(queue, alice)];
      for (const priority of [-1, 1]) world.push({ queue, ...group, priority });
      world.advance(leaseMs);
      assert.notEqual(world.popOne(queue, bob).task, leases[0]?.task);
      assert.equal(codeOf(world.do("queue.extend", { queue, leases })), "LEASELOST");
      world.ack(queue, ...leases);
      assert.deepEqual(world.counts(queue), [1, 0, 1, 0]);
    });

  test("Q108: gets twice the lease each time, up to an hour, and keeps it at an extension", () => {
    const { world } = expired({ maxDeliveries: 0 });
    const lengths = Array.from({ length: 8 }, () => {
      const task = world.popOne(queue, alice);
      world.do("queue.extend", { queue, leases: [task] });
      world.advance(must(task.leaseMs) - 1);
      assert.deepEqual(world.counts(queue), [0, 0, 1, 0]);
      world.advance(1);
      return must(task.leaseMs) / 60_000;
    });
    assert.deepEqual(lengths, [1, 2, 4, 8, 16, 32, 60, 60]);
    assert.equal(world.pop(queue, 1, alice, limits.leaseMaxMs)[0]?.leaseMs, limits.leaseMaxMs);
  });

  test("Q108: is told when its doubled lease ends, or the earliest of several", () => {
    const { world } = expired();
    const endOf = (...leases: Lease[]) => {
      const outcome = world.do("queue.extend", { queue, leases });
      return outcome.kind === "settled" && outcome.leaseEndsAtMs - world.now;
    };
    const doubled = world.popOne(queue, alice);
    world.push({ queue });
    assert.equal(endOf(doubled), 2 * leaseMs);
    assert.equal(endOf(world.popOne(queue, alice), doubled), leaseMs);
  });

  test("follows the former rules in a log of level 5", () => {
    const { world, leases } = expired({}, 5);
    assert.equal(codeOf(world.do("queue.ack", { queue, leases })), "LEASELOST");
    assert.equal(world.popOne(queue).leaseMs, leaseMs);
  });
});

test("Q109: a lease that ends in the reservation of a broken connection is a lost worker", () => {
  const world = worldAt(6, { maxDeliveries: 2 });
  const owner = { ...alice, connection: -1 };
  world.push({ queue });
  for (const state of ["waiting", "dead"] as const) {
    assert.equal(world.popOne(queue, owner).leaseMs, leaseMs);
    apply(world, own(broken(owner)));
    assert.deepEqual(world.counts(queue), [0, 0, 1, 0]);
    world.advance(leaseMs);
    assert.equal(world.peek(queue, { state })[0]?.failures?.at(-1)?.reason, workerLost);
  }
});

function confirmed(world: QueueWorld) {
  const outcome = apply(world, popOperation({ queue, confirms: true }, alice));
  return outcome.kind === "tasks" ? outcome.tasks : assert.fail(codeOf(outcome));
}

suite("a task with one attempt", () => {
  test("Q104: survives every loss until it has begun", () => {
    const world = worldAt(6, { maxDeliveries: 1 });
    world.push({ queue });
    const ends = [
      () => world.advance(leaseMs),
      () => world.step({ verb: "disconnected", owner: alice }),
      () => apply(world, own(closed(alice))),
    ];
    for (const end of ends) {
      const [{ deliveries, losses, once, awaitsBegin } = assert.fail()] = confirmed(world);
      assert.deepEqual([deliveries, losses, once, awaitsBegin], [1, undefined, true, true]);
      end();
    }
    world.do("queue.extend", { queue, leases: confirmed(world), begin: true });
    world.step({ verb: "disconnected", owner: alice });
    assert.deepEqual(world.counts(queue), [0, 0, 0, 1]);
  });

  for (const [level, maxLosses, reason] of [
    [6, null, workerStopped],
    [6, 1, undefined],
    [5, null, undefined],
  ] as const)
    test(`Q105: ${reason ? "is dead" : "returns"} after a close at level ${level} with maxLosses ${maxLosses}`, () => {
      const world = worldAt(level, { maxDeliveries: 1 });
      world.do("queue.alter", { queue, maxLosses });
      world.push({ queue });
      world.popOne(queue, alice);
      apply(world, own(closed(alice)));
      assert.deepEqual(world.counts(queue), reason ? [0, 0, 0, 1] : [1, 0, 0, 0]);
      assert.equal(world.peek(queue, { state: "dead" })[0]?.failures?.[0]?.reason, reason);
    });
});

function taken(maxRepeats = 0) {
  const replica = new SessionReplica({ kinds: [kind("mail", { maxRepeats })] });
  replica.apply(levelOperation(6));
  const session = replica.stored(0);
  const expire = (): void => {
    replica.pass(must(replica.get(session).dueAtMs) - replica.moment.timestamp);
    replica.apply(due);
  };
  const take = (owner = alice) => {
    replica.pass(60_000);
    return must(replica.take(["mail"], 1, owner)[0]);
  };
  return { replica, session, expire, take };
}

suite("a session whose silence timeout has passed", () => {
  test("Q106: is held again by a late write, with its epoch", () => {
    const { replica, session, expire, take } = taken();
    const { epoch } = take();
    expire();
    assert.equal(replica.get(session).state, "stored");
    replica.call("session.append", { session, epoch, data: bytes("paid") });
    const info = replica.get(session);
    assert.deepEqual([info.state, info.epoch, info.repeats], ["active", epoch, 1]);
    replica.call("session.store", { session, epoch });
    replica.refused("FENCED", "session.touch", { session, epoch });
  });

  test("Q106: refuses a late write after another take, and after a signal", () => {
    const { replica, session, expire, take } = taken();
    const first = take();
    expire();
    const second = take(bob);
    expire();
    replica.refused("FENCED", "session.delete", { session, epoch: first.epoch });
    replica.call("session.signal", { session, data: bytes("news") });
    replica.refused("FENCED", "session.delete", { session, epoch: second.epoch });
  });

  test("Q108: gets twice the timeout each time, until it sleeps", () => {
    const { replica, session, expire, take } = taken();
    const deliveries = [take(), (expire(), take()), (expire(), take())];
    replica.call("session.turn", { session, epoch: must(deliveries[2]).epoch, next: "sleep" });
    const lengths = pluck([...deliveries, take()], "silenceMs");
    assert.deepEqual(
      lengths.map((ms) => must(ms) / must(lengths[0])),
      [1, 2, 4, 1],
    );
  });

  test("Q104, Q105: with one attempt, is dead after a close only once it has begun", () => {
    const { replica, session } = taken(1);
    for (const begin of [false, true]) {
      replica.apply(takeOperation({ kinds: ["mail"] }, { owner: alice, confirms: true }));
      replica.call("session.touch", { session, epoch: replica.get(session).epoch, begin });
      replica.apply(own(closed(alice)));
      const { state, lastError } = replica.get(session);
      assert.deepEqual([state, lastError], begin ? ["dead", workerStopped] : ["stored", undefined]);
    }
  });
});
