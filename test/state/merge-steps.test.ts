/** A short disk merges its sorted files in steps, in the space of a fifth of the live rows. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { loseAll } from "../../simulator/crash-chooser.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { DiskShortage } from "../../src/state/disk-shortage.ts";
import { upTo } from "../support/numbered.ts";
import {
  type Rows,
  SortedRows,
  type World,
  applied,
  cloneWorld,
  crashedClone,
  liveBytesOf,
  loadRows,
  newStore,
  openStore,
  restartedOn,
  textOf,
} from "./sorted-file-rows.ts";

const small = { mergeMinBytes: 4_096 };

/** Random writes and deletions, on a disk that has only the space that the store asks for. */
async function filled(seed: number) {
  const random = new SeededRandom(seed);
  const { world, store } = await newStore();
  let live: Rows = new Map();
  for (const round of upTo(8)) {
    const changes = new Map<string, string | undefined>();
    for (const _ of upTo(round === 0 ? 400 : 60)) {
      const isDeleted = round > 0 && randomBelow(random, 3) === 0;
      const name = `${1 + randomBelow(random, 2)}/${randomBelow(random, 250)}`;
      changes.set(name, isDeleted ? undefined : String(round).repeat(500));
    }
    live = applied(live, changes);
    await world.clock.drive(store.addDelta(new SortedRows(changes), {}, liveBytesOf(live)));
  }
  const liveBytes = liveBytesOf(live);
  assert.ok(store.mergeBytes(liveBytes) < liveBytes / 4);
  const { disk } = world;
  // The manifest needs some space too.
  disk.capacityBytes += store.mergeBytes(liveBytes) + 8_192 - disk.freeBytesSync("/data");
  return { world, store, live, liveBytes };
}

function shortageOf({ disk }: World): DiskShortage {
  const usableBytes = (): number => disk.freeBytesSync("/data");
  return { deadRatio: 1 / 256, deadMinBytes: 0, usableBytes, makeSpace() {} };
}

suite("a merge in steps", () => {
  test("leaves only the live rows, and is not repeated", () =>
    withLimits(small, async () => {
      for (const seed of upTo(20)) {
        const { world, store, live, liveBytes } = await filled(seed);
        assert.ok(await world.clock.drive(store.maybeMerge(liveBytes, shortageOf(world))));
        assert.equal(textOf(await loadRows(world, store)), textOf(live), `seed ${seed}`);
        const rowsCount = store.sortedFiles.reduce((sum, { rows }) => sum + rows, 0);
        assert.equal(rowsCount, live.size, `seed ${seed}`);
        assert.equal(store.canFreeSpace(liveBytes, shortageOf(world)), false);
      }
    }));

  test("brings no deleted row back after a crash at any disk operation", () =>
    withLimits(small, async () => {
      const { world, store, liveBytes } = await filled(1);
      await store.close();
      const before = await restartedOn(cloneWorld(world));
      for (let count = 0, isDone = false; !isDone; count++) {
        const cut = cloneWorld(world);
        const opened = await openStore(cut);
        cut.disk.failAfter(count);
        const merging = opened.store.maybeMerge(liveBytes, shortageOf(cut));
        isDone = await cut.clock.drive(merging).catch(() => false);
        assert.ok(!isDone || count > 50, "it takes several steps");
        assert.equal(await restartedOn(crashedClone(cut, loseAll)), before, `operation ${count}`);
      }
    }));

  test("ends early if an export keeps the files of the first step", () =>
    withLimits(small, async () => {
      const { world, store, live, liveBytes } = await filled(1);
      const merge = () => world.clock.drive(store.maybeMerge(liveBytes, shortageOf(world)));
      const exported = await store.exportFiles();
      await merge();
      assert.ok(store.checkpointBytes > 1.1 * liveBytes);
      exported.release();
      await world.clock.advanceSettled(1);
      await merge();
      assert.ok(store.checkpointBytes < 1.02 * liveBytes);
      assert.equal(textOf(await loadRows(world, store)), textOf(live));
    }));
});
