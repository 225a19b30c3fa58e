import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { workflow } from "../../../src/index.ts";
import { pluck } from "../../checks.ts";
import { failing, workshop } from "./workshop.ts";

describe("a child", () => {
  test("starts once, before its worker exists, and names its parent", async () => {
    await using w = await workshop();
    const numbers = Array.from({ length: 1_100 }, (_, n) => n);
    await w.deploy((ctx) => Promise.all(numbers.map((n) => ctx.child("double", "kid", n))));
    const { steps = [] } = await w.start();
    const kids = w.db.workflows("kid");
    const { parent } = await kids.get(steps[0]?.child?.id ?? "");
    assert.deepEqual(parent, { workflow: "w", id: "r" });
    kids.work({ concurrency: 500 }, async (_, n: number) => 2 * n);
    assert.deepEqual(
      await w.runs.result("r"),
      numbers.map((n) => 2 * n),
    );
  });

  for (const retried of ["the parent", "the child first"])
    test(`fails its parent, and goes on at its failed step after a retry of ${retried}`, async () => {
      await using w = await workshop();
      let isDown = true;
      const kids = w.db.workflows(workflow("kid", { keep: "1s" }));
      kids.work({ onError: w.onError }, async (ctx) => {
        await ctx.step("a", () => w.ran.push("a"));
        return ctx.step("b", () => (isDown ? failing("down")() : "fine"), { attempts: 1 });
      });
      await w.deploy((ctx) => ctx.child("kid", "kid"));
      const { error, steps = [] } = await w.start();
      assert.equal(error?.message, "down");
      isDown = false;
      if (retried !== "the parent") await kids.retry(steps[0]?.child?.id ?? "");
      await w.after("1m");
      await w.runs.retry("r");
      assert.deepEqual([(await w.after()).result, w.ran], ["fine", ["a"]]);
    });

  for (const state of ["waiting", "failed"])
    test(`that is ${state} is cancelled and undone before its parent`, async () => {
      await using w = await workshop();
      const kids = w.db.workflows("kid");
      kids.work({ onError: w.onError }, async (ctx) => {
        await ctx.step("a", () => {}, { undo: () => w.pause(1_000).then(() => w.ran.push("kid")) });
        await (state === "failed" ? failing("no")() : ctx.sleep("1d"));
      });
      await w.deploy(async (ctx) => {
        await ctx.step("a", () => {}, { undo: () => w.ran.push("parent") });
        await ctx.child("kid", "kid");
      });
      assert.equal((await w.start()).state, state);
      await w.runs.cancel("r");
      assert.deepEqual([(await w.after("2s")).state, w.ran], ["cancelled", ["kid", "parent"]]);
      assert.deepEqual(pluck(await kids.list(), "state"), ["cancelled"]);
    });

  for (const [method, code] of [
    ["cancel", "RUNFAILED"],
    ["remove", "NORUN"],
  ] as const)
    test(`throws ${code} after its ${method}, and starts anew with the parent's retry`, async () => {
      await using w = await workshop();
      const kids = w.db.workflows("kid");
      kids.work((ctx) => ctx.sleep("1h"));
      await w.deploy((ctx) => ctx.child("kid", "kid"));
      await kids[method]((await w.start()).steps?.[0]?.child?.id ?? "");
      assert.equal((await w.after()).error?.code, code);
      await w.runs.retry("r");
      assert.equal((await w.after("1h")).state, "done");
    });

  test("goes on when its parent has returned without it", async () => {
    await using w = await workshop();
    const kids = w.db.workflows("kid");
    kids.work((ctx) => ctx.sleep("1h"));
    await w.deploy(async (ctx) => void ctx.child("kid", "kid"));
    assert.equal((await w.start()).state, "done");
    await w.runs.remove("r");
    await w.clock.advance("1h");
    assert.deepEqual(pluck(await kids.list(), "state"), ["done"]);
  });
});
