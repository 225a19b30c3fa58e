/** `maxEvents`. Its model is a filter on the events of a queue without that limit. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import type { QueuePolicies } from "../../../src/protocol/verbs/requests.ts";
import { forSeedsAsync } from "../../state/draws.ts";
import { pluck } from "../../support/checks.ts";
import { byRound } from "../../support/round.ts";
import { QueueWorld } from "./queue-world.ts";

const queue = "jobs";
const keepMs = 60_000;
const rules = [{}, { keepDone: false }, { keepDone: true }, { keepDoneCount: 4 }];

function worldWith(policies: QueuePolicies): QueueWorld {
  const world = new QueueWorld();
  world.step({ verb: "upgrade" });
  world.create({ queue, keepMs, keepValues: true, ...policies });
  return world;
}

function eventsOf({ queues }: QueueWorld) {
  return queues.read("queue.events", { queue, after: 0, count: 1_000 });
}

function doneOf(world: QueueWorld): number[] {
  return pluck(world.peek(queue, { state: "done" }), "task");
}

suite("maxEvents", () => {
  test("Q79: keeps the newest events, and the done events of kept tasks", () =>
    forSeedsAsync(1, byRound({ short: 3, long: 100 }), async (draws) => {
      const maxEvents = draws.pick([limits.keptEventsMinCount, 3, 10]);
      const [limited, whole] = [worldWith({ maxEvents }), worldWith({})];
      for (let round = 0; round < 40; round++) {
        const [rule, fails, waitMs] = [draws.pick(rules), draws.oneIn(3), draws.below(keepMs / 3)];
        const removed = draws.pick([0, 0, 0, 0, 0, ...doneOf(whole)]);
        for (const world of [limited, whole]) {
          world.push({ queue, ...rule });
          if (fails) world.nack(queue, world.popOne(queue));
          world.do("queue.ack", { queue, leases: world.pop(queue) });
          if (removed !== 0) world.do("queue.cancel", { queue, task: removed, state: "done" });
          world.pass(waitMs);
          world.step({ verb: "due" });
        }
        if (draws.oneIn(15)) limited.restart();
        const kept = doneOf(whole);
        const { events, last } = eventsOf(whole);
        const expected = events.filter(
          ({ event, type, task }) =>
            event > last - maxEvents || (type === "done" && kept.includes(task)),
        );
        assert.deepEqual([eventsOf(limited).events, doneOf(limited)], [expected, kept]);
      }
    }));

  test("Q79: gives readers time after a purge, and drops a bundle with its last event", () => {
    const payloads = Array.from({ length: 5 * 64 }, () => Buffer.from("x"));
    for (const [maxEvents, atOnce, later] of [
      [10, 10, 10],
      [129, 323, 129],
      [130, 323, 193],
    ] as const) {
      const world = worldWith({ maxEvents });
      world.push({ queue, keepDone: false });
      world.do("queue.ack", { queue, leases: world.pop(queue) });
      world.do("queue.pushmany", { queue, payloads });
      world.do("queue.purge", { queue });
      assert.equal(eventsOf(world).events.length, atOnce);
      world.restart();
      world.advance(limits.displacedEventsGraceMs + 1_000);
      assert.equal(eventsOf(world).events.length, later);
    }
  });

  test("is set, left alone and cleared by an alter", () => {
    const world = worldWith({ maxLosses: 3 });
    const seen = [{ maxEvents: 5 }, { onDead: true }, { maxEvents: null }].map((change) => {
      world.do("queue.alter", { queue, ...change });
      const { maxEvents, maxLosses } = world.queues.read("queue.stats", { queue });
      return [maxEvents, maxLosses];
    });
    assert.deepEqual(seen, [
      [5, 3],
      [5, 3],
      [undefined, 3],
    ]);
  });
});
