/** `keepFailed` removes failed runs, unless that would lose or double something. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { failing, undoable, workshop } from "./workshop.ts";

type Workshop = Awaited<ReturnType<typeof workshop>>;

const brief = { keepFailed: { for: "1h" } } as const;
const once = { attempts: 1 };
const fails: WorkflowFunction = (ctx) => ctx.step("a", failing("no"), once);

async function failedAfter(w: Workshop, time: string, name = "w"): Promise<string[]> {
  await w.clock.advance(time);
  return (await w.db.workflows(name).list({ state: "failed" })).map(({ id }) => id);
}

suite("keepFailed", () => {
  test("covers earlier failures, counts from the last one, and is logged", async () => {
    await using w = await workshop();
    await w.deploy(fails);
    for (const id of ["old", "retried"]) await w.runs.start(null, { id });
    assert.equal((await failedAfter(w, "2d")).length, 2);
    await w.runs.retry("retried");
    await w.deploy(fails, { as: workflow("w", brief) });
    assert.deepEqual(await failedAfter(w, "59m"), ["retried"]);
    assert.match(w.warnings.join(), /^keepFailed has removed run "old"/);
    assert.deepEqual(await failedAfter(w, "2m"), []);
  });

  for (const count of [0, 2])
    test(`a count of ${count} keeps the latest failures, and every caller gets its error`, async () => {
      await using w = await workshop(workflow("w", { keepFailed: { count } }));
      await w.deploy(fails);
      const ids = ["{a}1", "{a}2", "{a}3"];
      for (const id of ids) {
        await w.runs.start(null, { id });
        await assert.rejects(w.runs.result(id), { code: "RUNFAILED" });
      }
      assert.deepEqual(await failedAfter(w, "3s"), ids.slice(3 - count));
    });

  test("spares a run until it has consumed its signals", async () => {
    await using w = await workshop(workflow("w", brief));
    await w.deploy(fails);
    await w.start();
    await w.runs.signal("r", "message", "hello", { start: null });
    assert.match(String((await w.after("2h")).warning), /keepFailed .* signals; retry it/);
    await w.deploy(async (ctx) => w.ran.push(await ctx.waitFor("message")) && fails(ctx, null));
    await w.runs.retry("r");
    assert.deepEqual([await failedAfter(w, "2h"), w.ran], [[], ["hello"]]);
  });

  for (const stop of ["cancel", "scope"])
    test(`spares a run whose ${stop} has a failed undo`, async () => {
      await using w = await workshop(workflow("w", brief));
      await w.deploy((run) =>
        run.scope("s", { timeout: "1m" }, async (ctx) => {
          await ctx.step("a", () => {}, { ...once, undo: failing("no") });
          await ctx.waitFor("go");
        }),
      );
      await w.start();
      if (stop === "cancel") await w.runs.cancel("r");
      assert.match(String((await w.after("2h")).warning), /keepFailed .* undo is incomplete/);
    });

  for (const owner of ["it", "its failed child"])
    test(`spares a run until a cancel has undone the steps of ${owner}`, async () => {
      await using w = await workshop(workflow("w", brief));
      await w.deploy(async (ctx, input) => {
        if (input === "its failed child") return ctx.child("kid", "w", "it");
        await undoable(ctx, w.ran, "pay");
        return fails(ctx, null);
      });
      await w.start(owner);
      assert.match(String((await w.after("2h")).warning), /keepFailed .* steps to undo; cancel/);
      await w.runs.cancel("r");
      assert.deepEqual([await failedAfter(w, "1s"), w.ran], [[], ["pay", "undo pay"]]);
    });

  for (const end of ["retry", "cancel", "remove", "restart", "return"] as const)
    test(`spares a child until its parent's ${end}`, async () => {
      await using w = await workshop();
      let isDown = true;
      w.db.workflows(workflow("kid", brief)).work({ onError() {} }, async (ctx) => {
        // A child with something to undo would stay in any case.
        await (end === "cancel"
          ? undoable(ctx, w.ran, "pay")
          : ctx.step("pay", () => w.ran.push("pay")));
        await ctx.step("mail", () => isDown && failing("down")(), once);
      });
      await w.deploy(async (ctx, input) => {
        if (input === "restarted") return ctx.waitFor("never");
        const child = ctx.child("kid", "kid");
        await (end === "restart" || end === "return" ? ctx.waitFor("go") : child);
        return end === "restart" && ctx.restart("restarted");
      });
      await w.start();
      assert.equal((await failedAfter(w, "2h", "kid")).length, 1);
      isDown = false;
      await (end === "restart" || end === "return" ? w.runs.signal("r", "go") : w.runs[end]("r"));
      assert.deepEqual(await failedAfter(w, "3s", "kid"), []);
      assert.deepEqual(w.ran, end === "cancel" ? ["pay", "undo pay"] : ["pay"]);
    });

  test("an invalid value is refused with its name", () => {
    for (const keepFailed of ["7d", 5, {}, { for: "soon" }, { age: 1 }])
      assert.throws(() => workflow("w", { keepFailed } as never), {
        code: "BADVALUE",
        message: /keepFailed.* of workflow "w"/,
      });
  });
});
