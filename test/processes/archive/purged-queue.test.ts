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

/** A time after all earlier writes, and before all later ones. */
async function moment(): Promise<string> {
  await sleep(5);
  return sleep(5, new Date().toISOString());
}

/** Runs the section's commands for the moments around `mistake`, which may name the first. */
async function restoreAround(
  manual: Manual,
  db: EmbeddedTruba,
  mistake: (beforeMs: number) => Promise<string | void>,
) {
  const start = await moment();
  const before = (await mistake(Date.parse(start))) ?? start;
  manual.replace({ "2027-01-05T09:41:00Z": before, "2027-01-05T09:41:02Z": await moment() });
  // The archive ends with its last write.
  await db.records().set("other", "work");
  await db.archived();
  for (const words of manual.commands(heading)) await manual.run(words);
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
async function pending(db: Truba, pushedByMs = Infinity) {
  const tasks = await db.queue("emails").peek({ state: "any", count: 1_000 });
  return tasks
    .filter(({ state }) => state === "waiting" || state === "delayed")
    .filter(({ pushedAtMs }) => pushedAtMs <= pushedByMs)
    .map(({ expiresAtMs, value, ...rest }) => ({
      ...rest,
      task: 0,
      pushedAtMs: 0,
      value: createHash("sha256").update(value).digest("hex"),
      expiresInDays: expiresAtMs && Math.round((expiresAtMs - Date.now()) / 86_400_000),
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
    await restoreAround(manual, db, async () => {
      await emails.purge();
      await eventually(async () => (await emails.count()).leased === 2);
      await db.archived();
      const listed = await manual.run(manual.commands(heading)[0]);
      return must(/^purge +of queue "emails".* --at (.+)$/m.exec(listed)?.[1], listed);
    });
    slow.open();
    await untilDrained(db);
    assert.equal(sent.length, 22);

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

  test("also fills a deleted queue, once it is created again", async () => {
    using manual = new Manual();
    await using db = await openShop(manual);
    const emails = db.queue("emails");
    await emails.create();
    await emails.pushMany(["a", "b"]);
    const deleted = await pending(db);
    await restoreAround(manual, db, async () => void (await emails.delete()));
    await emails.create();
    await pushBack(manual);
    assert.deepEqual(await pending(db), deleted);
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
    await emails.pushMany(["done", "dead", "done between the moments"]);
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
    // These come due in the restored directories.
    await emails.push("", { name: "expired", expiry: 1_000 });
    await emails.schedules.create("digest", "scheduled", { at: Date.now() + 1_000 });
    const due = sleep(1_000);
    let purged: unknown[] = [];
    await restoreAround(manual, db, async (beforeMs) => {
      await emails.schedules.delete("digest");
      purged = (await pending(db, beforeMs)).filter(({ name }) => name !== "expired");
      await running.ack();
      await emails.purge();
      await due;
    });
    assert.ok(purged.length >= 20);
    await pushBack(manual);
    assert.deepEqual(await pending(db), purged);
  });
});
