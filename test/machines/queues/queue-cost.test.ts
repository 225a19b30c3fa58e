/** Bulk work reads a constant number of rows for each task (P8). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Owner } from "../../../src/machines/owner.ts";
import { Slab } from "../../../src/state/slab.ts";
import { newWorld, QueueWorld } from "./queue-world.ts";
import { byRound } from "../../round.ts";

class CountingSlab extends Slab {
  looks = 0;

  override buffer(address: number): Buffer {
    this.looks++;
    return super.buffer(address);
  }
}

const owner: Owner = { node: 1, run: 1, connection: 1 };
const queue = "jobs";

function countOf(world: QueueWorld, step: Parameters<QueueWorld["step"]>[0]): number {
  const outcome = world.step(step);
  assert.ok(outcome.kind === "count");
  return outcome.count;
}

function popAll(world: QueueWorld, count: number): void {
  for (let popped = 0; popped < count;) popped += world.pop(queue, 1_024, owner, 60_000).length;
}

/** Handles what is due; says whether there was anything. */
function due(world: QueueWorld): number {
  if (world.replica.stack.nextDue() > world.now) return 0;
  world.step({ verb: "due" });
  return 1;
}

const purge = (world: QueueWorld) => countOf(world, { verb: "queue.purge", request: { queue } });
const revive = (world: QueueWorld) => countOf(world, { verb: "queue.revive", request: { queue } });
const disconnect = (world: QueueWorld) => countOf(world, { verb: "disconnected", owner });
const restart = (world: QueueWorld) => countOf(world, { verb: "restarted", node: 1, run: 2 });
const deliverOnce = (world: QueueWorld) => world.do("queue.alter", { queue, maxDeliveries: 1 });

function releaseAll(world: QueueWorld): void {
  while (disconnect(world) > 0);
}

/** The steps that prepare the tasks, and one slice of the work, which returns 0 at the end. */
const cases: [name: string, steps: (typeof popAll)[], slice: typeof due][] = [
  ["purge", [], purge],
  ["purge of what came back", [popAll, releaseAll], purge],
  ["revive", [deliverOnce, popAll, releaseAll], revive],
  ["what a connection held", [popAll], disconnect],
  ["what an earlier run held", [popAll], restart],
  ["leases that end at once", [popAll, (world) => world.pass(60_000)], due],
  ["tasks that expire at once", [(world) => world.pass(3_600_000)], due],
  ["the tasks of a queue that was deleted", [(world) => world.do("queue.delete", { queue })], due],
];

suite("many tasks at once (P8)", () => {
  for (const [name, steps, slice] of cases) {
    for (const priorities of [1, 1_000]) {
      test(`${name}, of ${priorities === 1 ? "one priority" : "many priorities"}`, () => {
        const looks = byRound({ short: [1_024, 3_072], long: [2_048, 16_384] }).map((count) => {
          const slab = new CountingSlab();
          const world = new QueueWorld(slab);
          world.create({ queue, implementation: priorities === 1 ? "fifo" : "priority" });
          for (let i = 0; i < count; i++)
            world.push({ queue, priority: (i * 7_919) % priorities, expiryMs: 3_600_000 });
          for (const step of steps) step(world, count);
          slab.looks = 0;
          while (slice(world) > 0);
          return slab.looks / count;
        });
        const [few = 0, many = 0] = looks;
        assert.ok(few > 1, "rows are looked at");
        assert.ok(many < few * 1.2, `${few} looks for each of few, ${many} of many`);
      });
    }
  }

  test("a deleted queue of many priorities goes on being emptied after a restart", () => {
    const world = newWorld({ queue, implementation: "priority" });
    for (let i = 0; i < 1_500; i++) world.push({ queue, priority: i % 7 });
    world.do("queue.delete", { queue });
    world.restart();
    world.due();
    assert.equal(world.replica.state.table(4)?.count, 0, "tasks are left");
  });
});
