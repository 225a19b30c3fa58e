/** The simulator's view of when an operation was applied. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lastOperationMs } from "../../simulator/cluster/checkers/operation-time.ts";
import { DamageWorld } from "../../simulator/damage/damage-world.ts";
import { must } from "../../src/base/assert.ts";

test("an entry without a numbered operation does not change the time of the last one", async () => {
  const world = new DamageWorld(1, { hosts: 1, partitions: 1 });
  world.start(world.hosts);
  await world.until("it has formed", () => world.isHealthy);
  const replica = must(world.host(0).node?.partitions[0]);
  lastOperationMs(replica);
  await world.write(1);
  const { number, timestamp, stack } = replica;
  assert.equal(lastOperationMs({ stack, number, timestamp: timestamp + 6 }), timestamp);
  assert.equal(
    lastOperationMs({ stack, number: number + 1, timestamp: timestamp + 6 }),
    timestamp + 6,
  );
});
