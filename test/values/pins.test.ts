/** An export pins the files of its values, whatever happens to their rows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { decodeBlock } from "../../src/values/value-block.ts";
import { pluck } from "../support/checks.ts";
import { bytesOf } from "../node/backup/backup-world.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

for (const place of ["in the log", "kept"])
  test(`a segment that is pinned while it is ${place} outlasts its values, until its release`, async () => {
    const world = await ValueWorld.open();
    const { clock, node } = world;
    await world.set([1, 2]);
    await (place === "kept" ? world.turnOver() : clock.drive(node.checkpoint()));
    const exported = must(await clock.drive(must(node.partitions[0]).checkpointer.export()));
    await world.delete([1, 2]);
    // The log would have reused the segment by then.
    for (let round = 0; round < 3; round++) await world.turnOver();
    assert.equal(world.paths(/\.val$/).length, 1);
    assert.equal(world.paths(/\.wal$/).length, 1, "later segments do not wait for the pinned one");
    const block = await clock.drive(bytesOf(exported.values()));
    assert.deepEqual(pluck(decodeBlock(block, 0), "bytes"), [valueOf(1), valueOf(2)]);
    exported.release();
    await world.rest();
    assert.deepEqual([world.paths(/\.(val|idx)$/), world.errors], [[], []]);
  });
