import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runInNewContext } from "node:vm";
import { must } from "../../src/base/assert.ts";
import { shown } from "../../src/base/shown-value.ts";
import { delayMsOf, type Duration, durationMs, momentMs } from "../../src/client/duration.ts";
import { settingsOf } from "../../src/embedded/shared-settings.ts";
import { open, RetryLater, VirtualClock } from "../../src/index.ts";

const hourMs = 3_600_000;
const start = Temporal.ZonedDateTime.from("2026-03-28T12:00[Europe/Berlin]");
const startMs = Date.UTC(2026, 2, 28, 11);
/** The clocks go forward in this night, so it is 23 hours after `start`. */
const nextNoon = start.add({ days: 1 });

const lasting = (text: string): Temporal.Duration => Temporal.Duration.from(text);
const refusal = (message: string | RegExp) => ({ code: "BADVALUE", message });

suite("Temporal's durations and times", () => {
  test("a duration counts 24 hours for a day, and rounds fractions up", () => {
    for (const [text, ms] of Object.entries({
      PT0S: 0,
      "PT1M30.5S": 90_500,
      P1W2DT3H: (9 * 24 + 3) * hourMs,
      "PT0.000000001S": 1,
      "PT0.0021S": 3,
    }))
      assert.equal(durationMs(lasting(text), "lease"), ms, text);
    assert.equal(durationMs(Temporal.Duration.from({ microseconds: 5_000_000 }), "lease"), 5_000);
  });

  test("the objects of another realm and of a polyfill are accepted", () => {
    assert.equal(durationMs(runInNewContext(`Temporal.Duration.from("PT2S")`), "lease"), 2_000);
    const instant = { [Symbol.toStringTag]: "Temporal.Instant", epochMilliseconds: 2e12 } as const;
    assert.equal(momentMs(instant, "at"), 2e12);
  });

  test("a refused duration is named with its field, its value and the remedy", () => {
    for (const [given, message] of [
      [lasting("P1M"), /^lease is Temporal.Duration P1M, but years and months .*; use days/],
      [lasting("P1Y"), /^lease is Temporal.Duration P1Y, but years and months/],
      [lasting("-PT1S"), /^lease is Temporal.Duration -PT1S; it must not be negative$/],
      [lasting("-PT0.000001S"), /must not be negative$/],
      [lasting("P999999999D"), /; the limit is 2\^53 - 1 milliseconds$/],
      [start.toInstant(), /^lease is Temporal.Instant 2026-03-28T11:00:00Z; it must be a length/],
    ] as const)
      assert.throws(() => durationMs(given as Duration, "lease"), refusal(message));
  });

  test("a negative delay is 0, like a negative number", () => {
    assert.equal(delayMsOf(nextNoon.until(start), "delay"), 0);
    assert.throws(() => delayMsOf(lasting("-P1M"), "delay"), refusal(/no fixed length/));
  });

  test("a time without a zone is refused, and so is a duration", () => {
    for (const [given, message] of [
      [start.toPlainDate(), /^at is Temporal.PlainDate 2026-03-28, which has no time zone; conv/],
      [start.toPlainDateTime(), /no time zone; convert it with toZonedDateTime\(timeZone\)$/],
      [start.toPlainTime(), /no time zone; use a Temporal.ZonedDateTime/],
      [lasting("PT1H"), /^at is Temporal.Duration PT1H; it must be a point in time/],
    ] as const)
      assert.throws(() => momentMs(given as never, "at"), refusal(message));
  });

  test("an object that only has Temporal's tag is refused and shown", () => {
    const tagged = { __proto__: null, [Symbol.toStringTag]: "Temporal.Duration" } as const;
    assert.equal(shown(tagged), "an object");
    assert.throws(() => durationMs(tagged, "lease"), refusal(/^lease is an object/));
  });

  test("processes of a shared directory compare deadAfter by its length", () => {
    assert.equal(settingsOf({ deadAfter: lasting("PT5S") }, undefined)["deadAfter"], 5_000);
  });

  test("queues, schedules and records accept them", async () => {
    const clock = new VirtualClock(start);
    await using db = await open({ memory: true, clock, timeout: lasting("PT1H") });
    const mails = db.queue("mails", { lease: lasting("PT2M") });
    await mails.create();
    assert.equal((await mails.stats()).leaseMs, 120_000);
    const dedupRule = { for: lasting("PT1M") };
    await mails.push("delay", { delay: lasting("PT1H"), dedup: "a", dedupRule });
    await mails.push("zoned", { at: nextNoon });
    await mails.push("instant", { at: start.toInstant().add({ hours: 2 }) });
    await mails.schedules.create("once", "schedule", { at: start.add({ hours: 3 }) });
    await db.records().set("key", "value", { expiry: lasting("PT90M") });
    await clock.advance(lasting("PT1S"));
    const seen: string[] = [];
    let last = 0;
    for (const hour of [1, 2, 3, 22, 23]) {
      await clock.advance(lasting(`PT${hour - last}H`));
      last = hour;
      await using task = await mails.pop();
      if (task !== undefined) seen.push(`${hour} ${task.text()}`);
      await task?.ack();
      assert.equal((await db.records().get("key")) !== undefined, hour === 1);
    }
    assert.deepEqual(seen, ["1 delay", "2 instant", "3 schedule", "23 zoned"]);
    assert.equal(new RetryLater("busy", lasting("PT5S")).delayMs, 5_000);
  });

  test("a duration in place of options is refused", async () => {
    await using db = await open({ memory: true });
    const message = /^the options of backoff are Temporal.Duration PT5S; .*: first, max$/;
    await assert.rejects(
      db.queue("default").push("x", { backoff: lasting("PT5S") as never }),
      refusal(message),
    );
  });

  test("sessions, documents and the virtual clock accept them", async () => {
    const clock = new VirtualClock(start.toInstant());
    await using db = await open({ memory: true, clock });
    const carts = db.sessions("cart");
    await carts.create();
    await carts.start("first");
    await db.document("plan").put({ version: 1 });
    const handling = carts.handle(() => ({ store: lasting("P1D") }));
    await clock.advance("1h");
    await handling.stop();
    await db.document("plan").put({ version: 2 });
    const [cart] = await carts.list({ createdBefore: nextNoon });
    assert.equal(Math.round((must(cart).dueAtMs - startMs) / hourMs), 24);
    assert.deepEqual(await carts.list({ createdBefore: start.subtract({ hours: 1 }) }), []);
    const { value } = await db.document("plan").get({ at: start.add({ minutes: 30 }) });
    assert.deepEqual(value, { version: 1 });
    clock.shiftWall(lasting("-PT1H"));
    assert.equal(clock.wallMs(), startMs);
  });

  test("a workflow sleeps and waits by them, and another worker replays it", async () => {
    const clock = new VirtualClock(start);
    await using db = await open({ memory: true, clock });
    const trials = db.workflows("trial");
    const now = () => Temporal.Instant.fromEpochMilliseconds(clock.wallMs());
    const hours = () => Math.round((clock.wallMs() - startMs) / hourMs);
    const work = () =>
      trials.work(async (ctx) => {
        // In the replay, this duration is negative.
        await ctx.sleep(now().until(start.add({ hours: 2 })));
        const first = await ctx.step("first", hours, { timeout: lasting("PT1M") });
        await ctx.sleep(nextNoon);
        const second = await ctx.step("second", hours);
        await ctx.waitFor("paid", { timeout: nextNoon.toInstant().add({ hours: 5 }) });
        return [first, second, await ctx.step("third", hours)];
      });
    const worker = work();
    const { id } = await trials.start();
    await clock.advance("10h");
    await worker.stop({ timeout: lasting("PT1S") });
    work();
    assert.deepEqual(await clock.until(trials.result(id)), [2, 23, 28]);
  });
});
