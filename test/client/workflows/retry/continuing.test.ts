/** Rule 1: a retry continues the open calls and the last failed ones, with their keys. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../../simulator/cluster/small-limits.ts";
import { FatalError, workflow, type WorkflowFunction } from "../../../../src/index.ts";
import { failing, hanging, undoable } from "../workshop.ts";
import { kinds, listed, mapOf, once, type Pay, people, shop, timeline } from "./shop.ts";

for (const by of kinds)
  suite(`a retry of payments by ${by}`, () => {
    for (const where of ["the run", "a map", "a child", ...(by === "child" ? [] : ["a scope"])])
      test(`repeats the failed ones in ${where} with their keys, and no other`, async () => {
        await using w = await shop();
        w.bank.losing = new Set(["bob", "di"]);
        const pay: Pay = (ctx, person) => w.pay(ctx, person, { by, name: "pay" });
        const all: WorkflowFunction = async (ctx) => {
          const payments = people.map((person) => pay(ctx, person));
          await Promise.allSettled(payments);
          return Promise.all(payments);
        };
        await w.runUntil("failed", (ctx, isChild) => {
          if (isChild || where === "the run") return all(ctx, null);
          if (where === "a scope") return ctx.scope("s", (inner) => all(inner, null));
          return where === "a map" ? mapOf(ctx, pay) : ctx.child("all", "w", true);
        });
        assert.equal((await w.retry()).state, "failed");
        w.bank.recover();
        const { result } = await w.retry();
        assert.deepEqual([result, w.bank.asked, w.bank.paid], [people, ["bob", "di"], people]);
      });

    test("also repeats those whose failures came after the end of the code", async () => {
      await using w = await shop();
      w.bank.losing = new Set(people);
      await w.runUntil("failed", (ctx) =>
        Promise.all(people.map((person) => w.pay(ctx, person, { by }))),
      );
      w.bank.recover();
      const ofPerson = by === "child" ? ["resume same", "repeat same"] : ["repeat same"];
      assert.deepEqual(
        listed(await w.dryRun()).toSorted(),
        people.flatMap((person) => ofPerson.map((text) => `${person} ${text}`)).toSorted(),
      );
      assert.deepEqual([(await w.retry()).result, w.bank.paid], [people, people]);
    });

    test("repeats one that was started early, and awaited after other steps", async () => {
      await using w = await shop();
      w.bank.losing.add("ann");
      await w.runUntil("failed", async (ctx) => {
        const early = w.pay(ctx, "ann", { by });
        for (const person of ["bob", "cy", "di"]) await w.pay(ctx, person);
        return early;
      });
      w.bank.recover();
      assert.deepEqual(
        [(await w.retry()).result, w.bank.asked, w.bank.paid],
        ["ann", ["ann"], ["ann", "bob", "cy", "di"]],
      );
    });
  });

suite("the open calls of a failed run", () => {
  for (const where of ["the run", "an item", "a child"])
    test(`a step between two attempts in ${where} keeps its key, and a wait goes on`, async () => {
      await using w = await shop();
      w.bank.losing.add("ann");
      w.bank.declining.add("bob");
      const backoff = { first: "1h", max: "1h" } as const;
      const code: WorkflowFunction = (ctx) =>
        Promise.all([
          ctx.step("ann", ({ key }) => w.bank.transfer("ann", key), { backoff }),
          w.pay(ctx, "bob"),
          ctx.sleep("2h"),
        ]);
      await w.runUntil("failed", (ctx, isChild) => {
        if (isChild || where === "the run") return code(ctx, null);
        if (where === "a child") return ctx.child("c", "w", true);
        return Promise.all([ctx.map("m", [0], code), w.pay(ctx, "bob")]);
      });
      w.bank.recover();
      assert.equal((await w.retry()).state, "waiting");
      assert.deepEqual(
        [(await w.after("2h")).state, w.bank.asked.includes("ann"), w.bank.paid],
        ["done", true, where === "an item" ? ["ann", "bob", "bob"] : ["ann", "bob"]],
      );
    });

  test("the calls that a failed scope has stopped are listed, and open again", async () => {
    await using w = await shop();
    await w.db.queue("q").create();
    const failed = await w.runUntil("failed", (run) =>
      run.scope("s", { timeout: "1s" }, (ctx) =>
        Promise.all([
          ctx.task("ship", "q", ""),
          ctx.step("pay", (step) => (w.bank.transfer("ann", step.key), hanging(step))),
          ctx.waitFor("go"),
        ]),
      ),
    );
    assert.match(timeline(failed), /go dropped/);
    assert.deepEqual(listed(await w.dryRun()).toSorted(), ["pay repeat same", "ship repeat same"]);
    await w.runs.retry("r");
    assert.equal((await w.after()).steps?.findLast(({ name }) => name === "go")?.state, "waiting");
    assert.deepEqual([w.bank.asked, w.bank.paid], [["ann", "ann"], ["ann"]]);
  });

  test("a child's result that did not fit arrives once the limit is raised", async () => {
    await using w = await shop();
    w.db.workflows("c").work((ctx) => w.pay(ctx, "ann").then(() => "x".repeat(3_000)));
    await w.deploy((ctx) => ctx.child("c", "c"), { as: workflow("w", { maxBytes: 2_000 }) });
    await withLimits({ historyCapacityBytes: 2_000 }, () => w.start().then(() => w.after("1m")));
    assert.equal((await w.after("1m")).error?.code, "SESSIONTOOLONG");
    await w.deploy((ctx) => ctx.child("c", "c"));
    assert.deepEqual([(await w.retry()).state, w.bank.paid], ["done", ["ann"]]);
  });
});

suite("a retry of a map", () => {
  test("gives the failed items their time and UUIDs again, within the concurrency", async () => {
    await using w = await shop();
    const failed = ["ann", "bob", "di", "ed"];
    w.bank.losing = new Set(failed);
    let [running, most] = [0, 0];
    const transfer = async (person: string, reference: string) => {
      most = Math.max(most, ++running);
      await w.pause(100);
      running--;
      return w.bank.transfer(person, reference);
    };
    await w.runUntil("failed", (run) =>
      mapOf(run, (ctx, person) => {
        const reference = `${ctx.uuid()} ${ctx.now()}`;
        return ctx.step("transfer", () => transfer(person, reference), once);
      }),
    );
    w.bank.recover();
    assert.deepEqual(
      listed(await w.dryRun()),
      failed.map((person) => `pay/${person}/transfer repeat same`),
    );
    const { result } = await w.retry();
    assert.deepEqual([result, w.bank.asked, w.bank.paid, most], [people, failed, people, 2]);
  });

  test("leaves alone the loops, undos and handled failures of items", async () => {
    await using w = await shop();
    w.bank.losing = new Set(["bob", "coupon"]);
    await w.runUntil("failed", (run) =>
      mapOf(run, async (ctx, person) => {
        for (let n = 0; n < 2; n++) await undoable(ctx, w.ran, "hold");
        await ctx.rollback();
        await w.pay(ctx, "coupon").catch(String);
        await w.pay(ctx, person);
        return w.pay(ctx, "coupon").then(
          () => person,
          () => person,
        );
      }),
    );
    w.bank.recover();
    w.ran.length = 0;
    const { result } = await w.retry();
    assert.deepEqual([result, w.bank.asked, w.ran], [people, ["bob", "coupon"], []]);
  });

  test("reaches the items of nested maps", async () => {
    await using w = await shop();
    w.bank.losing = new Set(["bob", "di"]);
    await w.runUntil("failed", (run) =>
      run.map("teams", [people.slice(0, 2), people.slice(2)], (ctx, team) =>
        mapOf(ctx, (item, person) => w.pay(item, person), team),
      ),
    );
    w.bank.recover();
    const { state } = await w.retry();
    assert.deepEqual([state, w.bank.asked, w.bank.paid], ["done", ["bob", "di"], people]);
  });

  test("repeats its failed items also if another failure has interrupted it", async () => {
    await using w = await shop();
    w.bank.losing = new Set(["ann", "tax"]);
    await w.runUntil("failed", (ctx) =>
      Promise.all([
        mapOf(ctx, (item, person) => w.pay(item, person)),
        ctx.sleep(50).then(() => w.pay(ctx, "tax")),
      ]),
    );
    w.bank.recover();
    assert.deepEqual([(await w.retry()).state, w.bank.paid], ["done", [...people, "tax"]]);
  });

  test("lets a repeated item wait for the place that a later item's task still has", async () => {
    await using w = await shop();
    w.bank.losing = new Set(["ann", "tax"]);
    await w.db.queue("q").create();
    await w.runUntil("failed", (ctx) =>
      Promise.all([
        ctx.map("pay", [0, 1], { concurrency: 1 }, (item, at) =>
          at === 0 ? w.pay(item, "ann") : item.task("ship", "q", "").then(String),
        ),
        ctx.sleep("1s").then(() => w.pay(ctx, "tax")),
      ]),
    );
    w.bank.recover();
    assert.deepEqual([(await w.retry()).state, w.bank.asked], ["waiting", ["tax"]]);
    w.db.queue("q").work(() => {});
    assert.deepEqual([(await w.after("1m")).state, w.bank.asked], ["done", ["tax", "ann"]]);
  });
});

suite("a retry of a run whose own code has thrown", () => {
  for (const [what, error] of [
    ["a bug", new TypeError("a bug")],
    ["a FatalError", new FatalError("sold out")],
  ] as const)
    for (const where of ["the run", "an item", "a child"])
      test(`after ${what} in ${where} pays nothing, and needs only a deploy to succeed`, async () => {
        await using w = await shop();
        const code = (isMended: boolean): WorkflowFunction => {
          const work: Pay = async (ctx) => {
            await w.pay(ctx, "ann");
            if (!isMended) throw error;
            await w.pay(ctx, "bob");
          };
          return (ctx, isChild) => {
            if (isChild || where === "the run") return work(ctx, "");
            return where === "an item" ? mapOf(ctx, work, ["x"]) : ctx.child("c", "w", true);
          };
        };
        const failed = await w.runUntil("failed", code(false));
        for (let count = 0; count < 2; count++)
          assert.equal((await w.retry()).error?.message, failed.error?.message);
        await w.deploy(code(true));
        assert.deepEqual([(await w.retry()).state, w.bank.asked], ["done", ["ann", "bob"]]);
      });
});

test("a loop keeps the UUIDs of its calls over retries", async () => {
  await using w = await shop();
  w.bank.losing.add("bob");
  await w.runUntil("failed", async (ctx) => {
    for (const person of people) {
      const key = ctx.uuid();
      await ctx.sleep("1s");
      await ctx.step("pay", () => w.bank.transfer(person, key), once);
    }
  });
  await w.retry();
  w.bank.recover();
  assert.deepEqual([(await w.retry()).state, w.bank.paid], ["done", people]);
});

test("a dry run changes nothing, and warns once the run is past its timeout", async () => {
  await using w = await shop();
  await w.deploy((ctx) => ctx.step("s", failing("no"), once));
  await w.runs.start(0, { id: "r", timeout: "1m" });
  const before = await w.after("59s");
  const { warning, plan } = await w.dryRun();
  assert.deepEqual([warning, plan, await w.after("2s")], [undefined, undefined, before]);
  assert.match((await w.dryRun()).warning ?? "", /a retry cancels it/);
});

suite("a retry after a child was cancelled or removed", () => {
  const anew = /would start the child .* anew .* go back to the call of that child/;
  const parents: Record<string, [from: string, WorkflowFunction]> = {
    parent: ["c", (ctx) => ctx.child("c", "c")],
    grandparent: ["", (ctx, input) => (input ? ctx.child("c", "c") : ctx.child("middle", "w", 1))],
    "parent with a map": [
      "all",
      (run) =>
        run.map("all", [0, 1], { concurrency: 2 }, (ctx, at) =>
          at === 0 ? ctx.child("c", "c") : ctx.step("mail", failing("down"), once),
        ),
    ],
  };
  for (const [who, [from, code]] of Object.entries(parents))
    for (const end of ["remove", "cancel"] as const)
      test(`is refused for its ${who} after a ${end}, since the child has paid`, async () => {
        await using w = await shop();
        const children = w.db.workflows("c");
        children.work({ onError() {} }, (ctx) => w.pay(ctx, "ann").then(failing("no truck")));
        await w.runUntil("failed", code);
        await children[end]((await children.list())[0]?.id ?? "");
        await w.after("1m");
        await w.refuses({}, anew);
        assert.deepEqual(w.bank.paid, ["ann"]);
        if (from === "") return;
        await w.goBack(from);
        assert.deepEqual(w.bank.paid, ["ann", "ann"]);
      });

  for (const [end, losesWorker] of [
    ["cancel", false],
    ["cancel", true],
    ["remove", true],
  ] as const)
    test(`is refused after a ${end} if the child's step has ${losesWorker ? "lost its worker" : "aborted"} without a record`, async () => {
      await using w = await shop();
      const children = w.db.workflows("c");
      const code: WorkflowFunction = (ctx) =>
        ctx.step("pay", (step) => (w.bank.transfer("ann", step.key), hanging(step)));
      const worker = children.work(code);
      await w.deploy((ctx) => ctx.child("c", "c"));
      const id = (await w.start()).steps?.[0]?.child?.id ?? "";
      if (losesWorker) worker.close();
      await w.after("1m");
      await children[end](id);
      children.work(code);
      assert.deepEqual([(await w.after("1m")).state, w.bank.paid], ["failed", ["ann"]]);
      await w.refuses({}, anew);
    });

  test("starts the child anew if all its steps were undone", async () => {
    await using w = await shop();
    const children = w.db.workflows("c");
    children.work((ctx) => w.book(ctx, "ann").then(() => ctx.sleep("1d")));
    const { steps } = await w.runUntil("waiting", (ctx) => ctx.child("c", "c"));
    await children.cancel(steps?.[0]?.child?.id ?? "");
    assert.equal((await w.after("1m")).state, "failed");
    assert.deepEqual(listed(await w.dryRun()), ["c repeat new"]);
    assert.deepEqual(
      [(await w.retry()).state, w.bank.paid, w.bank.refunded],
      ["waiting", ["ann", "ann"], ["ann"]],
    );
  });
});
