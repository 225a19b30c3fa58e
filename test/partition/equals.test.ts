/**
 * Equal writers to one log lose nothing, repeat nothing and reach equal states
 * (docs/ARCHITECTURE.md#every-replica-takes-operations).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { detached } from "../../src/machines/owner.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { queueOperation } from "../../src/machines/queues/queue-operation.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { CommonLog, CommonDatabase } from "./common-log.ts";
import { PartitionWorld } from "./partition-world.ts";

const queue = "default";
const replicas = 3;
const tasks = 60;

/** Pops and acknowledges one task after another at this replica. */
function work(world: PartitionWorld<CommonLog>, done: string[]): void {
  const { partition } = world;
  let isAsked = false;
  partition.waiters.enter(
    { queue },
    {
      wanted: () => (isAsked ? 0 : 1),
      operation: () => queueOperation("queue.pop", { queue }, detached),
      asked: () => {
        isAsked = true;
      },
      settled: (_count: number, outcome: Outcome) => {
        isAsked = false;
        assert.equal(outcome.kind, "tasks");
        if (outcome.kind !== "tasks") return false;
        for (const { task, lease, payload } of outcome.tasks) {
          done.push(payload.toString());
          const ack = { queue, leases: [{ task, lease }] };
          partition.submit(queueOperation("queue.ack", ack, detached), { settle: () => {} }, 0);
        }
        return true;
      },
      refused: ({ text }) => assert.fail(text),
    },
  );
}

suite("replicas that write to one log as equals", () => {
  for (const [name, unknown, jumps] of [
    ["with late notifications", 0, false],
    ["with appends of unknown outcome", 0.3, false],
    ["while the clock is set forward by hours", 0.1, true],
  ] as const)
    test(`P1, P3, P5: each task is pushed and done once, ${name}`, async () => {
      for (let seed = 1; seed <= 5; seed++) {
        const clock = new SimulatedClock();
        const random = new SeededRandom(seed);
        const database = new CommonDatabase(clock, random);
        database.unknown = unknown;
        const worlds: PartitionWorld<CommonLog>[] = [];
        for (let node = 1; node <= replicas; node++)
          worlds.push(await PartitionWorld.over(new CommonLog(database), clock, node, node));
        await clock.advanceSettled(3_000);
        const done: string[] = [];
        for (const world of worlds) work(world, done);
        const pushed: Outcome[] = [];
        for (let i = 0; i < tasks; i++) {
          const { partition } = must(worlds[randomBelow(random, replicas)]);
          const push = queueOperation(
            "queue.push",
            { queue, payload: Buffer.from(`${i}`) },
            detached,
          );
          partition.submit(push, { settle: (_tag, outcome) => pushed.push(outcome) }, 0);
          if (jumps && i % 20 === 0) clock.jumpWall(randomBelow(random, 3) * 3_600_000);
          await clock.advanceSettled(randomBelow(random, 30));
        }
        await clock.advanceSettled(20_000);
        const where = `seed ${seed}`;
        assert.deepEqual(new Set(pushed.map(({ kind }) => kind)), new Set(["pushed"]), where);
        assert.equal(pushed.length, tasks, where);
        assert.deepEqual(
          done.map(Number).toSorted((a, b) => a - b),
          Array.from({ length: tasks }, (_, i) => i),
          where,
        );
        const [first, ...others] = worlds.map(
          ({ partition }) => `${partition.position} ${partition.digest}`,
        );
        for (const other of others) assert.equal(other, first, where);
      }
    });
});
