/** Rule 5: if a later call may act again, the request needs the plan of its dry run. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import type { RetryOptions, Truba } from "../../../../src/index.ts";
import { pluck, refusal, until } from "../../../support/checks.ts";
import { TestNode } from "../../test-node.ts";
import { clientOf, suiteWorld, ways } from "../../ways.ts";
import { kinds, listed, newBank, once, shop } from "./shop.ts";

const stale = { code: "RUNSTATE", message: /has changed since .* so read a new dry run$/ };

/** The run "r" of this workflow has paid ann and then bob, and waits. */
async function paidRun(db: Truba, name: string) {
  const bank = newBank();
  const runs = db.workflows(name);
  const worker = runs.work({ onError() {} }, async (ctx) => {
    for (const person of ["ann", "bob"])
      await ctx.step(person, ({ key }) => bank.transfer(person, key), once);
    await ctx.waitFor("end");
  });
  const waiting = (id = "r") => until(async () => (await runs.get(id)).state === "waiting");
  await runs.start(null, { id: "r" });
  await waiting();
  return {
    bank,
    runs,
    waiting,
    planOf: async (from: string, id = "r") =>
      must((await runs.retry(id, { from, dryRun: true })).plan),
    /** Lets the run finish, and returns who was paid. */
    async paid() {
      await runs.signal("r", "end");
      await runs.result("r");
      return bank.paid;
    },
    [Symbol.asyncDispose]: () => worker.stop(),
  };
}

const [paidOnce, paidTwice] = [
  ["ann", "bob"],
  ["ann", "ann", "bob", "bob"],
];

for (const way of ways)
  suite(`the plan of a retry ${way}`, () => {
    const here = suiteWorld(way);

    test("is demanded, and then takes the run back once", async () => {
      await using w = await paidRun(here.db, "demanded");
      await assert.rejects(w.runs.retry("r", { from: "ann" }), {
        code: "RUNSTATE",
        message: /goes back to "ann", "bob" may act again; read the dry run .* pass its plan$/,
      });
      const dryRun = await w.runs.retry("r", { from: "ann", dryRun: true });
      assert.deepEqual(listed(dryRun), ["ann repeat new", "bob repeat new", "end repeat"]);
      const request = { from: "ann", plan: must(dryRun.plan) };
      await w.runs.retry("r", request);
      await w.waiting();
      await assert.rejects(w.runs.retry("r", request), stale);
      assert.deepEqual(await w.paid(), paidTwice);
    });

    test("takes effect once if two requests carry it at the same time", async () => {
      await using w = await paidRun(here.db, "concurrent");
      const request = { plan: await w.planOf("ann") };
      const other = (await here.other()).workflows("concurrent");
      const ends = await Promise.allSettled(
        [w.runs, other].map((runs) => runs.retry("r", request)),
      );
      assert.deepEqual(
        ends.map((end) => (end.status === "rejected" ? String(end.reason.code) : "OK")).toSorted(),
        ["OK", "RUNSTATE"],
      );
      assert.deepEqual(await w.paid(), paidTwice);
    });

    test("goes back once if it is repeated with its request id", async () => {
      await using w = await paidRun(here.db, "repeated");
      const request = { from: "ann", plan: await w.planOf("ann"), requestId: "back" };
      await Promise.all([w.runs.retry("r", request), w.runs.retry("r", request)]);
      await w.waiting();
      await w.runs.retry("r", request);
      await assert.rejects(w.runs.retry("r", { from: "bob", requestId: "back" }), {
        code: "REQUESTREUSED",
      });
      assert.deepEqual(await w.paid(), paidTwice);
      await w.runs.retry("r", request);
    });

    test("is refused after a signal, for another target or run, and if it is garbage", async () => {
      await using w = await paidRun(here.db, "refused");
      await w.runs.start(null, { id: "other" });
      await w.waiting("other");
      const plan = await w.planOf("ann");
      for (const request of [
        { from: "bob", plan },
        { from: "ann", plan: await w.planOf("ann", "other") },
        { plan: await w.planOf("ann", "other") },
        { plan: "" },
        { plan: "garbage" },
        { plan: `${plan}0` },
        { from: "ann", plan: "__proto__" },
      ])
        for (const dryRun of [true, false])
          await assert.rejects(w.runs.retry("r", { ...request, dryRun }), stale);
      await w.runs.signal("r", "unrelated");
      await w.waiting();
      await assert.rejects(w.runs.retry("r", { from: "ann", plan }), stale);
      assert.deepEqual(await w.paid(), paidTwice, "each run has paid once");
    });

    test("is not supported at feature level 5, where a retry without from works", async () => {
      await using node = await TestNode.start({ maxLevel: 5 });
      await using db = await clientOf(node, way);
      await using w = await paidRun(db, "old");
      for (const request of [{ from: "bob" }, { from: "ann", plan: await w.planOf("ann") }])
        await assert.rejects(w.runs.retry("r", request), {
          code: "NOTSUPPORTED",
          message: /needs feature level 6/,
        });
      assert.deepEqual(await w.paid(), paidOnce);
      w.bank.losing.add("ann");
      await w.runs.start(null, { id: "failed" });
      await refusal(w.runs.result("failed"));
      w.bank.recover();
      assert.deepEqual(listed(await w.runs.retry("failed", { dryRun: true })), ["ann repeat same"]);
      await w.runs.retry("failed");
      await w.waiting("failed");
      assert.deepEqual([w.bank.asked, w.bank.paid], [paidOnce, paidTwice]);
    });
  });

