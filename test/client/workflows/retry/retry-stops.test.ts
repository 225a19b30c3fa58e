/** Retries that reopen a stop, and stops that interrupt a retry. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bankWorkshop } from "../bank.ts";
import { failing } from "../workshop.ts";

for (const request of [{}, { only: ["pay ann"] }])
  test(`get shows a dropped wait as waiting again after retry(${JSON.stringify(request)})`, async () => {
    await using w = await bankWorkshop();
    w.bank.losing.add("ann");
    await w.deploy((ctx) =>
      ctx.scope("order", (inner) => Promise.all([w.bank.pay(inner, "ann"), inner.waitFor("go")])),
    );
    const stateOfWait = async () =>
      (await w.after("1s")).steps?.findLast(({ name }) => name === "go")?.state;
    await w.start();
    assert.equal(await stateOfWait(), "dropped");
    w.bank.losing.clear();
    await w.runs.retry("r", request);
    assert.equal(await stateOfWait(), "waiting");
  });

for (const [next, refunded, lostUndos] of [
  ["ann", ["ann"], undefined],
  ["bob", [], ["pay"]],
] as const)
  test(`a cancel during a retry that loads ${next} gives ann's key to no other undo`, async () => {
    await using w = await bankWorkshop();
    let due = "ann";
    w.bank.losing.add(due);
    await w.deploy(async (ctx) => {
      const person = await ctx.step("load", () => w.pause(100).then(() => due));
      await ctx.step("pay", ({ key }) => w.bank.transfer(person, key), {
        attempts: 1,
        undoUnfinished: true,
        undo: () => w.bank.refunded.push(person),
      });
    });
    await w.start();
    await w.after("1s");
    due = next;
    await w.runs.retry("r", { from: "load" });
    await w.after(50);
    await w.runs.cancel("r");
    const run = await w.after("1s");
    assert.deepEqual(
      [run.state, w.bank.refunded, run.lostUndos],
      ["cancelled", refunded, lostUndos],
    );
  });

for (const isCaught of [false, true])
  test(`a scope ${isCaught ? "whose error is caught reports" : "names"} a repeated call that may have acted, and that the code no longer makes`, async () => {
    await using w = await bankWorkshop();
    let card: () => unknown = failing("declined");
    w.bank.losing.add("ann");
    await w.deploy(async (run) => {
      const order = run.scope("order", async (ctx) => {
        await ctx.step("card", card, { attempts: 1 }).catch(() =>
          ctx
            .step("debit", ({ key }) => w.bank.transfer("ann", key), {
              attempts: 1,
              undoUnfinished: true,
              undo: () => w.bank.refunded.push("ann"),
            })
            .catch(String),
        );
        throw new Error(String(await ctx.waitFor("problem")));
      });
      await (isCaught ? order.catch(String) : order);
    });
    await w.start();
    card = () => {};
    await w.runs.retry("r", { only: ["card", "debit"] });
    await w.runs.signal("r", "problem", "sold out");
    const { error } = await w.after("1s");
    const text = isCaught ? w.errors.at(-1) : error?.message;
    assert.match(String(text), /not undone: step "debit" \(a retry has set it aside\)/);
    if (isCaught) return;
    await w.runs.cancel("r");
    assert.deepEqual([(await w.after("1s")).error, w.bank.refunded], [undefined, ["ann"]]);
  });

test("a run that finishes reports a fallback that a retry has set aside", async () => {
  await using w = await bankWorkshop();
  let card: () => unknown = failing("declined");
  await w.deploy(async (ctx) => {
    await ctx.step("card", card, { attempts: 1 }).catch(() => w.bank.pay(ctx, "ann"));
    await ctx.waitFor("go");
  });
  await w.start();
  await w.after("1s");
  card = () => {};
  await w.runs.retry("r", { only: ["card"] });
  await w.runs.signal("r", "go");
  assert.deepEqual((await w.after("1s")).lostUndos, ["pay ann"]);
  assert.match(String(w.errors.at(-1)), /not undone: step "pay ann" .* undo them yourself/);
});

test("the stop of one scope does not cancel the finished task that only has kept in another", async () => {
  await using w = await bankWorkshop();
  const order = ["bob", "di", "ann", "cy"];
  await w.db.queue("q").create();
  w.db.queue("q").work({ concurrency: 4, onError() {} }, async (task) => {
    await w.pause(2_000 + 100 * order.indexOf(task.text()));
    w.ran.push(task.text());
  });
  await w.deploy(async (run) => {
    await run.step("load", () => {});
    await Promise.all(
      order
        .toSorted()
        .map((name) =>
          run.scope(name, { timeout: "1s" }, (ctx) => ctx.task(`pay ${name}`, "q", name)),
        ),
    );
  });
  await w.start();
  await w.after("1m");
  for (const request of [{ only: ["load"] }, {}]) {
    await w.runs.retry("r", request);
    await w.after("1m");
  }
  assert.deepEqual(w.ran, order);
});

test("a run that ends reports a child whose undo had failed before it went back", async () => {
  await using w = await bankWorkshop();
  let hasChild = true;
  await w.deploy(async (run, input) => {
    if (input === "child") {
      await run.step("pay", () => {}, { attempts: 1, undo: failing("no refund") });
      return run.waitFor("never");
    }
    if (await run.step("load", () => hasChild))
      await run.scope("s", { timeout: "1s" }, (ctx) => ctx.child("c", "w", "child"));
    return undefined;
  });
  await w.start();
  await w.after("1m");
  hasChild = false;
  await w.runs.retry("r", { from: "load" });
  assert.equal((await w.after("1m")).state, "done");
  assert.match(String(w.errors.at(-1)), /ended after a retry; not undone: child "c"/);
});

for (const isRetriedAgain of [false, true])
  test(`a run that ends reports a failed child that only has set aside${isRetriedAgain ? " before a plain retry" : ""}`, async () => {
    await using w = await bankWorkshop();
    let name = "ann";
    let mail: () => unknown = failing("down");
    await w.deploy(async (ctx, input) => {
      if (input === "ann") await w.bank.pay(ctx, "ann").then(failing("no address"));
      if (input !== undefined) return;
      const loaded = await ctx.step("load", () => name);
      await Promise.all([ctx.child(loaded, "w", loaded), ctx.step("mail", mail, { attempts: 1 })]);
    });
    await w.start();
    await w.after("1m");
    name = "bob";
    if (!isRetriedAgain) mail = () => {};
    await w.runs.retry("r", { only: ["load", "mail"] });
    await w.after("1m");
    mail = () => {};
    if (isRetriedAgain) await w.runs.retry("r");
    assert.equal((await w.after("1m")).state, "done");
    assert.match(String(w.errors.at(-1)), /ended after a retry; not undone: child "ann"/);
  });

/** Each branch calls a rollback and then a task, so the rollbacks overlap. */
async function afterOverlappingRollbacks(failed: readonly string[]) {
  const w = await bankWorkshop();
  const queue = w.db.queue("q", { maxDeliveries: 1 });
  await queue.create();
  queue.work({ onError() {} }, (task) => {
    if (failed.includes(task.text())) throw new Error("503");
  });
  await w.deploy(async (ctx) => {
    const rollBack = async () => await ctx.rollback();
    const pay = (name: string) => rollBack().then(() => ctx.task(name, "q", name));
    await Promise.allSettled(["ann", "bob", "cy", "di"].map(pay));
    throw new Error("not all are paid");
  });
  await w.start();
  assert.equal((await w.after("1s")).state, "failed");
  w.errors.length = 0;
  return w;
}

test("a run names the cause if overlapping rollbacks keep it from replaying after only", async () => {
  await using w = await afterOverlappingRollbacks(["bob"]);
  await w.runs.retry("r", { only: ["bob"] });
  const { state, error } = await w.after("1s");
  assert.equal(state, "blocked");
  assert.match(
    error?.message ?? "",
    /unchanged, .* repeats task "bob", .* rollbacks .* overlapped/,
  );
  await w.runs.retry("r", { from: "ann" });
  assert.equal((await w.after("1s")).error?.message, "not all are paid");
});

test("a failed task that waits for a rollback after a retry is not reported as renamed", async () => {
  await using w = await afterOverlappingRollbacks(["bob", "cy", "di"]);
  await w.runs.retry("r");
  await w.after("1s");
  assert.deepEqual(w.errors, ["not all are paid"]);
});
