import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { workflow } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { failing, workshop } from "./workshop.ts";

describe("a signal with start", () => {
  test("it starts a missing or finished run, and restarts one that ends without it", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx, input) => {
      const text = await ctx.waitFor("message");
      // This signal enters the log just before the turn that would finish the run.
      await ctx.step("answer", () => void (w.ran.push([input, text]) === 1 && send("late", 2)));
      return text;
    });
    const send = (text: string, start: number) => w.runs.signal("r", "message", text, { start });
    assert.deepEqual(await send("first", 1), { id: "r", created: true, lastEvent: 0 });
    const { result, restarts } = await w.after();
    assert.deepEqual([result, restarts], ["late", 1]);
    assert.deepEqual(pluck(await Promise.all([send("a", 3), send("b", 4)]), "created"), [
      true,
      false,
    ]);
    await w.after();
    assert.deepEqual([w.ran.join(" "), w.warnings], ["1,first 2,late 3,a 4,b", []]);
  });

  test("a run that it started fails if it consumes nothing, and keeps its signals for a retry", async () => {
    await using w = await workshop();
    await w.deploy(async () => w.ran.push("ran"));
    await w.runs.signal("r", "message", 1, { start: null });
    const { state, error } = await w.after("1h");
    assert.deepEqual([state, w.ran], ["failed", ["ran"]]);
    assert.match(
      error?.message ?? "",
      /signal "message" has started the run, but its code returned/,
    );
    assert.equal((await w.runs.signal("r", "message", 2, { start: null })).created, false);
    await w.deploy(async (ctx) => [await ctx.waitFor("message"), await ctx.waitFor("message")]);
    await w.runs.retry("r");
    assert.deepEqual((await w.after()).result, [1, 2]);
  });

  test("a retried request and an aborted group start nothing twice and replace nothing", async () => {
    await using w = await workshop();
    await w.deploy((ctx) => ctx.waitFor("message"));
    const send = () => w.runs.signal("r", "message", 1, { start: null, requestId: "once" });
    await send();
    const finished = await w.after();
    assert.equal((await send()).created, true);
    const aborted = w.db.atomic((group) => {
      group.workflows("w").signal("r", "message", 2, { start: null });
      group.workflows("w").signal("{r}missing", "message");
    });
    await assert.rejects(aborted, /operation 1 .*NORUN/);
    assert.deepEqual(await w.after("1s"), finished);
  });
});

describe("signals at the end of a run", () => {
  test("a plain signal that the run's end drops is counted and logged", async () => {
    await using w = await workshop();
    await w.deploy((ctx) => ctx.step("last", () => void w.runs.signal("r", "late")));
    const { state, droppedSignals } = await w.start();
    assert.deepEqual([state, droppedSignals], ["done", 1]);
    assert.match(w.warnings.join(), /run "r" .* has ended without consuming the signal "late"/);
  });

  for (const end of ["restart", "return", "throw"])
    test(`a stream of signals does not keep a run from its ${end}`, async () => {
      await using w = await workshop();
      await w.deploy(async (ctx) => {
        for (let count = 0; count < 10; count++) await ctx.waitFor("event");
        return end === "restart" ? ctx.restart() : end === "throw" && failing("no")();
      });
      await w.start();
      const send = async () => {
        for (let count = 0; count < 50; count++) await w.runs.signal("r", "event").catch(() => {});
        return w.runs.get("r");
      };
      const { state, restarts } = await Promise.race([send(), send(), send(), send()]);
      if (end === "restart") assert.ok(restarts > 5, `${restarts} restarts`);
      else assert.equal(state, end === "return" ? "done" : "failed");
      await w.after();
    });
});

describe("a backlog of new runs", () => {
  for (const wake of ["signal", "cancel", "sleep"] as const)
    test(`a run that a ${wake} wakes does not wait for the backlog`, async () => {
      await using w = await workshop();
      await w.deploy(
        (ctx) =>
          ctx.id === "r"
            ? ctx.waitFor("go", { timeout: wake === "sleep" ? 500 : "1d" })
            : ctx.step("a", () => w.pause(1_000)),
        { concurrency: 1 },
      );
      await w.start();
      await Promise.all(Array.from({ length: 200 }, () => w.runs.start()));
      await w.after(500);
      if (wake !== "sleep")
        await (wake === "signal" ? w.runs.signal("r", "go") : w.runs.cancel("r"));
      assert.notEqual((await w.after("12s")).endedAtMs, undefined);
    });
});

describe("deleting a workflow", () => {
  test("delete is refused while the workflow is in use, and then removes all finished runs", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => ctx.id === "r" && failing("no")());
    await Promise.all(Array.from({ length: 1_100 }, (_, n) => w.runs.start(0, { id: `{a}${n}` })));
    await w.start();
    await assert.rejects(w.runs.delete(), {
      code: "RUNSTATE",
      message: /unfinished or failed runs \(1\)/,
    });
    await w.runs.remove("r");
    await w.runs.schedules.create("nightly", 1, { cron: "@daily" });
    await assert.rejects(w.runs.delete(), /has the schedule "nightly"/);
    assert.equal((await w.runs.get("{a}0")).state, "done");
    await w.runs.schedules.delete("nightly");
    assert.deepEqual(
      [await w.runs.delete(), await w.runs.delete(), await w.runs.list()],
      [true, false, []],
    );
    assert.equal(
      (await w.start()).state,
      "failed",
      "its worker serves a workflow of the same name",
    );
  });

  test("a deleted name no longer counts towards the limit", async () => {
    await using w = await workshop();
    for (let n = 0; n < 300; n++) {
      const runs = w.db.workflows(workflow(`w${n}`));
      await runs.start(0, { id: "r" });
      await runs.remove("r");
      assert.ok(await runs.delete());
    }
  });
});
