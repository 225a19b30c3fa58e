/** Finished runs on the disk of a node, as the library sees them. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MemberWorld } from "../../simulator/members/member-world.ts";
import { TransferCluster } from "../../simulator/transfers/transfer-cluster.ts";
import { placesOfValue } from "../../simulator/values/value-host.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import { Truba } from "../../src/client/truba.ts";
import { FatalError, workflow } from "../../src/index.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import type { Node } from "../../src/node/node.ts";
import { sampleWorld } from "../client/workflows/stored-workflow.ts";
import { bytesOf, restored } from "../node/backup/backup-world.ts";
import { RequestsWorld } from "../node/requests/requests-world.ts";
import { upTo } from "../support/numbered.ts";
import { assertOrders, eventsOfOrder, finishOrders, textOf } from "./finished-runs.ts";
import { ValueWorld, segmentBytes } from "./value-world.ts";

function libraryAt(node: Node, clock: Clock): Truba {
  const channel = new LocalChannel(node, clock, async () => {});
  return new Truba(channel, { clock, random: new SeededRandom(1), logger: silentLogger });
}

const libraryOf = ({ node, host }: ValueWorld): Truba => libraryAt(node, host.process);

/** The rows of records and results. */
function rowsInMemory({ partitions }: Node): number {
  const tables = partitions.flatMap(({ state }) => [8, 35, 44].map((id) => must(state.table(id))));
  return tables.reduce((sum, { count }) => sum + count, 0);
}

async function offload(world: ValueWorld): Promise<void> {
  await world.after(limits.offloadEveryMs);
  await world.turnOver();
}

async function withOrders(): Promise<ValueWorld> {
  const world = await ValueWorld.open();
  await world.clock.drive(finishOrders(libraryOf(world)));
  await offload(world);
  assert.equal(rowsInMemory(world.node), 0);
  return world;
}

/** Damages the copy that moving the run has written, which is the last. */
function damage({ files }: ValueWorld, text: string): void {
  for (const { path } of placesOfValue(files, Buffer.from(text)))
    files.flipBit(path, Buffer.from(files.contents(path)).lastIndexOf(text), 1);
}

/** Returns how many of these runs have a history, which must be the newest. */
async function keptCount(db: Truba, count: number): Promise<number> {
  const kept: number[] = [];
  for (const at of upTo(count)) if ((await db.workflows("w").get(`${at}`)).steps) kept.push(at);
  assert.deepEqual(kept, upTo(count).slice(count - kept.length));
  return kept.length;
}

suite("finished runs on disk", () => {
  test("they are read from the files, also after a power loss and a restore with a split", async () => {
    const world = await withOrders();
    await world.restart();
    await world.clock.drive(assertOrders(libraryOf(world)));
    assert.ok(world.status.misses >= 16);
    const beforeMs = world.clock.monotonicMs();
    const page = await world.call("workflow.events", {
      workflow: "order",
      id: "a",
      after: 1,
      count: 2,
      waitMs: 60_000,
    });
    assert.deepEqual([page.events.map(({ number }) => number), page.more], [[2, 3], true]);
    assert.equal(world.clock.monotonicMs(), beforeMs, "a page from disk ends the wait");
    const backup = await world.clock.drive(bytesOf(world.node.backups.stream()));
    await using split = await sampleWorld(await restored(backup, { partitions: 4 }));
    await assertOrders(split.db);
  });

  test("the node chooses the default of keepBytes, and keeps a given one", async () => {
    const world = await ValueWorld.open();
    await using inMemory = await sampleWorld();
    for (const db of [libraryOf(world), inMemory.db])
      for (const each of [workflow("default"), workflow("given", { keepBytes: 4 * 2 ** 20 })])
        db.workflows(each).work(async () => {});
    await Promise.all([world.rest(), inMemory.world.clock.advance(0)]);
    const answers = [
      await world.call("workflow.definitions", {}),
      await inMemory.world.call("workflow.definitions", {}),
    ];
    const mebibytes = answers.map(({ workflows }) =>
      workflows.map(({ keepBytes }) => keepBytes / 2 ** 20),
    );
    assert.deepEqual(mebibytes, [
      [1_024, 4],
      [4, 4],
    ]);
  });

  test("damage affects only that part of its run, and removing the run ends it", async () => {
    const world = await withOrders();
    for (const text of [textOf("input", "a"), textOf("event 0", "b"), textOf("result", "c")])
      damage(world, text);
    const db = libraryOf(world);
    const orders = db.workflows("order");
    const check = async (): Promise<void> => {
      await assert.rejects(orders.get("a"), {
        code: "DATADAMAGED",
        message: /of run a is damaged/,
      });
      assert.equal(await orders.result("a"), textOf("result", "a"));
      assert.deepEqual(await eventsOfOrder(db, "b"), ["missed", textOf("event 4", "b"), "commit"]);
      await assert.rejects(orders.result("c"), { code: "DATADAMAGED" });
      await assertOrders(db, ["d"]);
      assert.equal(world.status.damaged, 3);
      for (const id of "abc") await orders.remove(id);
    };
    await world.clock.drive(check());
    assert.equal(world.status.damaged, 0);
  });

  test("a dry run lists a finished child without reading its history", async () => {
    const world = await ValueWorld.open();
    const tree = workflow("tree");
    const runs = libraryOf(world).workflows(tree);
    runs.work({ onError() {} }, async (ctx, depth: number) => {
      if (depth === 2) await ctx.step("pay", () => textOf("step", "leaf"));
      else await ctx.child("inner", tree, depth + 1);
      if (depth === 0) throw new FatalError("wrong");
    });
    await world.clock.drive(runs.start(0, { id: "r" }));
    await world.rest();
    const dryRun = () => world.clock.drive(runs.retry("r", { from: "inner", dryRun: true }));
    const before = await dryRun();
    assert.deepEqual(
      before.calls.map(({ name }) => name),
      ["inner"],
    );
    await offload(world);
    assert.deepEqual(await dryRun(), before);
    damage(world, '"pay"');
    assert.deepEqual(await dryRun(), before);
  });

  test("a wiped member gets them with its checkpoint, and one short disk of three drops none", async () => {
    const world = new MemberWorld(1, { hosts: 4 });
    const cluster = await TransferCluster.create(world, {
      values: { minBytes: 16, cacheBytes: 0 },
      diskReserveBytes: 16 * segmentBytes,
    });
    const [a, c] = [world.host(0), world.host(2)];
    await cluster.result(finishOrders(libraryAt(must(a.node), world.time)));
    cluster.keysCount = 3;
    await cluster.fill(5);
    cluster.keysCount = 0;
    c.end("kill");
    c.wipe();
    c.start();
    await cluster.settle();
    assert.ok(must(c.node).values.status.receivedBytes > 0, "values were transferred");
    assert.equal(rowsInMemory(must(c.node)), 0);
    const leader = must(
      upTo(3)
        .map((at) => world.host(at))
        .find(({ node }) => node?.partitions[0]?.ledTerm),
    );
    leader.files.capacityBytes -=
      leader.files.freeBytesSync(leader.dataDirectory) - 8 * segmentBytes;
    await world.pass(3_000);
    assert.ok(must(leader.node).wal.spareBytes < 0, "the disk is short");
    await cluster.result(assertOrders(libraryAt(must(c.node), world.time)));
  });
});

