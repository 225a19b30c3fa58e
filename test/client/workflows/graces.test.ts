import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { WorkflowContext } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";
import { hanging, undoable, workshop } from "./workshop.ts";

type Workshop = Awaited<ReturnType<typeof workshop>>;

const deaf = () => new Promise<never>(() => {});
const limited = (ctx: WorkflowContext) =>
  ctx.scope("limit", { timeout: "10s", grace: "20s" }, (inner) => inner.child("sub", "sub"));

/** Starts "r", whose descendant at `depth` has a step that ignores its signal in the only slot. */
async function stuck(depth: number, step: { grace?: "5m" } = {}, run: { timeout?: "1m" } = {}) {
  const w = await workshop();
  await w.deploy(
    async (ctx, left) => {
      await undoable(ctx, w.ran, `a${Number(left)}`);
      await (left === 0 ? ctx.step("fetch", deaf, step) : ctx.child("sub", "w", Number(left) - 1));
    },
    { concurrency: 1 },
  );
  await w.runs.start(depth, { id: "r", ...run });
  await w.after("10s");
  return w;
}

async function assertEndsAfter(w: Workshop, seconds: number, state = "cancelled") {
  assert.match((await w.after(seconds * 1_000 - 500)).state, /running|waiting/);
  assert.equal((await w.after(1_000)).state, state);
}

describe("the limits of a cancel", () => {
  for (const depth of [0, 2]) {
    test(`a cancel keeps the run's timeout, at depth ${depth}`, async () => {
      await using w = await stuck(depth, {}, { timeout: "1m" });
      await w.runs.cancel("r");
      await assertEndsAfter(w, 80);
      const { error, deadlineAtMs } = await w.after();
      assert.notEqual(error?.name, "TimeoutError");
      assert.deepEqual([deadlineAtMs, w.ran.length], [undefined, 2 * depth + 2]);
    });

    test(`the earliest grace holds, also against the step's own, at depth ${depth}`, async () => {
      await using w = await stuck(depth, { grace: "5m" });
      const answers = [await w.runs.cancel("r")];
      for (const grace of ["1m", "20s", "15s"] as const) {
        assert.deepEqual(pluck((await w.after("10s")).cancelWaitsFor ?? [], "name"), ["fetch"]);
        answers.push(await w.runs.cancel("r", { grace }));
      }
      assert.deepEqual(answers, [true, true, true, false]);
      await assertEndsAfter(w, 10);
    });
  }

  test("a timeout leaves a child's step its own grace, which a cancel cannot extend", async () => {
    await using w = await stuck(1, { grace: "5m" }, { timeout: "1m" });
    await w.after("1m");
    await w.runs.cancel("r", { grace: "1h" });
    await assertEndsAfter(w, 290);
  });

  for (const way of ways)
    test(`a second cancel ends the wait, and the next run starts, ${way}`, async () => {
      await using node = await TestNode.start();
      await using db = await clientOf(node, way);
      const runs = db.workflows("w");
      await runs.start(null, { id: "r" });
      await new Promise<void>((begun) => {
        runs.work({ onError() {} }, (ctx, input) =>
          input === null ? ctx.step("fetch", () => (begun(), deaf())) : ctx.waitFor("say"),
        );
      });
      await runs.cancel("r");
      await runs.signal("r", "say", "again", { start: 1 });
      const answers = await Promise.all([runs.result("r"), runs.cancel("r", { grace: 20 })]);
      assert.deepEqual(answers, ["again", true]);
    });

  test("a grace of zero gives the step up at once", async () => {
    await using w = await stuck(1);
    await w.runs.cancel("r", { grace: 0 });
    assert.equal((await w.after(10)).state, "cancelled");
  });

  test("a scope's grace reaches a child that was cancelled before, and a new worker keeps it", async () => {
    await using w = await workshop();
    const children = w.db.workflows("sub");
    children.work({ onError: w.onError }, (ctx) => ctx.step("fetch", deaf));
    await w.deploy(limited);
    await w.start();
    for (const { id } of await children.list()) await children.cancel(id);
    await w.after("20s");
    await w.deploy(limited);
    await w.runs.cancel("r");
    await assertEndsAfter(w, 10);
  });

  test("a timeout or a grace ends a cancelled run that no worker has taken", async () => {
    await using w = await workshop();
    for (const id of ["r", "s"]) {
      await w.runs.start(null, { id, timeout: "1m" });
      await w.runs.cancel(id);
    }
    await w.runs.cancel("s", { grace: "1s" });
    assert.equal((await w.runs.get("s")).state, "cancelled");
    await assertEndsAfter(w, 60);
  });

  test("get names the one step of many that ignores the cancel, and a child without a worker", async () => {
    await using w = await workshop();
    const worker = w.db.workflows("sub").work((ctx) => ctx.sleep("1d"));
    await w.deploy((ctx) => {
      for (let count = 0; count < 10; count++) void ctx.step("polite", hanging);
      return Promise.all([ctx.step("slow", () => w.pause(5_000)), ctx.child("sub", "sub")]);
    });
    await w.start();
    await worker.stop();
    await w.runs.cancel("r");
    assert.deepEqual((await w.after()).cancelWaitsFor, [
      { workflow: "w", id: "r", type: "step", name: "slow" },
      { workflow: "w", id: "r", type: "child", name: "sub" },
    ]);
    await w.after("5s");
  });
});
