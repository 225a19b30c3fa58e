/** Rule 2: a failure to which the code has reacted is history, also for a failed child. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import type { WorkflowFunction } from "../../../../src/index.ts";
import { pluck } from "../../../support/checks.ts";
import { failing } from "../workshop.ts";
import { kinds, listed, mapOf, type Pay, people, places, shop, withAlert } from "./shop.ts";

for (const [where, within] of Object.entries(places))
  // A scope that fails cancels its children, which a later test shows.
  for (const by of kinds.filter((kind) => kind !== "child" || where !== "a scope"))
    suite(`the failure of a ${by} in ${where}`, () => {
      test("stays once a fallback has paid", async () => {
        await using w = await shop();
        w.bank.declining = new Set(["card", "mail"]);
        await w.runUntil(
          "failed",
          within(async (ctx) => {
            await w.pay(ctx, "card", { by }).catch(() => w.pay(ctx, "wallet"));
            await w.pay(ctx, "mail");
          }),
        );
        w.bank.recover();
        assert.deepEqual(
          [(await w.retry()).state, w.bank.asked, w.bank.paid],
          ["done", ["mail"], ["mail", "wallet"]],
        );
      });

      test("stays if its fallback has lost the answer, and the fallback keeps its key", async () => {
        await using w = await shop();
        w.bank.declining.add("card");
        w.bank.losing.add("wallet");
        await w.runUntil(
          "failed",
          within((ctx) => w.pay(ctx, "card", { by }).catch(() => w.pay(ctx, "wallet", { by }))),
        );
        w.bank.recover();
        assert.deepEqual(
          [(await w.retry()).state, w.bank.asked, w.bank.paid],
          ["done", ["wallet"], ["wallet"]],
        );
      });

      test("stays after an alert, so a retry pays nothing, as its dry run warns", async () => {
        await using w = await shop();
        w.bank.losing.add("ann");
        const { error } = await w.runUntil(
          "failed",
          within((ctx) => w.pay(ctx, "ann", { by }).finally(() => w.pay(ctx, "alert"))),
        );
        w.bank.recover();
        const { calls, warning = "" } = await w.dryRun();
        assert.deepEqual(
          calls.filter(({ effect }) => effect === "repeat"),
          [],
        );
        assert.match(warning, /^the retry does not repeat the failed call "(pay\/x\/)?ann"/);
        assert.deepEqual([(await w.retry()).error?.message, w.bank.asked], [error?.message, []]);
      });
    });

test("a declined card stays declined if the code rethrows its error after a failed fallback", async () => {
  await using w = await shop();
  w.bank.declining.add("card");
  w.bank.losing.add("wallet");
  await w.runUntil("failed", (ctx) =>
    w.pay(ctx, "card").catch((error) => w.pay(ctx, "wallet").catch(() => Promise.reject(error))),
  );
  w.bank.recover();
  assert.deepEqual(listed(await w.dryRun()), ["wallet repeat same"]);
  assert.deepEqual([(await w.retry()).result, w.bank.paid], ["wallet", ["wallet"]]);
});

for (const by of kinds)
  test(`a failed ${by} beside a failure that stays goes on only after a deploy, as the dry run warns`, async () => {
    await using w = await shop();
    w.bank.losing = new Set(["ann", "bob"]);
    const code =
      (onFailure?: () => void): WorkflowFunction =>
      (ctx) =>
        Promise.all([
          withAlert(ctx, w.pay(ctx, "ann")).catch(onFailure),
          ctx.sleep(50).then(() => w.pay(ctx, "bob", { by })),
        ]);
    await w.runUntil("failed", code());
    w.bank.recover();
    const dryRun = await w.dryRun();
    assert.equal(listed(dryRun).at(-1), "bob repeat same");
    assert.match(dryRun.warning ?? "", /the run fails again and repeats nothing/);
    assert.deepEqual([(await w.retry()).error?.message, w.bank.asked], ["no answer for ann", []]);
    await w.deploy(code(() => {}));
    assert.deepEqual(
      [(await w.retry()).state, w.bank.asked, w.bank.paid],
      ["done", ["bob"], ["ann", "bob"]],
    );
  });

test("a loop that collects failures has reacted to all but that of its last call", async () => {
  await using w = await shop();
  w.bank.losing = new Set(["bob", "ed"]);
  await w.runUntil("failed", async (ctx) => {
    const failed: string[] = [];
    for (const person of people) await w.pay(ctx, person).catch(() => failed.push(person));
    if (failed.length > 0) throw new Error(`unpaid: ${failed.join()}`);
  });
  w.bank.recover();
  assert.deepEqual(
    [(await w.retry()).error?.message, w.bank.asked, w.bank.paid],
    ["unpaid: bob", ["ed"], people],
  );
});

test("a failure stays once its scope has undone a step", async () => {
  await using w = await shop();
  w.bank.declining.add("flight");
  await w.runUntil("failed", (run) =>
    run.scope("trip", (ctx) => w.book(ctx, "hotel").then(() => w.book(ctx, "flight"))),
  );
  w.bank.recover();
  assert.match((await w.dryRun()).warning ?? "", /does not repeat the failed call "flight"/);
  assert.deepEqual(
    [(await w.retry()).error?.message, w.bank.asked, w.bank.refunded],
    ["flight is declined", [], ["hotel"]],
  );
});

test("the failure of a child stays once its scope has cancelled that child", async () => {
  await using w = await shop();
  w.bank.losing.add("ann");
  await w.runUntil("failed", (run) => run.scope("s", (ctx) => w.pay(ctx, "ann", { by: "child" })));
  w.bank.recover();
  assert.deepEqual(pluck(await w.payments.list(), "state"), ["cancelled"]);
  assert.deepEqual([(await w.retry()).state, w.bank.asked], ["failed", []]);
});

test("an alert after a map is a reaction to the failures of all its items", async () => {
  await using w = await shop();
  w.bank.losing = new Set(["bob", "di"]);
  await w.runUntil("failed", (ctx) =>
    withAlert(
      ctx,
      mapOf(ctx, (item, person) => w.pay(item, person)),
    ),
  );
  w.bank.recover();
  assert.match((await w.dryRun()).warning ?? "", /does not repeat the failed call "pay/);
  assert.deepEqual([(await w.retry()).state, w.bank.asked], ["failed", []]);
});

for (const reaction of ["an alert", "an undo"])
  for (const where of ["item", "child"])
    test(`one ${where} that has reacted with ${reaction} does not hold back the others`, async () => {
      await using w = await shop();
      w.bank.losing = new Set(["ann", "bob", "di"]);
      const pay: Pay = (ctx, person) => {
        if (person !== "bob") return w.pay(ctx, person);
        if (reaction === "an alert") return withAlert(ctx, w.pay(ctx, person));
        return ctx.scope("s", (inner) => w.book(inner, "fee").then(() => w.pay(inner, person)));
      };
      await w.runUntil("failed", (ctx, input) => {
        if (typeof input === "string") return pay(ctx, input);
        if (where === "item") return mapOf(ctx, pay);
        return Promise.all(people.map((person) => ctx.child(person, "w", person)));
      });
      const { paid } = w.bank;
      w.bank.recover();
      assert.equal((await w.dryRun()).warning, undefined);
      assert.match((await w.retry()).error?.message ?? "", /no answer for bob/);
      assert.deepEqual([w.bank.asked, w.bank.paid], [["ann", "di"], paid]);
    });

suite("a failed child on its own", () => {
  const hasReacted = /run "r" of workflow "w" has reacted to the failure/;
  const isOpen = /run "r" of workflow "w" is open and may react/;
  type Shop = Awaited<ReturnType<typeof shop>>;

  /** Returns the id of the child whose card was declined. */
  async function declinedCard(
    w: Shop,
    state: "waiting" | "failed" | "done",
    code: WorkflowFunction,
  ) {
    w.bank.declining.add("card");
    await w.runUntil(state, code);
    w.bank.recover();
    return must((await w.payments.list({ state: "failed" }))[0]).id;
  }

  for (const who of ["parent", "grandparent"])
    for (const [what, state, refusal, then] of [
      ["waits after a fallback", "waiting", isOpen, (ctx) => ctx.waitFor("go")],
      ["has failed after a fallback", "failed", hasReacted, failing("a bug")],
      ["is done after a fallback", "done", hasReacted, () => {}],
    ] as const satisfies [string, string, RegExp, (ctx: Parameters<Pay>[0]) => unknown][])
      test(`is neither retried nor taken back if its ${who} ${what}`, async () => {
        await using w = await shop();
        const id = await declinedCard(w, state, async (ctx, isMiddle) => {
          if (isMiddle) return w.pay(ctx, "card", { by: "child" });
          const card =
            who === "parent" ? w.pay(ctx, "card", { by: "child" }) : ctx.child("middle", "w", true);
          await card.catch(() => w.pay(ctx, "wallet"));
          return then(ctx);
        });
        for (const request of [{}, { dryRun: true }, { from: "card" }])
          await assert.rejects(w.payments.retry(id, request), {
            code: "RUNSTATE",
            message: refusal,
          });
        await w.after("1m");
        assert.deepEqual(w.bank.paid, ["wallet"]);
      });

  test("is not retried while its parent is open and has not awaited it yet", async () => {
    await using w = await shop();
    const id = await declinedCard(w, "waiting", async (ctx) => {
      const card = w.pay(ctx, "card", { by: "child" });
      await ctx.waitFor("go");
      await card.catch(() => w.pay(ctx, "wallet"));
    });
    await assert.rejects(w.payments.retry(id), { code: "RUNSTATE", message: isOpen });
    await w.runs.signal("r", "go");
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["done", ["wallet"]]);
  });

  for (const who of ["parent", "grandparent"])
    test(`is retried if its ${who} would continue it, which then gets the result`, async () => {
      await using w = await shop();
      const id = await declinedCard(w, "failed", (ctx, isMiddle) =>
        isMiddle || who === "parent"
          ? w.pay(ctx, "card", { by: "child" })
          : ctx.child("middle", "w", true),
      );
      await w.payments.retry(id);
      await w.after("1m");
      assert.equal((await w.payments.get(id)).result, "card");
      assert.deepEqual([(await w.retry()).result, w.bank.asked], ["card", ["card"]]);
    });

  test("is retried if its parent has ended without awaiting it", async () => {
    await using w = await shop();
    const id = await declinedCard(w, "done", async (ctx) => {
      void w.pay(ctx, "card", { by: "child" });
    });
    await w.payments.retry(id);
    await w.after("1m");
    assert.deepEqual([(await w.payments.get(id)).state, w.bank.paid], ["done", ["card"]]);
  });
});
