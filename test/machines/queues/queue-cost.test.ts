/** Bulk work reads a constant number of rows for each task (P8). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Owner } from "../../../src/machines/owner.ts";
import { Slab } from "../../../src/state/slab.ts";
import { newWorld, QueueWorld } from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

class CountingSlab extends Slab {
  reads = 0;

  override buffer(address: number): Buffer {
    this.reads++;
    return super.buffer(address);
  }
}

const owner: Owner = { node: 1, incarnation: 1, connection: 1 };
const queue = "jobs";

function countOf(world: QueueWorld, step: Parameters<QueueWorld["step"]>[0]): number {
  const outcome = world.step(step);
  assert.ok(outcome.kind === "count");
  return outcome.count;
}

function popAll(world: QueueWorld, count: number): void {
  for (let popped = 0; popped < count;) popped += world.pop(queue, 1_024, owner, 60_000).length;
}

/** Applies one `due` operation if a deadline has passed. Returns 1 if it did, otherwise 0. */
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

/** Each case has steps that prepare the tasks, and a slice of work that returns 0 when done. */
const cases: [name: string, steps: (typeof popAll)[], slice: typeof due][] = [
  ["purging", [], purge],
  ["purging returned tasks", [popAll, releaseAll], purge],
  ["reviving", [deliverOnce, popAll, releaseAll], revive],
  ["releasing a connection's tasks", [popAll], disconnect],
  ["releasing tasks after a node restart", [popAll], restart],
  ["expiring many leases", [popAll, (world) => world.pass(60_000)], due],
  ["expiring many tasks", [(world) => world.pass(3_600_000)], due],
  ["emptying a deleted queue", [(world) => world.do("queue.delete", { queue })], due],
];

suite("the cost of bulk work on tasks (P8)", () => {
  for (const [name, steps, slice] of cases) {
    for (const priorities of [1, 1_000]) {
      test(`${name} takes linear time, with ${priorities === 1 ? "one priority" : "many priorities"}`, () => {
        const reads = byRound({ short: [1_024, 3_072], long: [2_048, 16_384] }).map((count) => {
          const slab = new CountingSlab();
          const world = new QueueWorld(slab);
          world.create({ queue, implementation: priorities === 1 ? "fifo" : "priority" });
          for (let i = 0; i < count; i++)
            world.push({ queue, priority: (i * 7_919) % priorities, expiryMs: 3_600_000 });
          for (const step of steps) step(world, count);
          slab.reads = 0;
          while (slice(world) > 0);
          return slab.reads / count;
        });
        const [few = 0, many = 0] = reads;
        assert.ok(few > 1, "the work should read rows");
        assert.ok(many < few * 1.2, `reads per task: ${few} for few tasks, ${many} for many`);
      });
    }
  }

  test("keeps removing the tasks of a deleted priority queue after a restart", () => {
    const world = newWorld({ queue, implementation: "priority" });
    for (let i = 0; i < 1_500; i++) world.push({ queue, priority: i % 7 });
    world.do("queue.delete", { queue });
    world.restart();
    world.due();
    assert.equal(world.replica.state.table(4)?.count, 0, "no tasks should remain");
  });
});
