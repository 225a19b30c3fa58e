import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as z from "zod";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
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
    assert.deepEqual([(await w.runs.get("new")).state, w.ran, w.errors], ["blocked", ["a"], []]);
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
