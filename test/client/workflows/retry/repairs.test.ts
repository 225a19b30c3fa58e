/** Rule 6: otherwise, a deploy repairs the run after its last call, or a cancel undoes it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  FatalError,
  workflow,
  type WorkflowContext,
  type WorkflowFunction,
} from "../../../../src/index.ts";
import { pluck } from "../../../support/checks.ts";
import { failing } from "../workshop.ts";
import { kinds, mapOf, once, type Pay, people, places, shop, withAlert } from "./shop.ts";

const lost = failing("socket hang up");
const declined = () => Promise.reject(new FatalError("declined"));
const withFailedAlert: WorkflowFunction = (ctx) =>
  ctx
    .step("pay", lost, once)
    .catch((error) => ctx.step("alert", lost, once).catch(() => Promise.reject(error)));

suite("a deploy that adds calls after the last one", () => {
  test("pays those whom a loop has collected as failed", async () => {
    await using w = await shop();
    w.bank.declining = new Set(["bob", "di"]);
    const code =
      (isMended: boolean): WorkflowFunction =>
      async (ctx) => {
        const failed: string[] = [];
        for (const person of people) await w.book(ctx, person).catch(() => failed.push(person));
        if (!isMended) throw new Error(`unpaid: ${failed.join()}`);
        for (const person of failed) await w.book(ctx, person, { name: `${person} again` });
        await ctx.waitFor("never");
      };
    await w.runUntil("failed", code(false));
    w.bank.recover();
    assert.deepEqual(await w.runs.check(code(true)), []);
    await w.deploy(code(true));
    await w.retry();
    assert.deepEqual([w.bank.asked, w.bank.paid], [["bob", "di"], people]);
    await w.cancel();
    assert.deepEqual(w.bank.refunded, ["di", "bob", "ed", "cy", "ann"]);
  });

  for (const [where, within] of Object.entries(places))
    for (const isFutileFirst of [false, true])
      test(`goes on after an alert before a rethrow in ${where}${isFutileFirst ? ", also after a futile retry" : ""}`, async () => {
        await using w = await shop();
        w.bank.declining.add("card");
        const pay: Pay = async (ctx) => {
          await w.pay(ctx, "fee");
          await w.pay(ctx, "card").finally(() => w.pay(ctx, "alert"));
        };
        await w.runUntil("failed", within(pay));
        w.bank.recover();
        if (isFutileFirst) await w.retry();
        await w.deploy(within((ctx) => pay(ctx, "").catch(() => w.pay(ctx, "wallet"))));
        assert.deepEqual([(await w.retry()).state, w.bank.asked], ["done", ["wallet"]]);
      });

  test("repairs the failed items of a map, and leaves the others", async () => {
    await using w = await shop();
    w.bank.declining = new Set(["bob", "di"]);
    const pay: Pay = (ctx, person) => withAlert(ctx, w.book(ctx, person));
    await w.runUntil("failed", (ctx) => mapOf(ctx, pay));
    w.bank.recover();
    await w.deploy((ctx) =>
      mapOf(ctx, (item, person) => pay(item, person).catch(() => w.book(item, person))),
    );
    const { result } = await w.retry();
    assert.deepEqual([result, w.bank.asked, w.bank.paid], [people, ["bob", "di"], people]);
  });

  test("books again what a failed scope has undone", async () => {
    await using w = await shop();
    w.bank.declining.add("flight");
    const trip = (run: WorkflowContext) =>
      run.scope("trip", (ctx) => w.book(ctx, "hotel").then(() => w.book(ctx, "flight")));
    await w.runUntil("failed", trip);
    w.bank.recover();
    await w.deploy((run) => trip(run).catch(() => trip(run)));
    assert.deepEqual(
      [(await w.retry()).state, w.bank.paid, w.bank.refunded],
      ["done", ["flight", "hotel", "hotel"], ["hotel"]],
    );
  });
});

suite("a deploy that renames a failed call", () => {
  for (const [what, isListed, call] of [
    ["step", true, (ctx, name) => ctx.step(name, lost, once)],
    ["exhausted step", true, (ctx, name) => ctx.step(name, lost, { onExhausted: "fail" })],
    [
      "step of an item",
      true,
      (ctx, name) => ctx.map("m", [1], (item) => item.step(name, lost, once)),
    ],
    ["child", true, (ctx, name) => ctx.child(name, "payment", "ann")],
    ["declined step", false, (ctx, name) => ctx.step(name, declined)],
  ] as [string, boolean, (ctx: WorkflowContext, name: string) => Promise<unknown>][])
    test(`is ${isListed ? "named" : "accepted"} by check and onError for a ${what}`, async () => {
      await using w = await shop();
      w.bank.losing.add("ann");
      await w.deploy((ctx) => call(ctx, "pay"));
      await w.start();
      await w.after("1h");
      assert.deepEqual(await w.runs.check((ctx) => call(ctx, "pay")), []);
      const reasons = pluck(await w.runs.check((ctx) => call(ctx, "pay order")), "reason");
      assert.deepEqual(
        reasons.map((text) => /^history has the failed \w+ "(m\/0\/)?pay"/.test(text)),
        isListed ? [true] : [],
      );
      await w.deploy((ctx) => call(ctx, "pay order"));
      await w.runs.retry("r");
      await w.after("1s");
      assert.deepEqual(
        w.errors.filter((text) => text.startsWith("history has")),
        reasons,
      );
    });

  test("is not suspected if an alert has failed after its step", async () => {
    await using w = await shop();
    await w.runUntil("failed", withFailedAlert);
    assert.deepEqual(await w.runs.check(withFailedAlert), []);
  });

  test("is not suspected if a failed task waits for a rollback after a retry", async () => {
    await using w = await shop();
    w.bank.losing = new Set(["bob", "cy", "di"]);
    await w.runUntil("failed", async (ctx) => {
      const rollBack = async () => await ctx.rollback();
      const pay = (name: string) => rollBack().then(() => w.pay(ctx, name, { by: "task" }));
      await Promise.allSettled(["ann", "bob", "cy", "di"].map(pay));
      throw new Error("not all are paid");
    });
    w.errors.length = 0;
    await w.retry();
    assert.deepEqual(w.errors, ["not all are paid"]);
  });
});

suite("a cancel of a failed run", () => {
  test("undoes the other items of a failed map", async () => {
    await using w = await shop();
    w.bank.declining = new Set(["ann", "cy"]);
    await w.runUntil("failed", (ctx) => mapOf(ctx, (item, person) => w.book(item, person)));
    w.bank.recover();
    assert.deepEqual(
      [(await w.cancel()).state, w.bank.asked, w.bank.refunded],
      ["cancelled", [], ["ed", "di", "bob"]],
    );
  });

  test("undoes a failed child that was retried alone, and has expired since", async () => {
    await using w = await shop();
    const child = workflow("c", { keep: "1m" });
    w.bank.losing.add("ann");
    w.db.workflows(child).work({ onError() {} }, (ctx) => w.pay(ctx, "ann"));
    const { steps } = await w.runUntil("failed", (ctx) =>
      ctx.child("c", child, 0, { undo: (paid) => w.ran.push(paid) }),
    );
    w.bank.recover();
    await w.db.workflows(child).retry(steps?.[0]?.child?.id ?? "");
    await w.after("5m");
    assert.deepEqual([(await w.cancel()).error, w.ran], [undefined, ["ann"]]);
  });

  for (const by of kinds)
    for (const isRetried of [false, true])
      test(`names a failed ${by} that a deploy has removed${isRetried ? " before a retry" : ""}`, async () => {
        await using w = await shop();
        w.bank.losing.add("ann");
        await w.runUntil("failed", async (ctx, isChild) => {
          if (isChild) return w.book(ctx, "ann", { undoUnfinished: true });
          await w.book(ctx, "fee");
          if (by === "child") return ctx.child("ann", "w", true);
          return w.book(ctx, "ann", { by, undoUnfinished: true });
        });
        await w.deploy((ctx, isChild) =>
          isChild
            ? w.book(ctx, "ann", { undoUnfinished: true })
            : w.book(ctx, "fee").then(() => ctx.waitFor("never")),
        );
        if (isRetried) await w.retry();
        const { state, error } = await w.cancel();
        assert.deepEqual([state, w.bank.refunded], ["cancelled", ["fee"]]);
        assert.match(error?.message ?? "", new RegExp(`not undone: ${by} "ann"`));
      });
});
