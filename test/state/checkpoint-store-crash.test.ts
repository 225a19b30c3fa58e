import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { CheckpointStore } from "../../src/state/checkpoint-store.ts";
import { keepAll, keepFirst, loseAll } from "../../simulator/crash-chooser.ts";
import type { CrashChooser } from "../../simulator/crash-chooser.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { DiskError } from "../../simulator/disk-error.ts";
import {
  addRows,
  applied,
  cloneWorld,
  filesOf,
  liveBytesOf,
  loadRows,
  newWorld,
  openStore,
  restartedOn,
  rows,
  SortedRows,
  textOf,
  newStore,
  crashedClone,
} from "./sorted-file-rows.ts";
import type { Rows, World } from "./sorted-file-rows.ts";
import { labelled } from "../support/labelled.ts";
import { byRound } from "../support/round.ts";

const first = rows({ "1/a": "a", "1/b": "b".repeat(3_000), "2/c": "c" });
const second = rows({ "1/a": undefined, "1/d": "d".repeat(1_500) });
const third = rows({ "1/b": undefined, "1/a": "again", "3/e": "e".repeat(2_000) });
/** Enough rows that three such sorted files trigger a merge. */
const bulk = (body: string): Rows =>
  new Map(Array.from({ length: 60 }, (_, i) => [`1/${i}`, body.repeat(6_000)]));

interface Attempt {
  readonly name: string;
  /** The checkpoints on disk before the attempt. */
  readonly before: readonly Rows[];
  run(store: CheckpointStore): Promise<unknown>;
}

const attempts: readonly Attempt[] = [
  {
    name: "the first checkpoint",
    before: [],
    run: (store) => store.addDelta(new SortedRows(first), { position: 1 }),
  },
  {
    name: "a delta",
    before: [first, second],
    run: (store) => store.addDelta(new SortedRows(third), { position: 3 }),
  },
  {
    name: "a checkpoint without rows",
    before: [first],
    run: (store) => store.addDelta(new SortedRows(rows({})), { position: 3 }),
  },
  {
    name: "a merge",
    before: [bulk("x"), bulk("y"), second, bulk("z")],
    run: (store) => store.maybeMerge(0),
  },
  {
    name: "a delta of several files",
    before: [first],
    run: (store) =>
      withLimits({ mergeMinBytes: 1_000 }, async () => {
        await store.addDelta(new SortedRows(applied(second, third)), { position: 3 }, 0);
        assert.ok(store.sortedFiles.length > 2);
      }),
  },
  {
    name: "a merge with a concurrent delta",
    before: [bulk("x"), bulk("y"), bulk("z")],
    run: (store) =>
      Promise.all([
        store.maybeMerge(0),
        store.addDelta(new SortedRows(second), { position: 3 }),
      ]).then(([merged]) => assert.ok(merged)),
  },
];

async function prepared(attempt: Attempt): Promise<World> {
  const { world, store } = await newStore();
  for (const [i, content] of attempt.before.entries()) {
    await addRows(world, store, content, { position: i / 10 });
  }
  await store.close();
  return world;
}

/** Returns the recovered state before and after the attempt, and its count of disk operations. */
async function dryRun(world: World, attempt: Attempt) {
  const before = await restartedOn(cloneWorld(world));
  const done = cloneWorld(world);
  const { store } = await openStore(done);
  const start = done.disk.operations;
  await done.clock.drive(attempt.run(store));
  const operations = done.disk.operations - start;
  await store.close();
  return { before, after: await restartedOn(done), operations };
}

/** Checks that a start recovers an allowed state, removes leftovers and can checkpoint again. */
async function recovers(world: World, allowed: readonly string[], what: string): Promise<void> {
  const found = await labelled(`${what}: the store does not open`, restartedOn(world));
  assert.ok(allowed.includes(found), `${what}: found ${found.slice(0, 300)}`);
  const { store } = await openStore(world);
  await world.clock.drive(store.removeLeftovers());
  const named = store.sortedFiles.map((file) => `${String(file.id).padStart(8, "0")}.run`);
  const manifest = store.state === undefined ? [] : ["manifest"];
  const files = filesOf(world).filter((name) => name !== "manifest" || manifest.length > 0);
  assert.deepEqual(files, [...named, ...manifest], what);
  await addRows(world, store, rows({ "9/after": "the crash" }), { position: 99 });
  await store.close();
  assert.match(await restartedOn(world), /"position":99.*"9\/after","the crash"/, what);
}

