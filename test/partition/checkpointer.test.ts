/** A checkpoint is a point-in-time snapshot, and a partition can start from it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { MemoryLog } from "../log/memory-log.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { versionSeven } from "../machines/replica.ts";
import { set } from "../node/node-world.ts";
import { digestBatch } from "./foreign-batch.ts";
import { PartitionWorld } from "./partition-world.ts";

/** Advances 1 ms at each reading, so that time-sliced work yields to other work. */
class SelfAdvancingClock extends SimulatedClock {
  override monotonicMs(): number {
    this.elapse(1);
    return super.monotonicMs();
  }
}

/** Restarts the partition from a checkpoint of everything that was applied. */
async function startedFromCheckpoint(world: PartitionWorld): Promise<PartitionWorld> {
  assert.ok(await world.clock.drive(world.partition.checkpointer.run()));
  assert.equal(world.partition.checkpointer.position, world.partition.position);
  world.stop();
  return PartitionWorld.open(world, world.writer + 1);
}

suite("P1: a checkpoint is a point-in-time snapshot", () => {
  test("an operation applied during a checkpoint is left out of it and replayed from the log", async () => {
    const clock = new SelfAdvancingClock();
    const world = await PartitionWorld.over(new MemoryLog(clock), clock);
    for (let i = 0; i < 2_000; i++) world.issue(set(i, 1));
    await world.run();
    const { checkpointer, position } = world.partition;
    let appliedAtEnd = 0;
    const written = checkpointer.run().then(() => {
      appliedAtEnd = world.partition.position;
    });
    world.issue(set(1, 2));
    await clock.drive(written);
    assert.equal(appliedAtEnd, position + 1, "the operation came in between");
    assert.equal(checkpointer.position, position);
    world.stop();
    const again = await PartitionWorld.open(world, 2);
    for (const field of ["number", "timestamp"] as const)
      assert.equal(again.partition[field], world.partition[field], field);
    assert.equal(again.partition.state.digest, world.partition.state.digest);
  });
});

suite("a start from a checkpoint", () => {
  test("P3: a request id that expired before a checkpoint is still rejected after a restart", async () => {
    const world = await PartitionWorld.open();
    const id = versionSeven(world.clock.wallMs(), 1);
    await world.send(set(1), id);
    await world.clock.advanceSettled(1.3 * limits.onceWindowMs);
    assert.equal(world.partition.stack.once.count, 0);
    const again = await startedFromCheckpoint(world);
    const { digest } = again.partition.state;
    const repeated = await again.send(set(1), id);
    assert.equal(again.codeOf(repeated), "REQUESTTOOOLD");
    assert.equal(again.partition.state.digest, digest);
  });

  for (const [name, difference] of [
    ["a matching digest of an earlier operation is accepted", 0],
    ["a different digest of an earlier operation stops the replica", 1],
  ] as const) {
    test(`P5: after a start from a checkpoint, ${name}`, async () => {
      const world = await PartitionWorld.open();
      await world.send(set(1));
      world.log.append(digestBatch(1, 0, 0));
      await world.run();
      const { number } = world.partition;
      const { digest } = world.partition;
      await world.send(set(2));
      assert.notEqual(world.partition.digest, digest);
      const again = await startedFromCheckpoint(world);
      again.log.append(digestBatch(2, number, digest + difference));
      if (difference === 0) await again.run();
      else await assert.rejects(again.run(), { code: "DATADAMAGED", message: /operation 2 has/ });
      assert.equal(again.partition.number, 4);
    });
  }
});
