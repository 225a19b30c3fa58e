/** A partition requests a turn of the node. Without one, its work would wait forever. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { MemoryLog } from "../log/memory-log.ts";
import { disconnected } from "../../src/partition/own-operations.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { set } from "../node/node-world.ts";
import { PartitionWorld } from "./partition-world.ts";

/** Rejects the next `refusals` batches, like a Raft group with too many pending proposals. */
class RefusingLog extends MemoryLog {
  refusals = 0;

  override append(batch: Buffer): TrubaError | undefined {
    if (this.refusals === 0) return super.append(batch);
    this.refusals--;
    return new TrubaError("OVERLOADED", "enough for now");
  }
}

suite("a partition requests a turn", () => {
  test("P4: a partition resends its own proposal after the log has rejected it", async () => {
    const clock = new SimulatedClock();
    const log = new RefusingLog(clock);
    const world = await PartitionWorld.over(log, clock);
    await world.send(set(1));
    assert.equal(world.partition.hasPendingWork, false);
    log.refusals = 1;
    const { number } = world.partition;
    world.partition.propose(disconnected({ node: 1, incarnation: 1, connection: 7 }));
    await world.run();
    assert.deepEqual([log.refusals, world.partition.number], [0, number]);
    await world.clock.advanceSettled(1_000);
    assert.equal(world.partition.number, number + 1);
    assert.equal(world.partition.hasPendingWork, false);
  });
});