suite("P1, P7: a crash leaves either the old or the new state intact", () => {
  for (const attempt of attempts) {
    test(`recovers from a crash or torn write at every disk operation of ${attempt.name}`, async () => {
      const world = await prepared(attempt);
      const { before, after, operations } = await dryRun(world, attempt);
      assert.ok(operations > 4);
      for (let n = 0; n < operations; n++) {
        const cut = cloneWorld(world);
        const { store } = await openStore(cut);
        cut.disk.failAfter(n);
        const acknowledged = await cut.clock.drive(attempt.run(store)).then(
          () => true,
          () => false,
        );
        const { disk } = cut;
        const sectors = disk.unsyncedSectors().length;
        const choosers: (CrashChooser | SeededRandom)[] = [loseAll, keepAll];
        const step = Math.max(1, Math.ceil(sectors / byRound({ short: 1, long: 8 })));
        for (let torn = 0; torn <= sectors; torn += step) choosers.push(keepFirst(torn, 100));
        for (let seed = 0; seed < byRound({ short: 1, long: 12 }); seed++)
          choosers.push(new SeededRandom(n * 100 + seed));
        for (const [i, chooser] of choosers.entries()) {
          const crashed = crashedClone({ clock: cut.clock, disk }, chooser);
          const allowed = acknowledged ? [after] : [before, after];
          await recovers(crashed, allowed, `crash at operation ${n}, way ${i}`);
        }
        await store.close();
      }
    });
  }

  test("recovers the same state if a power loss follows a killed process and its restart", async () => {
    const attempt = attempts[1];
    assert.ok(attempt !== undefined);
    const world = await prepared(attempt);
    const { operations } = await dryRun(world, attempt);
    for (let n = 0; n < operations; n++) {
      const cut = cloneWorld(world);
      const { store } = await openStore(cut);
      cut.disk.failAfter(n);
      await cut.clock.drive(attempt.run(store)).catch(() => {});
      await store.close();
      cut.disk.kill();
      cut.disk.restart();
      const opened = await openStore(cut);
      const found = `${JSON.stringify(opened.store.state)} ${textOf(await loadRows(cut, opened.store))}`;
      await opened.store.close();
      for (let seed = 0; seed < byRound({ short: 2, long: 8 }); seed++) {
        const crashed = crashedClone(cut, new SeededRandom(seed));
        // The state found at startup must be durable, because the process trims its log up to it.
        await recovers(crashed, [found], `killed at ${n}, power lost with seed ${seed}`);
      }
    }
  });
});

suite("P7: a disk error leaves the store unchanged", () => {
  for (const attempt of attempts) {
    for (const code of ["ENOSPC", "EIO"]) {
      test(`survives ${code} at every disk operation of ${attempt.name}`, async () => {
        const world = await prepared(attempt);
        const { before, after, operations } = await dryRun(world, attempt);
        for (let n = 0; n < operations; n++) {
          const failing = cloneWorld(world);
          const { store } = await openStore(failing);
          const stateBefore = store.state;
          let left = n;
          let failed = "";
          failing.disk.onOperation = ({ kind, path }) => {
            if (left-- !== 0) return;
            failed = kind;
            throw new DiskError(code, kind, path);
          };
          const outcome = await failing.clock.drive(attempt.run(store)).then(
            () => undefined,
            (error: unknown) => error,
          );
          const what = `${code} at operation ${n}, ${failed}`;
          if (failed !== "unlink")
            assert.ok(outcome instanceof DiskError, `${what}: the error was not reported`);
          if (outcome !== undefined && !attempt.name.includes("concurrent")) {
            assert.deepEqual(store.state, stateBefore, what);
            const mine = `${JSON.stringify(store.state)} ${textOf(await loadRows(failing, store))}`;
            assert.equal(mine, before, what);
          }
          await checkCrashAfterError(failing, n, what, [before, after]);
          if (outcome !== undefined && !attempt.name.includes("concurrent")) {
            await failing.clock.drive(attempt.run(store));
          } else {
            await addRows(failing, store, rows({}), { position: 3 });
          }
          const named = store.sortedFiles.map((file) => `${String(file.id).padStart(8, "0")}.run`);
          assert.deepEqual(filesOf(failing), [...named, "manifest"].sort(), `${what}: left over`);
          await store.close();
          if (!attempt.name.includes("concurrent") && outcome !== undefined) {
            assert.equal(await restartedOn(failing), after, what);
          }
        }
      });
    }
  }

  test("after a failed sync, writes the rows to a new file instead of retrying the sync", async () => {
    const { world, store } = await newStore();
    await addRows(world, store, first);
    world.disk.fail({ on: "sync", code: "EIO", path: /\.run$/ });
    const created: string[] = [];
    world.disk.onOperation = ({ kind, path }) => {
      if (kind === "create") created.push(path);
    };
    await assert.rejects(addRows(world, store, second), { code: "EIO" });
    await addRows(world, store, second);
    const sortedFiles = created.filter((path) => path.endsWith(".run"));
    assert.equal(new Set(sortedFiles).size, 2);
    world.disk.crash(loseAll);
    world.disk.restart();
    assert.equal(await restartedOn(world), `{} ${textOf(applied(first, second))}`);
  });

  test("on a full disk, a delta fails and reads still work, until space is freed", async () => {
    const { world, store } = await newStore();
    await addRows(world, store, bulk("x"));
    const used = world.disk.capacityBytes - world.disk.freeBytesSync("/data");
    const needed = store.checkpointBytes;
    for (const room of [0, 10, 5_000, needed - 60_000, needed - 1, needed, needed + 50]) {
      world.disk.capacityBytes = used + room;
      await assert.rejects(addRows(world, store, bulk("y")), { code: "ENOSPC" }, `${room} bytes`);
      assert.equal(textOf(await loadRows(world, store)), textOf(bulk("x")));
      assert.deepEqual(filesOf(world), ["00000001.run", "manifest"]);
    }
    world.disk.capacityBytes = used + needed + 10_000;
    await addRows(world, store, bulk("y"));
    assert.equal(textOf(await loadRows(world, store)), textOf(bulk("y")));
  });

  test("a merge that finds a damaged sorted file reports it and changes nothing", async () => {
    const { world, store } = await newStore();
    for (const body of ["x", "y", "z"]) await addRows(world, store, bulk(body));
    world.disk.flipBit("/data/partitions/0007/00000002.run", 200_000, 3);
    await assert.rejects(world.clock.drive(store.maybeMerge(0)), {
      code: "DATADAMAGED",
      message: /00000002\.run: block \d+ at offset \d+/,
    });
    assert.deepEqual(
      store.sortedFiles.map((file) => file.id),
      [1, 2, 3],
    );
    assert.deepEqual(filesOf(world), ["00000001.run", "00000002.run", "00000003.run", "manifest"]);
  });
});

