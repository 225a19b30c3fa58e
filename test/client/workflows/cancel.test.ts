import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Cancelled, type WorkflowContext } from "../../../src/index.ts";
import { pluck } from "../../checks.ts";
import { failing, workshop } from "./workshop.ts";

/** Runs a step that records its execution and its undo in `ran`. */
function undoable(ctx: WorkflowContext, ran: unknown[], name: string, work = async () => {}) {
  return ctx.step(name, () => (ran.push(name), work()), { undo: () => ran.push(`undo ${name}`) });
}

describe("rollback", () => {
  test("rollback undoes each finished step once, in reverse order, and the run continues", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      await undoable(ctx, w.ran, "b");
      await Promise.all([ctx.rollback(), ctx.rollback()]);
      await ctx.sleep("1s");
      await undoable(ctx, w.ran, "c");
      await ctx.rollback();
    });
    await w.start();
    assert.equal((await w.after("1s")).state, "done");
    assert.deepEqual(w.ran, ["a", "b", "undo b", "undo a", "c", "undo c"]);
  });
});

describe("cancel", () => {
  test("cancel waits for a step that ignores its signal, and undoes that step too", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "slow", () => w.pause(5_000));
      await undoable(ctx, w.ran, "next");
    });
    await w.start();
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after("4s")).state, w.ran], ["running", ["slow"]]);
    assert.deepEqual([(await w.after("1s")).state, w.ran], ["cancelled", ["slow", "undo slow"]]);
  });

  test("cancel aborts the signal of the running step, but not the signals of the undos", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await ctx.step(
        "slow",
        async ({ signal }) => {
          await w.pause(5_000);
          w.ran.push(`step aborted: ${signal.aborted}`);
        },
        { undo: (_, { signal }) => w.ran.push(`undo aborted: ${signal.aborted}`) },
      );
    });
    await w.start();
    await w.runs.cancel("r");
    assert.equal((await w.after("5s")).state, "cancelled");
    assert.deepEqual(w.ran, ["step aborted: true", "undo aborted: false"]);
  });

  test("cancel makes pending and later calls throw Cancelled, and abandons an endless loop", async () => {
    await using w = await workshop();
    const thrown: unknown[] = [];
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      for (;;) await ctx.sleep("1d").catch((error: unknown) => thrown.push(error));
    });
    await w.start();
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["a", "undo a"]]);
    assert.ok(thrown.length > 1 && thrown.every((error) => error instanceof Cancelled));
  });

  test("a run that is cancelled before a worker takes it runs no step", async () => {
    await using w = await workshop();
    await w.start();
    await w.runs.cancel("r");
    await w.deploy((ctx) => undoable(ctx, w.ran, "a"));
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", []]);
  });

  test("cancel takes effect even if the code returns before the worker is notified", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      // The cancel enters the log just before the turn that would finish the run.
      await ctx.step("last", () => void w.runs.cancel("r"));
    });
    assert.deepEqual([(await w.start()).state, w.ran], ["cancelled", ["a", "undo a"]]);
  });

  test("cancel undoes a failed run without repeating its failed step", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      await ctx.step("b", () => (w.ran.push("b"), failing("no")()), { attempts: 1 });
    });
    assert.equal((await w.start()).state, "failed");
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["a", "b", "undo a"]]);
  });

  test("a cancelled run fails if an undo keeps failing, and retry resumes at that undo", async () => {
    await using w = await workshop();
    let isDown = true;
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      const undo = () => (isDown ? failing("down")() : w.ran.push("undo b"));
      await ctx.step("b", () => {}, { attempts: 2, undo });
      await ctx.waitFor("never");
    });
    await w.start();
    await w.runs.cancel("r");
    const { state, error, steps = [] } = await w.after("1m");
    assert.deepEqual([state, error?.message, w.ran], ["failed", "down", ["a"]]);
    assert.deepEqual(pluck(steps, "state"), ["done", "done", "dropped", "failed"]);
    isDown = false;
    await w.runs.retry("r");
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["a", "undo b", "undo a"]]);
  });
});

describe("remove", () => {
  test("remove aborts the running step, runs no undo and reports no error", async () => {
    await using w = await workshop();
    const worker = await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a");
      await ctx.step(
        "slow",
        ({ signal }) => new Promise((end) => signal.addEventListener("abort", end)),
      );
      await undoable(ctx, w.ran, "b");
    });
    await w.start();
    await w.runs.remove("r");
    await w.clock.advance(0);
    assert.deepEqual([worker?.inHand, w.ran, w.errors], [0, ["a"], []]);
  });
});
