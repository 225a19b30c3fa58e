import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Cancelled } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { failing, hanging, undoable, workshop } from "./workshop.ts";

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

  test("rollback stops parallel steps and children, and undoes those that finish", async () => {
    await using w = await workshop();
    w.db.workflows("car").work((ctx) => undoable(ctx, w.ran, "car").then(() => ctx.sleep("1d")));
    await w.deploy(async (ctx) => {
      await Promise.all([
        undoable(ctx, w.ran, "hotel", () => w.pause(60_000)).then(() =>
          ctx.step("mail", () => w.ran.push("mail")),
        ),
        undoable(ctx, w.ran, "tour", hanging),
        ctx.child("car", "car"),
        ctx.step("flight", () => w.pause(1_000).then(failing("no seats")), { attempts: 1 }),
      ]).catch(() => ctx.rollback());
      await ctx.sleep("1h");
    });
    await w.start();
    assert.equal((await w.after("2h")).state, "done");
    assert.deepEqual(w.ran, ["hotel", "tour", "car", "undo car", "undo hotel"]);
  });

  test("rollback keeps a parallel branch from booking or shipping after its running step", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      const slow = () => ctx.step("slow", () => w.pause(5_000));
      const booked = slow().then(() => undoable(ctx, w.ran, "book"));
      const shipped = slow().then(() => ctx.step("ship", () => w.ran.push("ship")));
      await Promise.race([booked, shipped, ctx.sleep("1s")]);
      await ctx.rollback();
      return booked.catch(String);
    });
    await w.start();
    assert.deepEqual(
      [(await w.after("1m")).result, w.ran],
      ["Cancelled: the call was cancelled by a rollback", []],
    );
  });

  test("rollback leaves alone the calls without an undo, and waits for them at most 30 s", async () => {
    await using w = await workshop();
    w.db.workflows("kid").work(async () => "told");
    await w.deploy(async (ctx) => {
      const others = [
        ctx.step("audit", () => w.pause(60_000).then(() => "audited")),
        ctx.waitFor("go"),
      ];
      await undoable(ctx, w.ran, "a");
      const second = ctx.step("first", () => {}).then(() => ctx.step("second", () => 2));
      return Promise.all([...others, second, ctx.child("tell", "kid"), ctx.rollback()]);
    });
    await w.start();
    await w.after("30s");
    assert.deepEqual(w.ran, ["a", "undo a"]);
    await w.runs.signal("r", "go");
    assert.deepEqual((await w.after("30s")).result, ["audited", true, 2, "told", null]);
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
    assert.deepEqual(
      [state, error?.message, w.ran],
      ["failed", 'down; not undone: step "b", step "a"; retry the run to complete the undo', ["a"]],
    );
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

describe("the delay and timeout of a run", () => {
  test("a delayed run begins on time despite a signal, and its timeout counts from then", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx, again) => {
      await undoable(ctx, w.ran, "a");
      await ctx.sleep("40s");
      if (again === true) await ctx.restart(false);
    });
    await w.runs.start(true, { id: "r", delay: 1_500, timeout: "1m" });
    await w.runs.signal("r", "early");
    const { state, createdAtMs, dueAtMs, deadlineAtMs } = await w.after(1_499);
    assert.deepEqual(
      [state, dueAtMs, deadlineAtMs, w.ran],
      ["waiting", createdAtMs + 1_500, createdAtMs + 61_500, []],
    );
    assert.deepEqual([(await w.after("1m")).state, w.ran], ["waiting", ["a", "a"]]);
    const run = await w.after(1);
    assert.deepEqual(
      [run.state, run.error?.name, run.droppedSignals, w.ran.at(-1)],
      ["cancelled", "TimeoutError", 1, "undo a"],
    );
    await assert.rejects(w.runs.result("r"), /was cancelled: the run took longer than its timeout/);
  });

  test("a cancel does not wait for the delay", async () => {
    await using w = await workshop();
    await w.deploy((ctx) => undoable(ctx, w.ran, "a"));
    await w.runs.start(undefined, { id: "r", delay: "1d" });
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", []]);
  });

  test("a timeout gives up a step that ignores its signal, and frees the worker", async () => {
    await using w = await workshop();
    const worker = await w.deploy((ctx) => ctx.step("deaf", () => new Promise(() => {})));
    await w.runs.start(undefined, { id: "r", timeout: "1m" });
    assert.equal((await w.after("89s")).state, "running");
    assert.deepEqual([(await w.after("1s")).state, worker?.inHand], ["cancelled", 0]);
  });

  test("a run times out without any worker, and a failed run only when it is retried", async () => {
    await using w = await workshop();
    await w.runs.start(undefined, { id: "unstarted", timeout: "1s" });
    await w.clock.advance("1s");
    assert.equal((await w.runs.get("unstarted")).state, "cancelled");
    await w.deploy((ctx) =>
      ctx.step("a", () => (w.ran.push("a"), failing("no")()), { attempts: 1 }),
    );
    await w.runs.start(undefined, { id: "r", timeout: "1m" });
    assert.equal((await w.after("1h")).state, "failed");
    await w.runs.retry("r");
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["a"]]);
  });
});

test("the dry run of a cancel lists the undos that it then runs, those of a child included", async () => {
  await using w = await workshop();
  w.db.workflows("part").work((ctx) => undoable(ctx, w.ran, "inner").then(() => ctx.waitFor("go")));
  await w.deploy(async (ctx) => {
    await undoable(ctx, w.ran, "undone").then(() => ctx.rollback());
    await undoable(ctx, w.ran, "outer");
    await ctx.step("plain", () => {});
    await ctx.child("part", "part");
  });
  await w.start();
  const { undos, omitted } = await w.runs.cancelDryRun("r");
  assert.deepEqual(
    [undos.map((call) => `${call.workflow} ${call.name}`), omitted],
    [["w outer", "part inner"], 0],
  );
  assert.equal((await w.after("1m")).state, "waiting");
  await w.runs.cancel("r");
  await w.after("1m");
  assert.deepEqual(
    [w.ran.slice(4), (await w.runs.cancelDryRun("r")).undos],
    [["undo inner", "undo outer"], []],
  );
});