/** Simulates several random power losses right after the error. */
async function checkCrashAfterError(
  world: World,
  n: number,
  what: string,
  allowed: readonly string[],
) {
  for (let seed = 0; seed < byRound({ short: 1, long: 6 }); seed++) {
    const crashed = crashedClone(world, new SeededRandom(n * 10 + seed));
    const found = await restartedOn(crashed);
    // A concurrent merge and delta can end in four ways, but only the delta affects the state.
    assert.ok(allowed.includes(found), `${what}, crash ${seed}: found ${found.slice(0, 300)}`);
  }
}

suite("P1, P7: random histories of a checkpoint store", () => {
  test("any crash recovers the last acknowledged checkpoint or a later attempt", async () => {
    for (let seed = 1; seed <= byRound({ short: 1, long: 12 }); seed++)
      await labelled(`seed ${seed}`, checkRandomHistory(seed));
  });
});

/** Runs checkpoints, merges, disk errors and crashes in random order against the model. */
async function checkRandomHistory(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const world = newWorld();
  let { store } = await openStore(world);
  let live: Rows = new Map();
  /** Changes that are not in an acknowledged checkpoint. */
  let dirty: Rows = new Map();
  let allowed = ["undefined []"];
  let merging: Promise<unknown> = Promise.resolve();
  for (let step = 1; step <= 60; step++) {
    const changes = randomRows(random);
    live = applied(live, changes);
    dirty = new Map([...dirty, ...changes]);
    if (randomBelow(random, 3) === 0) {
      world.disk.fail({ on: "write", code: "ENOSPC", skip: randomBelow(random, 6) });
      world.disk.fail({ on: "syncDirectory", code: "EIO", skip: randomBelow(random, 6) });
    }
    const willCrash = randomBelow(random, 6) === 0;
    if (willCrash) world.disk.failAfter(randomBelow(random, 25));
    // Half of the calls claim that no bytes are live, which triggers a merge.
    merging = Promise.all([merging, store.maybeMerge(randomBelow(random, 2) * 2 ** 30)]);
    merging.catch(() => {});
    const text = `{"step":${step}} ${textOf(live)}`;
    const adding = store.addDelta(new SortedRows(dirty), { step });
    await world.clock.drive(adding).then(
      () => {
        allowed = [text];
        dirty = new Map();
      },
      () => {
        allowed.push(text);
      },
    );
    if (willCrash || randomBelow(random, 10) === 0) {
      await world.clock.drive(store.close());
      await world.clock.drive(merging.catch(() => {}));
      merging = Promise.resolve();
      world.disk.crash(random);
      world.disk.clearFaults();
      world.disk.restart();
      const found = await restartedOn(world);
      assert.ok(allowed.includes(found), `step ${step}: found ${found.slice(0, 300)}`);
      ({ store } = await openStore(world));
      // All changes since the checkpoint are replayed from the log.
      dirty = new Map([...(await loadRows(world, store))].map(([name]) => [name, undefined]));
      dirty = new Map([...dirty, ...live]);
      allowed = [found];
    }
  }
  await world.clock.drive(store.close());
}

function randomRows(random: SeededRandom): Rows {
  const changes = new Map<string, string | undefined>();
  const count = randomBelow(random, 6);
  for (let i = 0; i < count; i++) {
    const name = `${randomBelow(random, 2)}/${randomBelow(random, 12)}`;
    const bytes = randomBelow(random, 8) === 0 ? 400_000 : randomBelow(random, 2_000);
    changes.set(name, randomBelow(random, 4) === 0 ? undefined : random.u32() + "v".repeat(bytes));
  }
  return changes;
}

test("the test model counts live bytes the same way as the store", () => {
  assert.equal(liveBytesOf(rows({ "12/key": "body" })), 3 + 4 + 10);
});