suite("histories give way to new data", () => {
  test("on a short disk, also when no run ends", async () => {
    const world = await ValueWorld.open({
      diskReserveBytes: 2 * segmentBytes,
      values: { minBytes: 64 },
    });
    world.files.capacityBytes = 32 * segmentBytes;
    const db = libraryOf(world);
    db.workflows("w").work(async () => {});
    const slowly = async (count: number, write: (at: number) => Promise<unknown>) => {
      for (const at of upTo(count)) {
        await world.clock.drive(write(at));
        await world.clock.advanceSettled(400);
        assert.equal(world.node.diskSpace, undefined, `the disk is full at write ${at}`);
      }
    };
    // Each compaction drops a different number, so one moment does not show how many fit.
    const counts: number[] = [];
    for (const round of upTo(12)) {
      const start = (at: number) =>
        db.workflows("w").start(" ".repeat(4_000), { id: `${25 * round + at}` });
      await slowly(25, start);
      counts.push(await world.clock.drive(keptCount(db, 25 * round + 25)));
    }
    const [most, kept = 0] = [Math.max(...counts.slice(-4)), counts.at(-1)];
    assert.ok(most > 40 && kept > 0 && kept < 300, `${counts.join()} histories`);
    await slowly(140, (at) => db.records().set(`${at}`, Buffer.alloc(4_000)));
    const left = await world.clock.drive(keptCount(db, 300));
    assert.ok(left < kept / 2, `${left} of ${kept} histories`);
    assert.match(world.warnings.join(), /disk space is short, so the oldest finished runs/);
  });

  test("near the memory limit, also when no run ends", async () => {
    const memory = { maxBytes: 16 * 2 ** 20, machineBytes: 2 ** 30 };
    await using opened = await sampleWorld(await RequestsWorld.open({ partitions: 1, memory }));
    const { db, world } = opened;
    const runs = db.workflows(workflow("w", { keepBytes: 2 ** 30 }));
    runs.work(async () => {});
    const text = " ".repeat(100_000);
    for (const at of upTo(150))
      await runs.start(text, { id: `${at}` }).then(({ id }) => runs.result(id));
    const kept = await keptCount(db, 150);
    assert.ok(kept > 40 && kept < 150, `${kept} histories`);
    for (const at of upTo(70)) {
      await db.records().set(`${at}`, text);
      assert.equal(world.node.memory.refuses, false);
    }
    const left = await keptCount(db, 150);
    assert.ok(left > 0 && left < kept / 2, `${left} of ${kept} histories`);
  });
});
