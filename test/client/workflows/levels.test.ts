/** Below feature level 2, every workflow call fails with an error that names the remedy. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Truba } from "../../../src/client/truba.ts";
import { connect } from "../../../src/client/http/connect-http.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";
import { must } from "../../../src/base/assert.ts";

const notSupported = { code: "NOTSUPPORTED", message: /feature level 2.*"truba upgrade finish"/ };

const renamed = (text: string): string => text.replaceAll("workflow", "unknown");

async function assertRefused(db: Truba): Promise<void> {
  const runs = db.workflows("w");
  for (const call of [
    () => runs.start(),
    () => runs.signal("a", "go"),
    () => runs.result("a"),
    () => runs.get("a"),
    () => runs.list(),
    () => runs.cancel("a"),
    () => runs.retry("a"),
    () => runs.remove("a"),
    () => runs.check(async () => {}),
    () => runs.work({ onError() {} }, async () => {}).finished(),
    () => runs.schedules.create("s", 1, { cron: "@daily" }),
    () => runs.schedules.run("s"),
    () => db.atomic((group) => void group.workflows("w").start()),
  ])
    await assert.rejects(call(), notSupported, String(call));
}

suite("workflows at feature level 1", () => {
  for (const way of ways)
    test(`workflow calls fail with NOTSUPPORTED at feature level 1, ${way}`, async () => {
      await using node = await TestNode.start({ maxLevel: 1, gateway: false });
      await using db = await clientOf(node, way);
      await assertRefused(db);
      assert.deepEqual(await db.schedules(), []);
    });

  test("workflow calls fail with the same message on a server that lacks the workflow verbs", async () => {
    await using node = await TestNode.start({ maxLevel: 1, gateway: false });
    await using db = await connect(await node.httpUrl(), {
      fetch: (url, init) =>
        fetch(
          renamed(url),
          typeof init.body === "string" ? { ...init, body: renamed(init.body) } : init,
        ),
    });
    await assertRefused(db);
    await assert.rejects(db.queue("a b").count(), { code: "BADQUEUENAME" });
  });
});

test("feature level 3 refuses keepFailed, and keeps results in its smaller reserve", async () => {
  await using node = await TestNode.start({ maxLevel: 3, gateway: false });
  await using db = await connect(await node.httpUrl());
  const quiet = { onError() {} };
  const expiring = db.workflows("expiring", { keepFailed: { count: 1 } });
  await assert.rejects(expiring.work(quiet, async () => {}).finished(), { code: "NOTSUPPORTED" });
  const runs = db.workflows("w", { maxBytes: 1_024 });
  await using _worker = runs.work(quiet, async (ctx) =>
    ctx.restart((await ctx.step("a", () => "x".repeat(600_000))).repeat(2)),
  );
  await assert.rejects(runs.result((await runs.start()).id), /restart is 1200002 .* is 1000000/);
});

for (const [level, error] of [
  [3, /onExhausted "fail" needs feature level 4/],
  [4, /has used up its attempts/],
] as const)
  test(`onExhausted needs feature level 4, here at level ${level}`, async () => {
    await using node = await TestNode.start({ maxLevel: level, gateway: false });
    await using db = await connect(await node.httpUrl());
    const runs = db.workflows("w", { onExhausted: "fail" });
    let count = 0;
    await using _worker = runs.work({ onError() {} }, (ctx) =>
      ctx.step("a", () => assert.equal(++count, 2), { attempts: 1 }),
    );
    const { id } = await runs.start();
    await assert.rejects(runs.result(id), error);
    if (level === 3) return assert.equal(count, 0);
    await db.retryExhaustedRuns();
    await runs.result(id);
  });

suite("workflows at feature level 2", () => {
  for (const way of ways)
    test(`only the new features fail with NOTSUPPORTED, ${way}`, async () => {
      await using node = await TestNode.start({ maxLevel: 2, gateway: false });
      await using db = await clientOf(node, way);
      const runs = db.workflows("w");
      for (const call of [
        () => runs.start(0, { delay: 1 }),
        () => runs.start(0, { timeout: 1 }),
        () => runs.signal("a", "go", 1, { start: null }),
        () => runs.retry("a", { force: true }),
        () => runs.delete(),
        () => runs.start(0, { group: "g" }),
        () => runs.schedules.create("g", 0, { cron: "@daily", group: "g" }),
        () => runs.retry("a", { from: "s" }),
        () => runs.events("a").next(),
      ])
        await assert.rejects(
          call(),
          { code: "NOTSUPPORTED", message: /feature level 3/ },
          String(call),
        );
      runs.work({ onError() {} }, (ctx, isChild) =>
        isChild ? ctx.scope("s", () => {}) : ctx.child(ctx.uuid(), "w", true).catch(String),
      );
      assert.match(
        String(await runs.result((await runs.start()).id)),
        /ctx.scope needs feature level 3/,
      );
      const others = db.workflows("other");
      others.work({ onError() {} }, (ctx, emits) =>
        emits ? ctx.step("s", ({ emit }) => emit(1), { attempts: 1 }) : ctx.task("t", "default", 1),
      );
      for (const emits of [true, false])
        await assert.rejects(
          others.result((await others.start(emits)).id),
          emits ? /emit needs feature level 3/ : /ctx.task needs feature level 3/,
        );
    });
});

test("a map fails its run at feature level 3, before any item starts", async () => {
  await using node = await TestNode.start({ maxLevel: 3, gateway: false });
  await using db = await clientOf(node, must(ways[0]));
  const runs = db.workflows("w");
  const started: number[] = [];
  runs.work({ onError() {} }, (ctx) => ctx.map("m", [1], (_, item) => started.push(item)));
  await assert.rejects(runs.result((await runs.start()).id), /ctx.map needs feature level 4/);
  assert.deepEqual(started, []);
});
