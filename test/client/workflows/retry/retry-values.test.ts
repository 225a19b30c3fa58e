/** What `ctx.now()` and `ctx.uuid()` give after a retry, and what a later stop still undoes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bankWorkshop, withAlert } from "../bank.ts";
import { failing } from "../workshop.ts";

for (const options of [{}, { only: ["pay 1", "pay 2"] }])
  test(`a loop keeps its UUIDs over a retry with ${JSON.stringify(options)}`, async () => {
    await using w = await bankWorkshop();
    const due = options.only ? [0, 1, 2, 3, 4] : [0, 1, 2];
    w.bank.losing = new Set([1, 2]);
    await w.deploy(async (ctx) => {
      const errors: unknown[] = [];
      for (const n of due) {
        const key = ctx.uuid();
        await ctx
          .step(`pay ${n}`, () => w.bank.transfer(n, key), { attempts: 1 })
          .catch((error: unknown) => errors.push(error));
      }
      if (errors.length > 0) throw errors[0];
    });
    await w.start();
    await w.runs.retry("r", options);
    await w.after();
    w.bank.losing.clear();
    await w.runs.retry("r", options);
    assert.deepEqual([(await w.after()).state, w.bank.paid], ["done", due]);
  });

for (const hasGap of [false, true])
  test(`a kept call keeps a name made of the time and a UUID${hasGap ? ", also after another call" : ""}`, async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      await w.bank.pay(ctx, 1).catch(String);
      if (hasGap) await ctx.step("gap", () => {});
      await w.bank.pay(ctx, 2, `fee ${ctx.now()} ${ctx.uuid()}`);
      await ctx.waitFor("never");
    });
    await w.start();
    await w.after("1d");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["waiting", [1, 2]]);
  });

test("a new call gets neither the UUID nor the time of the alert that it replaces", async () => {
  await using w = await bankWorkshop();
  w.bank.losing.add(1);
  await w.deploy(async (ctx) => {
    const name = await w.bank.pay(ctx, 1).then(
      () => "receipt",
      () => "alert",
    );
    const values = [ctx.uuid(), ctx.now()];
    await ctx.step(name, () => w.ran.push(...values));
    await ctx.waitFor("never");
  });
  await w.start();
  await w.after("1d");
  w.bank.losing.clear();
  await w.runs.retry("r", { only: ["pay 1"] });
  await w.after("1m");
  assert.equal(new Set(w.ran).size, 4);
});

for (const stop of ["rollback", "scope"])
  test(`a ${stop} names the kept calls that it has not undone, and a cancel undoes them`, async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (run) => {
      const isPaid = await run.scope("outer", async (ctx) => {
        if (await w.bank.pay(ctx, 1).catch(() => false))
          return stop === "scope" ? failing("no")() : true;
        return ctx.scope("inner", (inner) => w.bank.pay(inner, 2)).then(() => false);
      });
      if (isPaid) await run.rollback();
      throw new Error("no");
    });
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.match(
      (await w.after("1m")).error?.message ?? "",
      /not undone: step "pay 2".*cancel the run/,
    );
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after("1m")).error, w.bank.refunded], [undefined, [1, 2]]);
  });

test("a cancel undoes a child that was retried after its parent had caught its error", async () => {
  await using w = await bankWorkshop();
  w.bank.losing.add(1);
  await w.deploy((ctx, input) =>
    input
      ? w.bank.pay(ctx, 1)
      : withAlert(ctx, ctx.child("c", "w", 1, { undo: (paid) => w.ran.push(paid) })),
  );
  await w.start();
  const { steps } = await w.after("1m");
  w.bank.losing.clear();
  await w.runs.retry(steps?.[0]?.child?.id ?? "");
  await w.after("1m");
  assert.equal((await w.runs.retry("r", { from: "c", dryRun: true })).calls[0]?.losesUndo, true);
  await w.runs.cancel("r");
  assert.deepEqual([(await w.after("1m")).error, w.ran], [undefined, [1]]);
});

for (const [when, attempts, advice] of [
  ["for good", 1, "complete the undo first"],
  ["and waits for its next attempt", 100, "wait until the run"],
] as const)
  test(`going back is refused if the undo of a parallel call has failed ${when}`, async () => {
    await using w = await bankWorkshop();
    await w.deploy((run) =>
      Promise.all(
        ["a", "b"].map((name) =>
          run.scope(name, { timeout: "1s" }, async (ctx) => {
            await ctx.step(`pay ${name}`, () => {}, { attempts, undo: failing("no refund") });
            await ctx.waitFor("never");
          }),
        ),
      ),
    );
    await w.start();
    await w.after("1m");
    const refusal = new RegExp(`the undo of "pay b" has failed.*; ${advice}`);
    await assert.rejects(w.runs.retry("r", { from: "a" }), refusal);
  });

test("going back is accepted once the failed undo of a parallel call has succeeded", async () => {
  await using w = await bankWorkshop();
  const failed = new Set<string>();
  const refund = (name: string) => () => {
    if (failed.has(name)) return void w.ran.push(`refund ${name}`);
    failed.add(name);
    throw new Error("no refund");
  };
  await w.deploy((run) =>
    Promise.all(
      ["a", "b"].map((name) =>
        run.scope(name, { timeout: "1s" }, async (ctx) => {
          await ctx.step(`pay ${name}`, () => {}, { attempts: 2, undo: refund(name) });
          await ctx.waitFor("never");
        }),
      ),
    ),
  );
  await w.start();
  await w.after("1m");
  assert.deepEqual(w.ran.map(String).toSorted(), ["refund a", "refund b"]);
  await w.runs.retry("r", { from: "a" });
  await w.after("1m");
  assert.deepEqual(w.ran.slice(2).map(String).toSorted(), ["refund a", "refund b"]);
});

test("a dry run knows of undoUnfinished after an earlier retry", async () => {
  await using w = await bankWorkshop();
  await w.deploy(async (ctx) => {
    await ctx.step("load", () => {});
    await ctx.step("pay", failing("no answer"), { attempts: 1, undoUnfinished: true, undo() {} });
  });
  await w.start();
  await w.runs.retry("r", { only: ["pay"] });
  await w.after();
  assert.equal((await w.runs.retry("r", { from: "load", dryRun: true })).calls[1]?.losesUndo, true);
});

test("a task that was undone before going back had pushed it again gets a new key", async () => {
  await using w = await bankWorkshop();
  await w.db.queue("q").create();
  w.db.queue("q").work({ onError() {} }, ({ idempotencyKey }) => {
    w.ran.push(idempotencyKey);
    return w.pause(5_000).then(failing("no answer"));
  });
  await w.deploy((run) =>
    run.scope("s", { timeout: "1s" }, (ctx) =>
      ctx.task("pay", "q", "", { undoUnfinished: true, undo() {} }),
    ),
  );
  await w.start();
  await w.runs.retry("r", { from: "pay" });
  await w.after("1m");
  await assert.rejects(w.runs.retry("r", { only: ["s"] }), /has undone "pay"/);
  await w.runs.retry("r", { from: "s" });
  await w.after("1m");
  assert.equal(new Set(w.ran).size, 2);
});
