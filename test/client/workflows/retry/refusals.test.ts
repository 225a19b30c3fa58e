/** Rule 4: going back is refused if it would drop anything but finished work without an undo. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { FatalError, workflow, type WorkflowContext } from "../../../../src/index.ts";
import { failing } from "../workshop.ts";
import { kinds, mapOf, once, shop } from "./shop.ts";

const load = (ctx: WorkflowContext) => ctx.step("load", () => {});

suite("going back past an undo", () => {
  const losesUndo = /"ann" would lose its undo; deploy code that repairs the run .* or cancel it/;

  for (const by of kinds)
    test(`of a finished ${by} is refused, and a cancel still runs it`, async () => {
      await using w = await shop();
      await w.runUntil("failed", async (ctx) => {
        await load(ctx);
        await w.book(ctx, "ann", { by });
        throw new Error("a bug");
      });
      for (const from of ["load", "ann"]) await w.refuses({ from }, losesUndo);
      await w.cancel();
      assert.deepEqual([w.bank.paid, w.bank.refunded], [["ann"], ["ann"]]);
    });

  test("within a map is refused", async () => {
    await using w = await shop();
    await w.runUntil("failed", (ctx) =>
      mapOf(ctx, (item, person) => w.book(item, person), ["ann"]).then(failing("a bug")),
    );
    await w.refuses({ from: "pay" }, /"pay\/ann\/ann" would lose its undo/);
  });

  for (const by of ["step", "task"] as const) {
    test(`of a ${by} with undoUnfinished and a lost answer is refused, also after a decline`, async () => {
      await using w = await shop();
      w.bank.losing.add("ann");
      await w.runUntil("failed", (ctx) =>
        load(ctx).then(() => w.book(ctx, "ann", { by, undoUnfinished: true })),
      );
      await w.refuses({ from: "load" }, losesUndo);
      w.bank.declining.add("ann");
      assert.match((await w.retry()).error?.message ?? "", /ann is declined$/);
      await w.refuses({ from: "load" }, losesUndo);
      await w.cancel();
      assert.deepEqual([w.bank.paid, w.bank.refunded], [["ann"], ["ann"]]);
    });

    for (const undoUnfinished of [false, true])
      test(`of a ${by} that was only declined is accepted${undoUnfinished ? ", even with undoUnfinished" : ""}`, async () => {
        await using w = await shop();
        let due = "nobody";
        w.bank.declining.add(due);
        await w.runUntil("failed", async (ctx) => {
          const person = await ctx.step("load", () => due);
          await w.book(ctx, person, { by, undoUnfinished, name: "pay" });
          await ctx.waitFor("never");
        });
        await w.retry();
        due = "ann";
        await w.goBack("load");
        const { error } = await w.cancel();
        assert.deepEqual([error, w.bank.paid, w.bank.refunded], [undefined, ["ann"], ["ann"]]);
      });
  }

  test("that has failed is refused until a retry has completed it", async () => {
    await using w = await shop();
    w.bank.declining.add("refund");
    await w.runUntil("failed", (run) =>
      run.scope("s", async (ctx) => {
        await ctx.step("ann", ({ key }) => w.bank.transfer("ann", key), {
          undo: (_, { key }) => w.bank.transfer("refund", key),
        });
        throw new Error("sold out");
      }),
    );
    await w.refuses({ from: "s" }, losesUndo);
    w.bank.recover();
    await w.retry();
    await w.goBack("s");
    assert.deepEqual(w.bank.paid, ["ann", "ann", "refund", "refund"]);
  });

  test("that has run is refused if the undone step would keep its result", async () => {
    await using w = await shop();
    await w.runUntil("failed", async (ctx) => {
      await w.book(ctx, "hotel");
      await ctx.step("flight", failing("sold out"), once).finally(() => ctx.rollback());
    });
    await w.refuses({ from: "flight" }, /"hotel" was undone, and would keep its result/);
    await w.goBack("hotel");
    assert.deepEqual(w.bank.paid, ["hotel", "hotel"]);
    assert.deepEqual(w.bank.refunded, w.bank.paid);
  });
});

suite("going back past parallel work", () => {
  const inParallel = /"bob" ran in parallel with it; go back to a call before both/;

  for (const by of kinds)
    test(`by a ${by} is refused, and a call before both is accepted`, async () => {
      await using w = await shop();
      await w.runUntil("waiting", async (ctx) => {
        await load(ctx);
        await Promise.all([w.pay(ctx, "ann"), ctx.sleep(50).then(() => w.pay(ctx, "bob", { by }))]);
        await ctx.waitFor("never");
      });
      await w.refuses({ from: "ann" }, inParallel);
      await w.goBack("load");
      assert.deepEqual(w.bank.paid, ["ann", "ann", "bob", "bob"]);
    });

  for (const by of kinds)
    test(`by a ${by} that has lost its answer is refused`, async () => {
      await using w = await shop();
      w.bank.losing.add("bob");
      await w.runUntil("failed", (ctx) =>
        Promise.all([w.pay(ctx, "bob", { by }), ctx.step("ann", () => {})]),
      );
      await w.refuses({ from: "ann" }, inParallel);
    });

  test("is accepted if that had ended before the target, and leaves it alone", async () => {
    await using w = await shop();
    await w.runUntil("waiting", async (ctx) => {
      await Promise.all([w.book(ctx, "bob"), ctx.step("slow", () => w.pause(500))]);
      await ctx.waitFor("never");
    });
    assert.deepEqual([(await w.goBack("slow")).state, w.bank.asked], ["waiting", ["bob"]]);
    await w.cancel();
    assert.deepEqual(w.bank.refunded, ["bob"]);
  });
});

suite("going back past unfinished work", () => {
  for (const state of ["waiting", "failed"] as const)
    test(`is refused for a ${state} child, until it is cancelled`, async () => {
      await using w = await shop();
      const { steps = [] } = await w.runUntil(state, async (ctx, isChild) => {
        if (!isChild) return load(ctx).then(() => ctx.child("c", "w", true));
        await w.book(ctx, "ann");
        return state === "failed" ? failing("a bug")() : ctx.waitFor("never");
      });
      for (const from of ["load", "c"]) await w.refuses({ from }, /"c" is an unfinished child/);
      await w.runs.cancel(must(steps[1]?.child).id);
      await w.after("1m");
      await w.goBack("load");
      assert.deepEqual([w.bank.paid, w.bank.refunded], [["ann", "ann"], ["ann"]]);
    });

  for (const state of ["waiting", "leased"])
    test(`is refused for a ${state} task, until it has ended`, async () => {
      await using w = await shop();
      const tasks = w.db.queue("q");
      await tasks.create();
      await w.runUntil("waiting", async (ctx) => {
        await load(ctx);
        await ctx.task("ship", "q", "");
        await ctx.waitFor("never");
      });
      const pop = async () => must(await tasks.pop({ lease: "1h" }));
      const leased = state === "leased" ? await pop() : undefined;
      for (const from of ["load", "ship"])
        await w.refuses({ from }, /"ship" is an unfinished task/);
      const first = leased ?? (await pop());
      await first.ack();
      await w.after("1m");
      await w.goBack("load");
      assert.notEqual((await pop()).idempotencyKey, first.idempotencyKey);
    });
});

test("going back past an answer is refused, but not to a call after it", async () => {
  await using w = await shop();
  await w.runUntil("waiting", async (ctx) => {
    await load(ctx);
    await ctx.answer("buy", () => w.pay(ctx, "ann"));
    await w.pay(ctx, "bob");
    await ctx.waitFor("never");
  });
  assert.equal(await w.clock.until(w.runs.ask("r", "buy")), "ann");
  await w.after("1m");
  for (const from of ["load", "question:buy", "ann", "answer:buy"])
    await w.refuses({ from }, /has taken a question, whose caller relies on the answer/);
  await w.goBack("bob");
  assert.deepEqual(w.bank.paid, ["ann", "bob", "bob"]);
});

test("a wrong state, a wrong name and a full history are each named, and change nothing", async () => {
  await using w = await shop(workflow("w", { maxBytes: 1_024 }));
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
  await refused("waitFor:a", "SESSIONTOOLONG", /would have 4 records of \d+ bytes/);
  await w.runs.cancel("r");
  await refused("waitFor:a", "RUNSTATE", /is being cancelled/);
});
