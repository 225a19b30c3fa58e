/** The calls that are open when their scope returns. An unhandled rejection fails these tests. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { promiseHooks } from "node:v8";
import { withQuietRejections } from "../../../src/base/quiet-rejections.ts";
import { microtasksDone } from "../../../src/base/time/microtasks.ts";
import type { WorkflowFunction } from "../../../src/index.ts";
import { failing, undoable, workshop } from "./workshop.ts";

/** Two losers hold and await the only slot of a limiter, which the code then needs. */
const limited: WorkflowFunction = async (run) => {
  let last: Promise<unknown> = Promise.resolve();
  const limit = (work: () => Promise<unknown>) => (last = last.then(work, work));
  await run.scope("race", (ctx) =>
    Promise.race([ctx.sleep("1s"), limit(() => ctx.waitFor("a")), limit(() => ctx.waitFor("b"))]),
  );
  await run.sleep("1s");
  return limit(() => run.step("next", () => "free"));
};

test("the losers of a race free the slots of a limiter", async () => {
  await using w = await workshop();
  await w.deploy(limited);
  await w.start();
  assert.equal((await w.after("2s")).result, "free");
});

test("on a runtime without promise hooks, a run that awaits a loser says so", async (t) => {
  t.mock.method(promiseHooks, "onSettled", failing("not implemented"));
  await using w = await workshop();
  await w.deploy(limited);
  await w.start();
  assert.match(String((await w.after("2s")).error?.message), /a limiter of its own/);
});

test("a loser throws before its scope returns, and its rollback does not undo the winner", async () => {
  await using w = await workshop();
  await w.deploy(async (run) => {
    const seen: string[] = [];
    await run.scope("race", (ctx) => {
      const loser = ctx.waitFor("never").catch(async (error: Error) => {
        await ctx.rollback();
        seen.push(error.name);
      });
      return Promise.race([loser, undoable(ctx, w.ran, "winner")]);
    });
    return [...seen];
  });
  assert.deepEqual([(await w.start()).result, w.ran], [["Cancelled"], ["winner"]]);
});

test("of contenders with scopes of their own that finish together, only one is kept", async () => {
  await using w = await workshop();
  await w.deploy((run) =>
    run.scope("race", (race) =>
      Promise.any(["a", "b"].map((name) => race.scope(name, (ctx) => undoable(ctx, w.ran, name)))),
    ),
  );
  assert.deepEqual([(await w.start()).state, w.ran], ["done", ["a", "b", "undo b"]]);
});

test("a loser that nothing awaits causes no unhandled rejection, at once or later", async () => {
  await using w = await workshop();
  await w.deploy(async (run) => {
    await run.scope("s", async (ctx) => {
      const branch = async (cleanUp: () => unknown) => {
        try {
          await ctx.waitFor("never");
        } finally {
          await cleanUp();
        }
      };
      void ctx.sleep("1d").then(() => {});
      void branch(failing("another error"));
      void branch(() => ctx.sleep("1s"));
      void branch(() => run.sleep("1s").then(() => undoable(run, w.ran, "late")));
      await ctx.sleep("1s");
    });
    await run.sleep("5s");
  });
  await w.start();
  assert.deepEqual([(await w.after("6s")).state, w.ran], ["done", ["late"]]);
});

async function chain(): Promise<void> {
  for (let count = 0; count < 9; count++) await Promise.resolve();
}

test("the promises of other code in the same microtasks get no handler", async (t) => {
  const promises = [chain()];
  withQuietRejections(() => void promises.push(chain()));
  promises.push(chain());
  const spies = promises.map((promise) => t.mock.method(promise, "catch"));
  await microtasksDone();
  assert.deepEqual(
    spies.map(({ mock }) => mock.callCount()),
    [0, 1, 0],
  );
});