for (const later of [...kinds, "group"] as const)
  test(`a later ${later} needs a plan`, async () => {
    await using w = await shop();
    await w.runUntil("waiting", async (ctx) => {
      await ctx.waitFor("go", { timeout: 0 });
      if (later === "group") await ctx.atomic("ann", (group) => group.records().set("k", "v"));
      else await w.pay(ctx, "ann", { by: later });
      await ctx.waitFor("never");
    });
    await assert.rejects(w.runs.retry("r", { from: "go" }), /"ann" may act again/);
  });

for (const by of kinds)
  test(`a ${by} that only waits have followed needs ${by === "child" ? "a" : "no"} plan as the target`, async () => {
    await using w = await shop();
    await w.runUntil("waiting", (ctx) => w.pay(ctx, "ann", { by }).then(() => ctx.sleep("1d")));
    const retried = w.runs.retry("r", { from: "ann", requestId: "back" });
    await (by === "child" ? assert.rejects(retried, /"ann" may act again/) : retried);
    await w.after("1m");
    if (by !== "child") await w.runs.retry("r", { from: "ann", requestId: "back" });
    await w.after("1m");
    assert.deepEqual(w.bank.paid, by === "child" ? ["ann"] : ["ann", "ann"]);
  });

test("a plan is refused once the run has a new record, or another run has its id", async () => {
  await using w = await shop();
  await w.runUntil("waiting", async (ctx) => {
    for (const person of ["ann", "bob"]) await w.pay(ctx, person).then(() => ctx.sleep("1h"));
  });
  const request = { from: "ann", plan: must((await w.dryRun({ from: "ann" })).plan) };
  await w.after("1h");
  await w.refuses(request, stale.message);
  await w.runs.remove("r");
  await w.start();
  assert.deepEqual(pluck(must((await w.after("1m")).steps), "name"), ["ann", "sleep"]);
  await w.refuses(request, stale.message);
  assert.deepEqual(w.bank.paid, ["ann", "ann", "bob"]);
});

test("bad options are refused with advice, and do not become a retry without from", async () => {
  await using w = await shop();
  w.bank.losing.add("ann");
  const before = await w.runUntil("failed", (ctx) => w.pay(ctx, "ann"));
  for (const [options, message] of [
    [{ plan: undefined }, /pass the plan of a dry run with from, or omit it/],
    [{ from: "ann", plan: undefined }, /pass the plan of a dry run with from, or omit it/],
    [{ from: undefined }, /pass the name of a call, or omit it/],
    [{ plan: "x".repeat(5_000) }, /plan/],
    [{ only: ["ann"] }, /"only".* use from, or deploy code that repairs the run/],
    [{ force: true }, /"force".* a retry after a deploy needs none/],
    [{ dryRun: "yes" }, /dryRun is "yes"/],
  ] as const)
    for (const dryRun of [true, false])
      await assert.rejects(w.runs.retry("r", { dryRun, ...(options as RetryOptions) }), {
        code: "BADVALUE",
        message,
      });
  assert.deepEqual([await w.after("1m"), w.bank.asked], [before, ["ann"]]);
});
