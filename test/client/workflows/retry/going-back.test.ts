/** `retry` with `from`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  FatalError,
  type SeenRun,
  type StepContext,
  workflow,
  type WorkflowFunction,
} from "../../../../src/index.ts";
import { pluck } from "../../../support/checks.ts";
import { bankWorkshop } from "../bank.ts";
import { failing, hanging, undoable, workshop } from "../workshop.ts";

const timeline = ({ steps = [] }: SeenRun) =>
  steps.map(({ name, state }) => `${name} ${state}`).join(", ");

suite("going back to a step", () => {
  test("succeeded calls get new keys and apply again, and a failed one keeps its key", async () => {
    await using w = await workshop();
    await w.db.queue("mails").create();
    const keys: string[] = [];
    const noted = ({ key }: StepContext) => keys.push(key);
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "kept");
      const price = await undoable(ctx, w.ran, "price", (step) => (noted(step), 5));
      await ctx.atomic("mail", (group) => group.queue("mails").push(String(price)));
      try {
        await ctx.step("charge", (step) => noted(step) > 4 || failing("no")(), { attempts: 1 });
      } finally {
        await ctx.step("log", () => {});
      }
    });
    await w.start();
    await assert.rejects(
      w.runs.retry("r"),
      /gone on after the failure of "charge".*a retry with only/,
    );
    await w.runs.retry("r", { from: "price" });
    assert.equal(
      timeline(await w.after()),
      "kept done, price skipped, mail skipped, charge skipped, log skipped, price done, mail done, charge failed, log done",
    );
    await w.runs.retry("r", { from: "price" });
    assert.equal((await w.after()).state, "done");
    assert.deepEqual(
      keys.map((key) => keys.indexOf(key)),
      [0, 1, 2, 1, 4, 1],
    );
    assert.deepEqual(w.ran, ["kept", "price", "price", "price"]);
    assert.equal((await w.db.queue("mails").count()).waiting, 3);
  });

  test("consumed signals are offered again before newer ones, and sleeps begin anew", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      const first = await ctx.waitFor("m");
      const others = [await ctx.waitFor("m"), await ctx.waitFor("m", { timeout: 0 })];
      await ctx.sleep("1h");
      return [first, ...others, await ctx.waitFor("m")];
    });
    await w.runs.start(0, { id: "r", delay: 10 });
    for (const value of [1, { é: null }, undefined, 4]) await w.runs.signal("r", "m", value);
    await w.after("50m");
    await w.runs.retry("r", { from: "m#2" });
    assert.equal((await w.after("59m")).state, "waiting");
    assert.deepEqual((await w.after("1m")).result, [1, { é: null }, true, 4]);
  });

  test("the output of skipped steps is discarded, even if its events were dropped", async () => {
    await using w = await workshop(workflow("w", { eventsBytes: 1_024 }));
    await w.deploy(async (ctx, input) => {
      for (const name of "abc") await ctx.step(name, ({ emit }) => emit(name.repeat(600)));
      return input === "first" ? ctx.restart() : ctx.waitFor("never");
    });
    const lines = w.follow((await w.start("first")).lastEvent);
    await w.deploy();
    await w.runs.retry("r", { from: "b" });
    await w.after();
    assert.deepEqual(lines, ["13 b/1/9 discard", "14 c/1/11 discard"]);
  });

  for (const cancels of [false, true])
    test(`open children and tasks are cancelled first${cancels ? ", and a cancel overrides it" : ""}`, async () => {
      await using w = await workshop();
      await w.db.queue("q").create();
      await w.deploy(async (ctx, input) => {
        if (typeof input === "string") {
          await ctx.step("s", () => w.ran.push(input), {
            undo: () => w.pause(1_000).then(() => w.ran.push(`undo ${input}`)),
          });
          return ctx.waitFor("never");
        }
        const earlier = ctx.child("earlier", "w", "earlier");
        await undoable(ctx, w.ran, "a");
        return Promise.all([earlier, ctx.child("later", "w", "later"), ctx.task("t", "q", "t")]);
      });
      await w.start();
      w.ran.length = 0;
      await w.runs.retry("r", { from: "a" });
      await w.runs.signal("r", "other");
      assert.deepEqual(
        [(await w.after(999)).waitsFor, w.ran, await w.db.queue("q").peek()],
        ["children", [], []],
      );
      await assert.rejects(w.runs.retry("r", { from: "a" }), /is already going back/);
      if (cancels) await w.runs.cancel("r");
      assert.equal((await w.after("2s")).state, cancels ? "cancelled" : "waiting");
      assert.deepEqual(w.ran, [
        "undo later",
        ...(cancels ? ["undo earlier", "undo a"] : ["a", "later"]),
      ]);
      assert.equal((await w.db.queue("q").count()).waiting, cancels ? 0 : 1);
    });

  for (const when of ["before", "during"])
    test(`a parallel child that an operator cancels ${when} going back does not start again`, async () => {
      await using w = await workshop();
      await w.deploy(async (ctx, input) => {
        if (input === undefined)
          return Promise.allSettled(["ann", "bob"].map((name) => ctx.child(name, "w", name)));
        await ctx.step("pay", () => w.ran.push(input));
        await ctx.step("hold", () => {}, { undo: () => w.pause(1_000) });
        return ctx.waitFor("never");
      });
      const { steps = [] } = await w.start();
      const cancelBob = () => w.runs.cancel(steps[1]?.child?.id ?? "");
      if (when === "before") await cancelBob();
      await w.runs.retry("r", { from: "ann" });
      if (when === "during") await cancelBob();
      await w.after("1m");
      assert.deepEqual(w.ran, ["ann", "bob", "ann"]);
    });

  test("a failed child resumes, unless its input has changed", async () => {
    await using w = await workshop();
    let price = -1;
    await w.deploy(async (ctx, input) => {
      if (input === undefined) return ctx.child("c", "w", await ctx.step("price", () => price));
      await ctx.step("reserve", () => w.ran.push(input));
      return ctx.step("charge", () => (input === -1 ? failing("no")() : input), { attempts: 1 });
    });
    await w.start();
    await w.runs.retry("r", { from: "price" });
    assert.equal((await w.after()).state, "failed");
    price = 5;
    await w.runs.retry("r", { from: "price" });
    assert.deepEqual([(await w.after()).result, w.ran], [5, [-1, 5]]);
    assert.deepEqual(pluck(await w.runs.list(), "state"), ["done", "done"]);
  });

  test("a step whose undo has run cannot be kept, and its scope gets a new deadline", async () => {
    await using w = await workshop();
    await w.deploy((run) =>
      run.scope("s", { timeout: "1m" }, async (ctx) => {
        await ctx.step("plain", () => w.ran.push("plain"));
        await undoable(ctx, w.ran, "hotel");
        await ctx.waitFor("paid");
      }),
    );
    await w.start();
    await w.after("1h");
    await assert.rejects(w.runs.retry("r", { from: "paid" }), {
      code: "RUNSTATE",
      message: /would keep "hotel", whose undo has run/,
    });
    await w.runs.retry("r", { from: "hotel" });
    assert.equal(
      timeline(await w.after("59s")),
      "s waiting, plain done, hotel skipped, paid skipped, hotel skipped, hotel done, paid waiting",
    );
    await w.runs.retry("r", { from: "s" });
    await w.runs.signal("r", "paid");
    assert.equal((await w.after()).state, "done");
    assert.deepEqual(w.ran, ["plain", "hotel", "undo hotel", "hotel", "plain", "hotel"]);
  });

  for (const is of ["step", "task"])
    test(`going back to a scope keeps a ${is} of a shared name that preceded its first outcome`, async () => {
      await using w = await workshop();
      await w.db.queue("q").create();
      w.db.queue("q").work((task) => void w.ran.push(task.text()));
      await w.deploy(async (run) => {
        const pay = (name: string, ms: number) =>
          run.scope(name, async (ctx) => {
            await ctx.step("check", () => w.pause(ms));
            if (is === "task") await ctx.task("pay", "q", name);
            else await ctx.step("pay", () => w.ran.push(name));
          });
        await Promise.all([pay("ann", 200), pay("bob", 100)]);
        await run.waitFor("never");
      });
      await w.start();
      await w.after("1s");
      await w.runs.retry("r", { from: "ann" });
      assert.deepEqual([(await w.after("1s")).state, w.ran], ["waiting", ["bob", "ann", "ann"]]);
    });

  for (const bob of ["paid", "unanswered", "declined"])
    test(`going back to a scope never pays again for a parallel call of a shared name that is ${bob}`, async () => {
      await using w = await bankWorkshop();
      if (bob === "unanswered") w.bank.losing.add("bob");
      await w.deploy(async (run) => {
        const pay = (name: string, ms: number) =>
          run.scope(name, async (ctx) => {
            await ctx.step("check", () => w.pause(ms));
            if (name === "bob" && bob === "declined")
              await ctx.step("pay", () => Promise.reject(new FatalError("declined")));
            else await ctx.step("pay", ({ key }) => w.bank.transfer(name, key), { attempts: 1 });
            await ctx.sleep("1s");
          });
        await Promise.allSettled([pay("ann", 100), pay("bob", 200)]);
        await run.waitFor("never");
      });
      await w.start();
      await w.after("1m");
      const retried = w.runs.retry("r", { from: "ann" });
      if (bob === "declined") await retried;
      else
        await assert.rejects(retried, {
          code: "RUNSTATE",
          message: /would also repeat the parallel call "pay#2".* calls named "pay"/,
        });
      await w.after("1m");
      assert.deepEqual(w.bank.paid, bob === "declined" ? ["ann", "ann"] : ["ann", "bob"]);
    });

  test("going back to a scope does not repeat a parallel map without keys", async () => {
    await using w = await bankWorkshop();
    await w.deploy(async (run) => {
      const slow = run.scope("report", async (ctx) => {
        await ctx.step("load", () => {});
        await ctx.sleep("1h");
      });
      await run.sleep("1s");
      await run.map("pay", ["ann"], { concurrency: 1 }, (ctx, name) => w.bank.pay(ctx, name));
      await slow;
    });
    await w.start();
    await w.after("1m");
    await assert.rejects(w.runs.retry("r", { from: "report" }), /items of the map "pay"/);
  });

  test("going back to a step that a timeout has aborted skips that timeout too", async () => {
    await using w = await workshop();
    const slow = (step: StepContext) => w.ran.push(0) > 1 || hanging(step);
    await w.deploy(async (run) => {
      await run
        .scope("outer", { timeout: "1s" }, (outer) =>
          outer.scope("inner", (ctx) => ctx.step("slow", slow)),
        )
        .catch(() => run.waitFor("never"));
    });
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { from: "slow" });
    assert.equal(
      timeline(await w.after()),
      "outer done, inner done, slow skipped, never skipped, slow done",
    );
  });

  test("a blocked run goes back past the calls that its new code lacks", async () => {
    await using w = await workshop();
    const code =
      (name: string): WorkflowFunction =>
      async (ctx) => {
        for (const each of ["kept", name]) await undoable(ctx, w.ran, each);
        await ctx.waitFor("go");
      };
    await w.deploy(code("old"));
    await w.start();
    await w.deploy(code("new"));
    await w.runs.signal("r", "go");
    assert.equal((await w.after()).state, "blocked");
    await w.runs.retry("r", { from: "old" });
    assert.deepEqual([(await w.after()).state, w.ran], ["done", ["kept", "old", "new"]]);
  });

  test("each refusal names its cause, and changes nothing", async () => {
    await using w = await workshop(workflow("w", { maxBytes: 1_024 }));
    const refused = async (from: string, code: string, message: RegExp) => {
      const before = await w.after();
      await assert.rejects(w.runs.retry("r", { from }), { code, message });
      assert.deepEqual(await w.after(), before);
    };
    await w.start();
    await refused("a", "RUNSTATE", /is running; only a failed, blocked or waiting run/);
    await w.deploy(async (ctx) => {
      await ctx.step("a", () => "x".repeat(700), {
        undo: () => Promise.reject(new FatalError("no")),
      });
      await ctx.waitFor("a");
    });
    await refused("b", "BADVALUE", /from is "b".*its last steps are a, a/);
    await refused("", "BADVALUE", /from is ""/);
    await refused("a", "BADVALUE", /it must be step:a or waitFor:a/);
    await refused("step:a", "SESSIONTOOLONG", /would have 4 records of \d+ bytes/);
    await w.runs.cancel("r");
    await refused("step:a", "RUNSTATE", /is being cancelled/);
  });
});

test("a failed child is not retried alone while its parent may start it with another input", async () => {
  await using w = await workshop();
  let payee = "nobody";
  w.db.workflows("payment").work({ onError() {} }, (ctx, name) =>
    ctx.step("pay", () => {
      if (payee === "nobody") throw new FatalError("declined");
      w.ran.push(name);
      return name;
    }),
  );
  await w.deploy(async (ctx) => {
    const name = await ctx.step("load", () => payee);
    await ctx.sleep("1m");
    return ctx.child("pay", "payment", name);
  });
  await w.start();
  const id = (await w.after("2m")).steps?.at(-1)?.child?.id ?? "";
  payee = "ann";
  await w.runs.retry("r", { from: "load" });
  for (const request of [{}, { force: true }, { from: "pay" }, { dryRun: true }])
    await assert.rejects(w.db.workflows("payment").retry(id, request), {
      code: "RUNSTATE",
      message: /cannot be retried alone: run "r" of workflow "w" has gone back/,
    });
  assert.deepEqual([(await w.after("2m")).result, w.ran], ["ann", ["ann"]]);
});
