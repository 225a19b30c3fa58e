import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { failing, workshop } from "./workshop.ts";

describe("child workflows", () => {
  test("a child starts once, even before its worker exists, and knows its parent", async () => {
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
    test(`a failed child fails its parent, and resumes at its failed step on retrying ${retried}`, async () => {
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
    test(`a ${state} child is cancelled and undone before its parent`, async () => {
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
    test(`ctx.child throws ${code} after a ${method} of the child, and a retry starts it again`, async () => {
      await using w = await workshop();
      const kids = w.db.workflows("kid");
      kids.work((ctx) => ctx.sleep("1h"));
      await w.deploy((ctx) => ctx.child("kid", "kid"));
      await kids[method]((await w.start()).steps?.[0]?.child?.id ?? "");
      assert.equal((await w.after()).error?.code, code);
      await w.runs.retry("r");
      assert.equal((await w.after("1h")).state, "done");
    });

  test("a child continues after its parent has returned without awaiting it", async () => {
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

describe("P4: a failed child", () => {
  for (const [what, left, code] of [
    [
      "caught its error",
      0,
      async (ctx) => {
        try {
          await ctx.child("kid", "kid", 1);
        } catch {
          await ctx.sleep("1m");
        }
      },
    ],
    [
      "caught its error and restarted",
      0,
      (ctx, input) =>
        input ? ctx.sleep("9d") : ctx.child("kid", "kid", 1).catch(() => ctx.restart(1)),
    ],
    ["never awaited it", 2, (ctx) => (void ctx.child("kid", "kid", 1), ctx.sleep("1m"))],
    ["failed with it", 2, (ctx) => ctx.child("kid", "kid", 1)],
  ] as const satisfies [string, number, WorkflowFunction][])
    test(`it ${left === 0 ? "expires" : "is kept"} with its own child if its parent ${what}`, async () => {
      await using w = await workshop(workflow("w", { keep: "1h" }));
      const kids = w.db.workflows("kid");
      kids.work({ onError() {} }, (ctx, depth) =>
        depth ? ctx.child("kid", "kid", 0) : failing("no")(),
      );
      await w.deploy(code);
      await w.start();
      await w.clock.advance("59m");
      assert.deepEqual(pluck(await kids.list(), "state"), ["failed", "failed"]);
      await w.clock.advance("5m");
      assert.equal((await kids.list()).length, left);
      await w.runs.remove("r");
      await w.clock.advance("2d");
      assert.equal((await kids.list()).length, left);
    });
});
