/** The manual's recipe for a purged queue, judged by the mails that a worker then sends. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { EmbeddedTruba, Truba } from "../../../src/index.ts";
import { loadLibrary } from "../../support/build.ts";
import { Gate, eventually } from "../../support/checks.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { Manual } from "./manual.ts";

const heading = "A queue was purged by mistake";

async function openShop({ path, url }: Manual): Promise<EmbeddedTruba> {
  return (await loadLibrary()).open(join(path, "data"), { shared: true, archive: url });
}

/** Runs the section's commands, the second with the time that the first prints. */
async function listPurged(manual: Manual, db: EmbeddedTruba): Promise<void> {
  await db.archived();
  const listed = await manual.run(manual.commands(heading)[0]);
  const before = must(/of queue "emails".* --at (.+)$/m.exec(listed)?.[1], listed);
  manual.replace({ "2027-01-05T09:41:00Z": before });
  await manual.run(manual.commands(heading)[1]);
}

async function pushBack(manual: Manual): Promise<void> {
  const { code, stderr } = await manual.script(heading).killAfter(60_000);
  assert.equal(code, 0, stderr);
}

async function untilDrained(db: Truba): Promise<void> {
  await eventually(async () => {
    const { waiting, leased } = await db.queue("emails").count();
    return waiting + leased === 0;
  });
}

/** All that `peek` shows of the pending tasks, apart from what a new push must change. */
async function pending(db: Truba) {
  const tasks = await db.queue("emails").peek({ state: "any", count: 1_000 });
  return tasks
    .filter(({ state }) => state === "waiting" || state === "delayed")
    .map((task) => ({
      ...task,
      expiresAtMs: 0,
      task: 0,
      pushedAtMs: 0,
      idempotencyKey: "",
      value: createHash("sha256").update(task.bytes()).digest("hex"),
      expiresInDays: task.expiresAtMs && Math.round((task.expiresAtMs - Date.now()) / 86_400_000),
    }));
}

suite("the manual's recipe for a purged queue", { skip: notBuilt }, () => {
  test("sends each mail once, although it is interrupted and repeated", async () => {
    using manual = new Manual();
    await using db = await openShop(manual);
    const emails = db.queue("emails", { schema: z.object({ to: z.number() }) });
    const all = Array.from({ length: 450 }, (_, to) => to);
    await emails.create();
    await emails.pushMany(all.map((to) => ({ to })));
    const sent: number[] = [];
    const slow = new Gate();
    using _ = { [Symbol.dispose]: () => slow.open() };
    emails.work({ concurrency: 2, prefetch: 5 }, async ({ value: { to } }) => {
      if (sent.push(to) > 20) await slow.opened;
    });
    await eventually(async () => {
      const { waiting, leased } = await emails.count();
      return sent.length === 22 && leased > 2 && waiting + leased === all.length - 20;
    });
    await emails.purge();
    await eventually(async () => (await emails.count()).leased === 2);
    slow.open();
    await untilDrained(db);
    assert.equal(sent.length, 22);
    await listPurged(manual, db);

    // A limit interrupts the script at a known place.
    await emails.pause();
    await emails.alter({ maxSize: 150 });
    assert.match((await manual.script(heading).killAfter(60_000)).stderr, /QUEUEFULL/);
    await emails.alter({ maxSize: null });
    await emails.resume();
    await untilDrained(db);
    assert.ok(sent.length > 22);
    await pushBack(manual);
    await untilDrained(db);
    assert.deepEqual(sent, all);
  });

  test("fills a deleted queue, and leaves a run's task to the run's retry", async () => {
    using manual = new Manual();
    await using db = await openShop(manual);
    const emails = db.queue("emails");
    await emails.create();
    await emails.push('"plain"');
    const orders = db.workflows("order");
    orders.work(async (ctx) => {
      await ctx.task("mail", "emails", { to: "ann" });
    });
    const { id } = await orders.start();
    await eventually(async () => (await emails.count()).waiting === 2);
    await emails.delete();
    await assert.rejects(orders.result(id), /queue was deleted/);
    await listPurged(manual, db);
    await emails.create();
    await pushBack(manual);
    const sent: unknown[] = [];
    emails.work((task) => void sent.push(task.json()));
    await orders.retry(id);
    await orders.result(id);
    await untilDrained(db);
    assert.deepEqual(sent, ["plain", { to: "ann" }]);
  });

  test("keeps values and options, and adds only what was purged", async () => {
    using manual = new Manual();
    await using db = await openShop(manual);
    const emails = db.queue("emails", {
      priorities: "any",
      lease: "1h",
      keep: "1h",
      keepValues: true,
    });
    await emails.create();
    await emails.pushMany(["done", "dead", "done after the purge"]);
    await must(await emails.pop()).ack();
    await must(await emails.pop()).nack({ dead: true });
    const running = must(await emails.pop());
    const large = Buffer.alloc(limits.valueMaxBytes, "large");
    await emails.pushEach([
      { value: Buffer.from([0, 255, 128, 10]), priority: -3 },
      { value: "", priority: 2n ** 62n },
      { value: "delayed", delay: "1d", expiry: "3d" },
      { value: "expiring", expiry: "2d" },
      { value: "keyed", key: "ann", name: "welcome", metadata: "é", dedup: "its own" },
      { value: "first", group: "bob", maxDeliveries: 0, backoff: { first: "3s", max: "1m" } },
      { value: "second", group: "bob", maxDeliveries: 2, backoff: { max: "9s" } },
      { value: "kept", keepDone: true, keepDead: { for: "1d", count: 5 } },
      { value: "counted", keepDone: { count: 7 }, keepDead: false },
      { value: "traced", traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01` },
      ...Array.from({ length: 10 }, () => ({ value: large })),
    ]);
    const purged = await pending(db);
    await emails.push("expired", { expiry: 500 });
    await emails.purge();
    await emails.purge({ state: "dead" });
    await running.ack();
    await Promise.all([listPurged(manual, db), sleep(500)]);
    assert.ok(purged.length >= 20);
    await pushBack(manual);
    assert.deepEqual(await pending(db), purged);
  });
});
