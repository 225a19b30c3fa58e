/** P8: what a node admits after it has begun to refuse results, and what its status advises. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Truba } from "../../src/client/truba.ts";
import { workflow } from "../../src/index.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import type { NodeSetup } from "../support/node-builder.ts";
import { bytesOf, restored } from "./backup/backup-world.ts";
import { RequestsWorld, codeOf } from "./requests/requests-world.ts";

const options = { concurrency: 20, onError() {} };
const text = (length: number): string => "x".repeat(length);

async function openWorld(mebibytes: number, setup: NodeSetup = {}) {
  const memory = { maxBytes: mebibytes * 2 ** 20, machineBytes: 2 ** 40 };
  const world = await RequestsWorld.open({ memory, values: { minBytes: Infinity }, ...setup });
  const { node, clock, files } = world;
  const channel = new LocalChannel(node, clock, () => world.stop());
  const db = new Truba(channel, {
    clock,
    random: new SeededRandom(mebibytes),
    logger: silentLogger,
  });
  const runs = db.workflows(workflow("w"));
  return { node, clock, files, db, runs, [Symbol.asyncDispose]: () => db.close() };
}

suite("the last reserve", () => {
  for (const noun of ["runs", "sessions"])
    test(`held ${noun} whose steps do not fit together end one after the other`, async () => {
      await using world = await openWorld(4);
      const { db, runs, clock } = world;
      const sessions = db.sessions("k");
      await sessions.create();
      for (let at = 0; at < 20; at++)
        await (noun === "runs" ? runs.start("a") : sessions.start("a"));
      let steps = 0;
      const step = () => delay(clock, 100 + steps++).then(() => text(30_000));
      runs.work(options, async (ctx) => {
        for (let at = 0; at < 10; at++) await ctx.step("s", step);
      });
      sessions.handle(options, async ({ records }) =>
        records.length > 10 ? { delete: true } : { append: await step() },
      );
      await clock.advance("40s");
      assert.equal(steps, 200);
    });

  for (const [doneCount, isNamed] of [
    [10, false],
    [150, true],
  ] as const)
    test(`status ${isNamed ? "advises" : "does not advise"} a purge of ${doneCount} done tasks beside a backlog`, async () => {
      await using world = await openWorld(2);
      const { node, db, clock } = world;
      const [sent, backlog] = [db.queue("sent"), db.queue("default")];
      await sent.create();
      for (let at = 0; at < doneCount; at++) {
        await sent.push(text(4_000), { keepDone: { count: 1_000 } });
        await (await sent.pop())?.ack();
      }
      while (await backlog.push(text(4_000)).then(Boolean, () => false));
      await clock.advance("3s");
      assert.equal(/keepDone keeps in queue "sent"/.test(node.workWatch.warning ?? ""), isNamed);
    });

  test("status names a held run that does not fit, and its removal frees the node", async () => {
    await using world = await openWorld(2);
    const { node, runs, clock } = world;
    const { id } = await runs.start("a");
    runs.work(options, async (ctx) => {
      for (;;) await ctx.step("s", () => text(100_000));
    });
    await clock.advance("3s");
    assert.match(must(node.workWatch.warning), /steps of workflow "w".* remove sessions or runs/);
    await runs.remove(id);
    await clock.advance("4s");
    assert.deepEqual([node.workWatch.warning, node.memory.refuses], [undefined, false]);
  });

  for (const [name, bytes, count, minBytes] of [
    ["small results", 700, 500, Infinity],
    ["results whose steps are on disk", 10_000, 100, 9_500],
  ] as const)
    test(`${name} stop at its end, until finished runs are removed`, async () => {
      await using world = await openWorld(1, { partitions: 1, values: { minBytes } });
      const { node, db, runs, clock } = world;
      runs.work(options, async (ctx) => {
        const result = () => ctx.step("s", () => text(bytes));
        const early = bytes > minBytes ? await result() : undefined;
        await ctx.sleep("5s");
        const value = early ?? (await result());
        await ctx.step("last", () => 1);
        // A larger result would go to disk too.
        return value.slice(0, 9_000);
      });
      for (let at = 0; at < count; at++) await runs.start("a");
      await clock.advance("2s");
      const filler = db.queue("filler");
      await filler.create();
      while ((await codeOf(filler.push(text(900)))) === "done");
      await clock.advance("8s");
      assert.ok(node.memory.ratio < 1.23, `${node.memory.ratio}`);
      assert.match(must(node.workWatch.warning), /steps of workflow "w"/);
      let removed = 0;
      for (let round = 0; round < 30 && removed < count; round++) {
        for (const { id } of await runs.list({ state: "done" }))
          removed += Number(await runs.remove(id));
        await clock.advance("2s");
      }
      assert.equal(removed, count);
    });

  test("results that go to disk do not use it up", async () => {
    await using world = await openWorld(1, { partitions: 1, values: { minBytes: 1_000 } });
    const { node, db, runs, clock } = world;
    runs.work(options, (ctx) => ctx.sleep("5s").then(() => text(10_000)));
    for (let at = 0; at < 100; at++) await runs.start("a");
    await clock.advance("2s");
    await db.queue("filler").create();
    while ((await codeOf(db.queue("filler").push(text(900)))) === "done");
    await clock.advance("8s");
    assert.equal((await runs.list({ state: "done", count: 100 })).length, 100);
    assert.equal(node.workWatch.warning, undefined);
  });

  test("a backup of an outage drains after a restore into more partitions", async () => {
    await using full = await openWorld(1, { partitions: 1 });
    const work = ({ db, runs }: typeof full, call: () => void): void => {
      db.queue("q").work(options, call);
      db.sessions("k").handle(options, () => (call(), { delete: true }));
      runs.work(options, (ctx) => ctx.step("s", call));
    };
    await full.db.queue("q").create();
    await full.db.sessions("k").create();
    for (let at = 0; at < 12; at++) {
      await full.db.queue("q").push("a");
      await full.db.sessions("k").start("a");
      await full.runs.start("a");
    }
    await full.db.queue("filler").create();
    while ((await codeOf(full.db.queue("filler").push(text(9_000)))) === "done");
    work(full, () => assert.fail("down"));
    await withLimits({ failureCredit: 4 }, () => full.clock.advance("4s"));
    assert.match(
      must(full.node.workWatch.warning),
      /failures of queue "q", session kind "k", workflow "w";/,
    );
    const backup = await bytesOf(full.node.backups.stream());
    const copy = await restored(backup, { partitions: 3 });
    await copy.stop();
    await using split = await openWorld(8, { files: copy.files, partitions: 3 });
    let finished = 0;
    work(split, () => {
      finished++;
    });
    await split.clock.advance("100s");
    assert.deepEqual([finished, split.node.workWatch.warning], [36, undefined]);
  });

  test("status names a queue whose groups wait, and they go on once data is deleted", async () => {
    await using world = await openWorld(1, { partitions: 1 });
    const { node, db, clock } = world;
    const jobs = db.queue("default");
    await jobs.pushMany(Array.from({ length: 40 }, () => "a"));
    let runs = 0;
    jobs.work({ onError() {} }, async (task) => {
      runs++;
      await delay(clock, 1_000);
      await db.atomic((group) => {
        group.ack(task);
        group.records().set(`r${task.task}`, text(20_000));
      });
    });
    await clock.advance("50s");
    assert.ok(runs < 40, `${runs} tasks have run`);
    assert.match(must(node.workWatch.warning), /workers of queue "default".* delete other data/);
    for (let round = 0; round < 20; round++) {
      for (let task = 0; task < 60; task++) await db.records().delete(`r${task}`);
      await clock.advance("3s");
    }
    assert.deepEqual(
      [runs, (await jobs.count()).leased, node.workWatch.warning],
      [40, 0, undefined],
    );
  });

  test("a node that starts above its limit passes tasks on, unless that adds data", async () => {
    const before = await openWorld(8);
    for (const name of ["{q}1", "{q}2"]) await before.db.queue(name).create();
    for (let at = 0; at < 20; at++) await before.db.queue("{q}1").push(text(50_000));
    await before.db.close();
    await using world = await openWorld(1, { files: before.files });
    const { db, clock } = world;
    await clock.advance("1s");
    let taken = 0;
    db.queue("{q}1").work(options, (task) =>
      db
        .atomic((group) => {
          group.ack(task);
          group.queue("{q}2").push(text(taken++ < 15 ? 50_000 : 51_000));
        })
        .then(() => {}),
    );
    await clock.advance("2s");
    assert.equal((await db.queue("{q}2").stats()).waiting, 15);
    let finished = 0;
    db.queue("{q}2").work(() => {
      finished++;
    });
    await clock.advance("5s");
    assert.equal(finished, 20);
  });
});
