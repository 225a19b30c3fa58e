/** A retry with `only`, where it meets deploys, long histories, UUIDs and expired children. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { workflow, type WorkflowContext, type WorkflowFunction } from "../../../../src/index.ts";
import { bankWorkshop, payrolls, people, withAlert } from "../bank.ts";
import { failing, hanging } from "../workshop.ts";

suite("the surroundings of a retry", () => {
  test("a handled failure is not suggested because it has the message of the run's error", async () => {
    await using w = await bankWorkshop();
    await w.deploy(async (ctx) => {
      const fetch = (name: string) => ctx.step(name, failing("fetch failed"), { attempts: 1 });
      await fetch("card").catch(() => w.bank.pay(ctx, 1, "invoice"));
      await withAlert(ctx, fetch("mail"));
    });
    await w.start();
    assert.deepEqual((await w.after("1m")).failedCalls, ["mail"]);
  });

  test("isLong does not make the code restart before its kept calls", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(
      async (ctx, input) => {
        const list = input as number[];
        if (list.length === 0) return "restarted";
        for (const [at, person] of list.entries()) {
          if (ctx.isLong) return ctx.restart(list.slice(at));
          await w.bank.pay(ctx, person).catch(() => ctx.step("alert", () => {}));
        }
        await ctx.step("report", () => "x".repeat(5_000));
        await ctx.waitFor("go");
        return ctx.isLong && ctx.restart([]);
      },
      { as: workflow("w", { maxBytes: 10_000 }) },
    );
    await w.start(people);
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    await w.after("1m");
    await w.runs.signal("r", "go");
    assert.deepEqual([(await w.after()).result, w.bank.paid], ["restarted", people]);
  });

  test("isLong still turns true while a call is set aside", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(
      async (ctx) => {
        await withAlert(ctx, w.bank.pay(ctx, 1));
        while (!ctx.isLong) await ctx.sleep("1s");
      },
      { as: workflow("w", { maxBytes: 4_000 }) },
    );
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.equal((await w.after("1m")).state, "done");
  });

  test("a call keeps a UUID from before a sleep", async () => {
    await using w = await bankWorkshop();
    w.bank.losing = new Set([1, 2]);
    await w.deploy((ctx) =>
      payrolls.loop(async (n) => {
        const key = ctx.uuid();
        await ctx.sleep("1s");
        return ctx.step(`pay ${n}`, () => w.bank.transfer(n, key), { attempts: 1 });
      }),
    );
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1", "pay 2"] });
    assert.equal((await w.after("1m")).state, "done");
    assert.deepEqual(w.bank.paid, people);
  });

  test("a loop over signals goes on after its open wait was kept", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy(async (ctx) => {
      await w.bank.pay(ctx, 1).catch(String);
      return [await ctx.waitFor("m"), await ctx.waitFor("m")];
    });
    await w.start();
    await w.after("1m");
    await w.runs.retry("r", { only: ["pay 1"] });
    for (const value of ["a", "b"]) await w.runs.signal("r", "m", value);
    assert.deepEqual((await w.after("1m")).result, ["a", "b"]);
  });

  test("a deploy that renames a kept call blocks the run", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    const code = (name: string) => async (ctx: WorkflowContext) => {
      await w.bank.pay(ctx, 1).finally(() => w.bank.pay(ctx, 2, name));
    };
    await w.deploy(code("fee"));
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.deploy(code("charge fee"));
    await w.runs.retry("r", { only: ["pay 1"] });
    const { state, error } = await w.after("1m");
    assert.deepEqual(
      [state, error?.message],
      ["blocked", 'history has step "fee", code asks for step "charge fee"'],
    );
    assert.equal((await w.runs.check(code("charge fee"))).length, 1);
    await w.deploy(code("fee"));
    assert.deepEqual([(await w.after("1h")).state, w.bank.paid], ["done", [1, 2]]);
  });

  test("a renamed kept call blocks the run also if the deploy has removed an earlier call", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    const former = async (ctx: WorkflowContext) => {
      await w.bank.pay(ctx, 1).catch(() => ctx.sleep("1s"));
      await w.bank.pay(ctx, 2, "fee");
      await ctx.waitFor("go");
    };
    await w.deploy(former);
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.deploy((ctx) => w.bank.pay(ctx, 1).then(() => w.bank.pay(ctx, 2, "charge fee")));
    await w.runs.retry("r", { only: ["pay 1"] });
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["blocked", [1, 2]]);
    await w.deploy(former);
    await w.runs.signal("r", "go");
    assert.deepEqual([(await w.after("1h")).state, w.bank.paid], ["done", [1, 2]]);
  });

  test("a deploy after the retry blocks the run if it renames a call that is still kept", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    const code = (name: string) => (ctx: WorkflowContext) =>
      w.bank
        .pay(ctx, 1)
        .then(() => ctx.waitFor("go"))
        .finally(() => w.bank.pay(ctx, 2, name));
    await w.deploy(code("fee"));
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r", { only: ["pay 1"] });
    await w.after("1m");
    await w.deploy(code("charge fee"));
    await w.runs.signal("r", "go");
    assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["blocked", [1, 2]]);
    assert.equal((await w.runs.check(code("charge fee"))).length, 1);
    await w.deploy(code("fee"));
    assert.deepEqual([(await w.after("1h")).state, w.bank.paid], ["done", [1, 2]]);
  });

  test("a retry cannot take back the rollback that has rejected a question", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((ctx) =>
      Promise.all([
        w.bank.pay(ctx, 1),
        ctx.answer("buy", () =>
          ctx.scope("offer", (inner) => inner.sleep("10s")).then(() => w.bank.pay(ctx, 2)),
        ),
      ]).catch((error: unknown) =>
        withAlert(
          ctx,
          ctx.rollback().then(() => Promise.reject(error)),
        ),
      ),
    );
    await w.start();
    const rejected = assert.rejects(w.runs.ask("r", "buy"), /cancelled by a rollback/);
    assert.equal((await w.after("1m")).state, "failed");
    await rejected;
    w.bank.losing.clear();
    await assert.rejects(w.runs.retry("r", { only: ["pay 1"] }), /past the question "buy"/);
    await assert.rejects(w.runs.retry("r"), ({ message }: Error) => !message.includes("only ["));
  });

  test("a cancel names the calls that are set aside and have lost their code", async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add(1);
    await w.deploy((ctx) =>
      w.bank.pay(ctx, 1).catch(async () => {
        await ctx.step("alert", () => {});
        await w.bank.pay(ctx, 2);
        await ctx.child("dunning", "other");
      }),
    );
    await w.start();
    await w.after("1m");
    await w.deploy((ctx) => w.bank.pay(ctx, 1));
    await w.runs.retry("r", { only: ["pay 1"] });
    await w.after("1m");
    await w.runs.cancel("r");
    const { state, error } = await w.after("1m");
    assert.equal(state, "cancelled");
    assert.match(error?.message ?? "", /not undone: step "pay 2" \(.*\), child "dunning" \(/);
  });

  test("the cancel of a blocked run does not name a child that it has stopped", async () => {
    await using w = await bankWorkshop();
    await w.deploy((ctx) => ctx.child("a", "other"));
    await w.start();
    await w.deploy((ctx) => ctx.child("b", "other"));
    await w.runs.cancel("r");
    const { state, error } = await w.after("1m");
    assert.deepEqual([state, error], ["cancelled", undefined]);
  });

  test("a restart warns of the undo of a call that is set aside", async () => {
    await using w = await bankWorkshop();
    let card: () => unknown = failing("declined");
    await w.deploy(async (ctx) => {
      await ctx.step("card", card, { attempts: 1 }).catch(() => w.bank.pay(ctx, 1));
      return ctx.restart(await ctx.waitFor("go"));
    });
    await w.start();
    await w.after("1m");
    card = () => {};
    await w.runs.retry("r", { only: ["card"] });
    await w.runs.signal("r", "go");
    await w.after();
    assert.match(w.warnings.join(), /can undo step "pay 1"/);
  });

  const parents: Record<string, WorkflowFunction> = {
    parent: (ctx) => ctx.child("c", "c"),
    grandparent: (ctx, input) => (input ? ctx.child("c", "c") : ctx.child("middle", "w", 1)),
    "parent with a map": (run) =>
      run.map("all", [0, 1], { concurrency: 2 }, (ctx, at) =>
        at === 0 ? ctx.child("c", "c") : ctx.step("mail", failing("down"), { attempts: 1 }),
      ),
  };
  for (const [who, code] of Object.entries(parents))
    for (const end of ["remove", "cancel"] as const)
      test(`after a child's ${end}, only a forced retry of its ${who} starts it anew`, async () => {
        await using w = await bankWorkshop();
        const children = w.db.workflows("c");
        children.work({ onError() {} }, async (ctx) => {
          await ctx.step("pay", ({ key }) => w.bank.transfer("ann", key));
          await ctx.step("ship", failing("down"), { attempts: 1 });
        });
        await w.deploy(code);
        await w.start();
        await children[end]((await children.list())[0]?.id ?? "");
        await w.after("1m");
        const refusal = { code: "RUNSTATE", message: /would start .* anew.* with force/ };
        for (const dryRun of [true, false])
          await assert.rejects(w.runs.retry("r", { dryRun }), refusal);
        if (who === "parent" && end === "remove")
          await assert.rejects(w.runs.retry("r", { only: ["c"] }), refusal);
        assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", ["ann"]]);
        await w.runs.retry("r", { force: true });
        assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", ["ann", "ann"]]);
      });

  for (const [method, losesWorker] of [
    ["cancel", false],
    ["cancel", true],
    ["remove", true],
  ] as const)
    test(`a retry is refused after a ${method} of a child whose step has ${losesWorker ? "lost its worker" : "aborted"} without a record`, async () => {
      await using w = await bankWorkshop();
      const children = w.db.workflows("c");
      const code: WorkflowFunction = (ctx) =>
        ctx.step("pay", (step) => (w.bank.transfer("ann", step.key), hanging(step)));
      const worker = children.work(code);
      await w.deploy((ctx) => ctx.child("c", "c"));
      const id = (await w.start()).steps?.[0]?.child?.id ?? "";
      if (losesWorker) worker.close();
      await w.after("1m");
      await children[method](id);
      children.work(code);
      assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", ["ann"]]);
      await assert.rejects(w.runs.retry("r"), /would start the child .* anew/);
    });

  test("a plain retry passes a child that has undone its work, and the next one names that child", async () => {
    await using w = await bankWorkshop();
    w.bank.losing = new Set([1, 3]);
    w.db
      .workflows("c")
      .work((run) => run.scope("both", (ctx) => w.bank.pay(ctx, 2).then(() => w.bank.pay(ctx, 3))));
    await w.deploy((ctx) => Promise.all([w.bank.pay(ctx, 1), ctx.child("c", "c")]));
    await w.start();
    await w.after("1m");
    w.bank.losing.clear();
    await w.runs.retry("r");
    assert.deepEqual(
      [(await w.after("1m")).error?.message, w.bank.paid.length],
      ["no answer for 3.", 3],
    );
    await assert.rejects(
      w.runs.retry("r"),
      /of workflow "c" cannot repeat just its failed calls: .* has undone "pay 2"/,
    );
  });

  test("a plain retry starts a cancelled child anew if all its steps were undone", async () => {
    await using w = await bankWorkshop();
    const children = w.db.workflows("c");
    children.work((ctx) => w.bank.pay(ctx, "ann").then(() => ctx.sleep("1d")));
    await w.deploy((ctx) => ctx.child("c", "c"));
    await children.cancel((await w.start()).steps?.[0]?.child?.id ?? "");
    assert.equal((await w.after("1m")).state, "failed");
    await w.runs.retry("r");
    assert.equal((await w.after("1m")).state, "waiting");
  });

  test("the advice to repeat a removed child with only says that it needs force", async () => {
    await using w = await bankWorkshop();
    w.db.workflows("other").work((ctx) => w.bank.pay(ctx, "ann").then(() => ctx.sleep("1d")));
    await w.deploy((ctx) => withAlert(ctx, ctx.child("c", "other")));
    await w.db.workflows("other").remove((await w.start()).steps?.[0]?.child?.id ?? "");
    await w.after();
    await assert.rejects(
      w.runs.retry("r"),
      /the failure of "c".* a retry with only would .* accepted only with force$/,
    );
    await w.runs.retry("r", { only: ["c"], force: true });
    assert.equal((await w.after()).state, "waiting");
  });

  test("a cancel undoes a failed child that was retried, and has expired since", async () => {
    await using w = await bankWorkshop();
    const child = workflow("c", { keep: "1m" });
    w.bank.losing.add(1);
    w.db.workflows(child).work({ onError() {} }, (ctx) => w.bank.pay(ctx, 1));
    await w.deploy((ctx) =>
      withAlert(ctx, ctx.child("c", child, 0, { undo: (paid) => w.ran.push(paid) })),
    );
    await w.start();
    const { steps } = await w.after("1m");
    w.bank.losing.clear();
    await w.db.workflows(child).retry(steps?.[0]?.child?.id ?? "");
    await w.after("5m");
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after("1m")).error, w.ran], [undefined, [1]]);
  });
});
