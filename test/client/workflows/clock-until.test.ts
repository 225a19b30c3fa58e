/** `clock.until` in the tests of workflows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { failing, workshop } from "./workshop.ts";

test("it passes failed attempts and sleeps, and stops when the promise settles", async () => {
  await using w = await workshop();
  await w.deploy(async (ctx) => {
    await ctx.step("flaky", ({ attempt }) => attempt < 3 && failing("503")());
    await ctx.sleep("365d");
    return "over";
  });
  await w.runs.start(null, { id: "r" });
  await w.runs.start(null, { id: "later", delay: "1h" });
  assert.equal(await w.clock.until(w.runs.result("r")), "over");
  assert.equal(Math.floor(w.clock.monotonicMs() / 60_000), 365 * 24 * 60);
  assert.equal((await w.runs.get("later")).state, "waiting");
});

test("it rejects as the promise does", async () => {
  await using w = await workshop();
  await w.deploy((ctx) => ctx.step("charge", failing("503")));
  await w.start();
  await assert.rejects(w.clock.until(w.runs.result("r")), { code: "RUNFAILED" });
});

test("time stands still during the real I/O of a step or handler, but not for a fake's timer", async () => {
  await using w = await workshop();
  const queue = w.db.queue("default");
  const real = async () => {
    const before = w.clock.monotonicMs();
    await queue.push("other", { delay: "9d" });
    await setTimeout(30);
    w.ran.push(w.clock.monotonicMs() - before);
  };
  queue.work({ timeout: 1 }, real);
  await w.deploy(async (ctx) => {
    await Promise.all([
      ctx.step("fake", () => w.pause(60_000)),
      ctx.step("real", real, { timeout: 1, attempts: 1 }),
    ]);
    await ctx.task("real", "default", "x");
  });
  w.clock.after(3_600_000, () => {});
  await w.runs.start(null, { id: "r" });
  await w.clock.until(w.runs.result("r"));
  assert.deepEqual([w.ran, w.errors], [[0, 0], []]);
});

test("if nothing is due, it says what each run waits for, and does not run on for years", async () => {
  await using w = await workshop();
  await w.deploy(async (ctx, input) => {
    if (input === "task") await ctx.task("mail", "default", "x");
    if (input === "map")
      await ctx.map("sign", ["ann"], { key: String }, (item) => item.waitFor("signed"));
    if (input === "bug") throw new TypeError("a bug");
    await ctx.waitFor("approved");
  });
  for (const id of ["signal", "task", "map", "bug"]) await w.runs.start(id, { id });
  await w.db.workflows("other").start(null, { id: "alone" });
  const error = await w.clock.until(w.runs.result("signal")).catch(String);
  assert.deepEqual(String(error).split("\n  ").toSorted(), [
    "Error: nothing is due that could settle the promise",
    'run "alone" of workflow "other" waits for a worker',
    'run "bug" of workflow "w" is failed: a bug',
    'run "map" of workflow "w" waits for map "sign", at "sign/ann/signed"',
    'run "signal" of workflow "w" waits for signal "approved"',
    'run "task" of workflow "w" waits for task "mail" in queue "default"',
  ]);
  assert.ok(w.clock.monotonicMs() < 86_400_000);
});

for (const [what, code, text] of [
  ["a step that hangs", "hang", /timeout\); a step or handler is still running.*\n.*is running/],
  ["a loop that never ends", "loop", /within 100 ms of real time \(timeout\)\n {2}run "r"/],
] as const)
  test(`its timeout ends the wait for ${what}`, async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await (code === "hang" ? ctx.step("hang", () => new Promise(() => {})) : ctx.sleep("1m"));
      return ctx.restart();
    });
    await w.start();
    await assert.rejects(w.clock.until(w.runs.result("r"), { timeout: 100 }), text);
  });

test("it refuses what is not a promise, and unknown options", async () => {
  await using w = await workshop();
  const until = w.clock.until.bind(w.clock) as (...given: unknown[]) => Promise<unknown>;
  await assert.rejects(until("1h"), /the argument of until is "1h"; it must be a promise/);
  await assert.rejects(until(Promise.resolve(), { limit: 1 }), /accepts only \{ timeout \}/);
  await assert.rejects(until(Promise.resolve(), { timeout: "soon" }), /timeout of until is "soon"/);
});
