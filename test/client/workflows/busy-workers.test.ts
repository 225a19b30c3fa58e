import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { FatalError, type WorkflowContext, type WorkflowFunction } from "../../../src/index.ts";
import { hanging, workshop } from "./workshop.ts";

/** Starts more children than a worker has slots by default. */
const fanOut = (ctx: WorkflowContext, role = "deaf") =>
  Promise.all(
    Array.from({ length: limits.runsDefaultCount + 1 }, (_, at) => ctx.child(`c${at}`, "w", role)),
  );

const roles: Record<string, (ctx: WorkflowContext) => Promise<unknown>> = {
  deaf: (ctx) => ctx.step("fetch", () => new Promise(() => {})),
  polite: (ctx) => ctx.step("fetch", hanging),
  children: (ctx) => fanOut(ctx),
  "polite children": (ctx) => fanOut(ctx, "polite"),
  "children in a scope": (ctx) => ctx.scope("all", (inner) => fanOut(inner)),
  "grandchildren in a scope with a grace": (ctx) =>
    ctx.scope("all", { grace: "50s" }, (inner) => inner.child("sub", "w", "children")),
  failing: (ctx) =>
    Promise.all([fanOut(ctx), ctx.step("no", () => Promise.reject(new FatalError("no")))]),
  "children of a failed child": (ctx) =>
    ctx.child("sub", "w", "failing").catch(() => ctx.sleep("1d")),
  deadline: (ctx) => ctx.scope("all", { timeout: "10s" }, (inner) => fanOut(inner)),
};
const code: WorkflowFunction = (ctx, role) => roles[String(role)]?.(ctx) ?? ctx.sleep("1d");

describe("a stop while hung steps occupy every slot of the workers", () => {
  for (const [stop, role, graceMs] of [
    ["timeout", "children in a scope", 30_000],
    ["timeout", "grandchildren in a scope with a grace", 50_000],
    ["timeout", "children of a failed child", 30_000],
    ["cancel", "children in a scope", 30_000],
    ["cancel", "polite children", 0],
  ] as const)
    test(`a ${stop} ends a run with ${role}`, async () => {
      await using w = await workshop();
      await w.deploy(code);
      await w.runs.start(role, { id: "r", ...(stop === "timeout" && { timeout: "10s" }) });
      await w.after("10s");
      if (stop === "cancel") await w.runs.cancel("r");
      if (graceMs > 0) assert.notEqual((await w.after(graceMs - 500)).state, "cancelled");
      assert.equal((await w.after("1s")).state, "cancelled");
    });

  test("get reports the deadline of a scope, and another worker ends it", async () => {
    await using w = await workshop();
    await w.deploy(code);
    assert.equal((await w.start("deadline")).warning, undefined);
    assert.match(String((await w.after("1m")).warning), /scope "all".*start another worker/);
    w.runs.work({ onError() {} }, code);
    const { error, warning } = await w.after("31s");
    assert.deepEqual([error?.name, warning], ["TimeoutError", undefined]);
  });

  test("get reports a cancel that waits behind other runs, and a grace for one ends it", async () => {
    await using w = await workshop();
    await w.deploy(code, { concurrency: 1 });
    await w.start();
    const { id } = await w.runs.start("deaf");
    await w.after();
    await w.runs.cancel("r");
    assert.match(String((await w.after("1m")).warning), /^the cancel .* with a grace/);
    await w.runs.cancel(id, { grace: 0 });
    assert.equal((await w.after("1s")).state, "cancelled");
  });
});
