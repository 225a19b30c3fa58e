import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as z from "zod";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { failing, workshop } from "./workshop.ts";

/** Returns code that runs a step for each name. The name "wait" waits for a signal instead. */
function calling(ran: unknown[], ...names: string[]): WorkflowFunction {
  return async (ctx) => {
    for (const name of names)
      await (name === "wait" ? ctx.waitFor("go") : ctx.step(name, () => ran.push(name)));
  };
}

describe("changed code", () => {
  for (const [change, names, reason] of [
    ["renames", ["pay", "wait"], 'history has step "charge", code asks for step "pay"'],
    ["adds", ["charge", "check", "wait"], 'history has waitFor "go", code asks for step "check"'],
    ["removes", ["wait"], 'history has step "charge", code asks for waitFor "go"'],
    ["ends before", ["charge"], 'history has waitFor "go", code ends before it'],
  ] as const)
    test(`code that ${change} a past call blocks the run without side effects until it is fixed`, async () => {
      await using w = await workshop();
      await w.deploy(calling(w.ran, "charge", "wait"));
      await w.start();
      const changed = calling(w.ran, ...names);
      assert.deepEqual(await w.runs.check(changed), [{ id: "r", reason }]);
      await w.deploy(changed, { backoff: { max: "1h" } });
      await w.runs.signal("r", "go");
      const { state, error } = await w.after("1d");
      assert.deepEqual([state, error?.message, w.ran], ["blocked", reason, ["charge"]]);
      assert.ok(w.errors.length > 20 && w.errors.length < 70, "it backs off and never dies");
      const corrected = calling(w.ran, "charge", "wait", "ship");
      assert.deepEqual(await w.runs.check(corrected), []);
      await w.deploy(corrected);
      assert.deepEqual([(await w.after("1h")).state, w.ran], ["done", ["charge", "ship"]]);
    });

  test("check reports code that throws during replay, or whose schema rejects a recorded value", async () => {
    await using w = await workshop();
    const code = calling([], "wait", "wait");
    await w.deploy(code);
    await w.start("text");
    await w.runs.signal("r", "go", "text");
    await w.after();
    const reasonOf = async (options: object, changed = code) =>
      (await w.db.workflows(workflow("w", options)).check(changed))[0]?.reason ?? "";
    assert.match(await reasonOf({}, failing("bug")), /code fails before it: bug$/);
    assert.match(await reasonOf({ input: z.number() }), /schema of the input of workflow "w"/);
    assert.match(await reasonOf({ signals: { go: z.number() } }), /schema of signal "go"/);
  });

  test("a change guarded by ctx.version lets old runs continue; old workers skip new runs", async () => {
    await using w = await workshop();
    const second = workflow("w", { version: 2 });
    await w.deploy(calling(w.ran, "a", "wait"));
    await w.start();
    await w.db.workflows(second).start(undefined, { id: "new" });
    await w.after("1h");
    assert.deepEqual([(await w.runs.get("new")).state, w.ran, w.errors], ["running", ["a"], []]);
    const code: WorkflowFunction = async (ctx, input) => {
      if (ctx.version >= 2) await ctx.step("added", () => w.ran.push(ctx.id));
      await calling([], "a", "wait")(ctx, input);
    };
    await w.deploy(code, { as: second });
    await w.runs.signal("r", "go");
    assert.equal((await w.after("10s")).state, "done");
    const { state, error } = await w.runs.get("new");
    assert.deepEqual([state, error, w.ran], ["waiting", undefined, ["a", "new"]]);
  });
});

describe("a deploy", () => {
  test("a run goes only to workers that have its version, at its start, wakes and restart", async () => {
    await using w = await workshop(workflow("w", { version: 2 }));
    for (const version of [1, 1, 2, 1])
      w.db.workflows(workflow("w", { version })).work(async (ctx, again) => {
        await ctx.sleep("1s");
        await ctx.waitFor("go");
        return again === true ? ctx.restart(false) : version;
      });
    await w.start(true);
    for (let round = 0; round < 2; round++) {
      assert.equal((await w.after("1s")).state, "waiting");
      await w.runs.signal("r", "go");
    }
    assert.equal((await w.after()).result, 2);
  });

  for (const [hasUndo, state, ran] of [
    [false, "cancelled", ["undo a"]],
    [true, "blocked", []],
  ] as const)
    test(`a cancel leaves a blocked run ${state} if its unmatched step has ${hasUndo ? "an" : "no"} undo`, async () => {
      await using w = await workshop();
      const kids = w.db.workflows("kid");
      kids.work((ctx) => ctx.sleep("1d"));
      const codeWith =
        (name: string): WorkflowFunction =>
        async (ctx) => {
          await ctx.step("a", () => {}, { undo: () => w.ran.push("undo a") });
          await ctx.step(name, () => {}, hasUndo ? { undo: () => w.ran.push("undo b") } : {});
          await ctx.child("kid", "kid");
        };
      await w.deploy(codeWith("b"));
      await w.start();
      await w.deploy(codeWith("renamed"));
      await w.runs.signal("r", "wake");
      assert.equal((await w.after("1h")).state, "blocked");
      await w.runs.cancel("r");
      const run = await w.after();
      assert.deepEqual([run.state, w.ran], [state, ran]);
      if (hasUndo) {
        assert.match(run.error?.message ?? "", /the cancel waits for code that can undo its steps/);
        await w.deploy(codeWith("b"));
        assert.deepEqual(
          [(await w.after("10m")).state, w.ran],
          ["cancelled", ["undo b", "undo a"]],
        );
      }
      assert.deepEqual(pluck(await kids.list(), "state"), ["cancelled"]);
    });
});
