/** Where the code has gone on after a failure, Truba names what it cannot know, and chooses nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { FatalError, workflow, type WorkflowContext } from "../../../../src/index.ts";
import { failing, hanging, undoable, workshop } from "../workshop.ts";

const once = { attempts: 1 };

async function failedRun(code: (ctx: WorkflowContext) => Promise<unknown>) {
  const w = await workshop();
  await w.deploy(code);
  await w.start();
  assert.equal((await w.after("1h")).state, "failed");
  return w;
}

const withFallback = async (ctx: WorkflowContext) => {
  await undoable(ctx, [], "reserve");
  await ctx.step("card", failing("503"), once).catch(() => undoable(ctx, [], "wallet"));
  throw new TypeError("a bug");
};

test("a refusal describes only, from and cancel, and spells out no request", async () => {
  await using w = await failedRun(withFallback);
  const refusal = await w.runs.retry("r").catch(String);
  assert.match(
    String(refusal),
    /"card", with "wallet".*with only repeats.*with from repeats.*a cancel undoes/,
  );
  assert.doesNotMatch(String(refusal), /only \[|from "/);
});

test("a loop with shared names is offered from, and is told what a cancel undoes", async () => {
  await using w = await failedRun(async (ctx) => {
    for (const month of [1, 2]) {
      const charge = ctx.step("charge", () => month === 2 && failing("503")(), once);
      await charge.finally(() => ctx.step("mail", () => {}));
    }
  });
  await assert.rejects(
    w.runs.retry("r"),
    /with from repeats .* a cancel undoes every finished call/,
  );
});

for (const request of [{ only: ["card"] }, { from: "card" }])
  test(`the dry run of ${JSON.stringify(request)} warns of the calls that followed the failure`, async () => {
    await using w = await failedRun(withFallback);
    const { warning = "" } = await w.runs.retry("r", { ...request, dryRun: true });
    assert.match(warning, /^after the failure of "card", the code has gone on with "wallet"; /);
  });

test("the dry run of a child warns if an ancestor has made up for its failure", async () => {
  await using w = await workshop();
  const parts = w.db.workflows("part");
  parts.work({ onError() {} }, (ctx, depth: number) =>
    depth > 0 ? ctx.child("inner", "part", depth - 1) : ctx.step("card", failing("503"), once),
  );
  await w.deploy((ctx, hasFallback) =>
    ctx
      .child("pay", "part", 1)
      .catch((error) => (hasFallback ? ctx.step("wallet", () => {}) : Promise.reject(error))),
  );
  await w.runs.start(false, { id: "plain" });
  await w.start(true);
  const warnings: string[] = [];
  for (const { id } of await parts.list({ state: "failed" }))
    warnings.push((await parts.retry(id, { dryRun: true })).warning?.split(";")[0] ?? "none");
  const text = 'after the failure of this child, run "r" of workflow "w" has gone on with "wallet"';
  assert.deepEqual(warnings.toSorted(), [text, text, "none", "none"]);
});

const payAll = (ctx: WorkflowContext) =>
  ctx.map("pay", [0, 1, 2], { key: String, concurrency: 1 }, (inner, item) =>
    inner.step("send", () => item !== 1 && failing("503")(), once),
  );

test("the other items of a map are no reaction, but a call after the map is", async () => {
  await using plain = await failedRun(payAll);
  await using alerted = await failedRun((ctx) =>
    payAll(ctx).finally(() => ctx.step("alert", () => {})),
  );
  const request = { only: ["pay"], dryRun: true } as const;
  assert.equal((await plain.runs.retry("r", request)).warning, undefined);
  assert.match((await alerted.runs.retry("r", request)).warning ?? "", /gone on with "alert";/);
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

const lost = failing("socket hang up");
const declined = () => Promise.reject(new FatalError("declined"));
const undo = () => {};
const pay = (ctx: WorkflowContext, work: typeof hanging, options = {}) =>
  ctx.step("pay", work, { undo, ...once, ...options });
const passedOver = (errors: string[]) =>
  errors.filter((text) => text.startsWith("a stop has not undone"));

for (const [what, isReported, code] of [
  ["a cancel aborts a step", true, (ctx) => pay(ctx, hanging)],
  ["a cancel follows a lost answer", true, (ctx) => pay(ctx, lost)],
  ["a cancel follows a caught one", true, (ctx) => pay(ctx, lost).catch(() => ctx.waitFor("go"))],
  ["a cancel ends the back-off", true, (ctx) => pay(ctx, lost, { attempts: 999 })],
  [
    "a scope fails by a lost answer",
    true,
    (ctx) => ctx.scope("s", (inner) => pay(inner, lost)).catch(String),
  ],
  [
    "a scope times out",
    true,
    (ctx) => ctx.scope("s", { timeout: 5 }, (inner) => pay(inner, hanging)).catch(String),
  ],
  ["a rollback follows a lost answer", true, (ctx) => pay(ctx, lost).catch(() => ctx.rollback())],
  [
    "a rollback follows a dead task",
    true,
    (ctx) => ctx.task("pay", "q", "x", { undo }).catch(() => ctx.rollback()),
  ],
  [
    "the scope around a caught one loses a race",
    true,
    (ctx) =>
      ctx.scope("race", (race) =>
        Promise.race([
          race.sleep("1s"),
          race.scope("s", (inner) => pay(inner, lost).catch(() => inner.waitFor("go"))),
        ]),
      ),
  ],
  ["the step was declined", false, (ctx) => pay(ctx, declined).catch(() => ctx.rollback())],
  ["the step has undoUnfinished", false, (ctx) => pay(ctx, lost, { undoUnfinished: true })],
  ["the step has no undo", false, (ctx) => pay(ctx, lost, { undo: undefined })],
  ["the scope returns", false, (ctx) => ctx.scope("s", (inner) => pay(inner, lost).catch(String))],
] as [string, boolean, (ctx: WorkflowContext) => Promise<unknown>][])
  test(`a call that may have acted is reported ${isReported ? "once" : "not at all"} if ${what}`, async () => {
    await using w = await workshop();
    const queue = w.db.queue("q", { maxDeliveries: 1 });
    await queue.create();
    queue.work({ onError() {} }, lost);
    await w.deploy((ctx) => code(ctx).then(() => ctx.sleep("1s")));
    await w.start();
    await w.after("1m");
    await w.runs.cancel("r");
    await w.after("1m");
    assert.deepEqual(
      passedOver(w.errors).map((text) => text.includes('"pay"')),
      isReported ? [true] : [],
    );
  });

for (const [what, isListed, call] of [
  ["step", true, (ctx, name) => ctx.step(name, lost, once)],
  ["exhausted step", true, (ctx, name) => ctx.step(name, lost, { onExhausted: "fail" })],
  [
    "step of an item",
    true,
    (ctx, name) => ctx.map("m", [1], (item) => item.step(name, lost, once)),
  ],
  ["child", true, (ctx, name) => ctx.child(name, "part")],
  ["declined step", false, (ctx, name) => ctx.step(name, declined)],
] as [string, boolean, (ctx: WorkflowContext, name: string) => Promise<unknown>][])
  test(`check and onError ${isListed ? "name" : "accept"} a failed ${what} that a deploy renames`, async () => {
    await using w = await workshop();
    w.db.workflows("part").work({ onError() {} }, (ctx) => ctx.step("invoice", lost, once));
    await w.deploy((ctx) => call(ctx, "pay"));
    await w.start();
    await w.after("1h");
    assert.deepEqual(await w.runs.check((ctx) => call(ctx, "pay")), []);
    const reasons = (await w.runs.check((ctx) => call(ctx, "pay order"))).map(
      ({ reason }) => reason,
    );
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

const withFailedAlert = (ctx: WorkflowContext) =>
  ctx
    .step("pay", lost, once)
    .catch((error) => ctx.step("alert", lost, once).catch(() => Promise.reject(error)));

test("check accepts a run whose alert has failed after its step", async () => {
  await using w = await failedRun(withFailedAlert);
  assert.deepEqual(await w.runs.check(withFailedAlert), []);
});

test("a signal reaches a wait by the name that get shows, also with schemas and after a replay", async () => {
  const contract = workflow("w", { signals: { signed: z.string(), declined: z.string() } });
  await using w = await workshop(contract);
  const contracts = w.db.workflows(contract);
  contracts.work({ cacheRuns: 0 }, (ctx) =>
    ctx.map("sign", ["ann", "bob"], { key: String }, async (item) => [
      await item.waitFor(["declined", "signed"]),
      await item.waitFor("signed"),
      await item.waitFor("signed"),
    ]),
  );
  await w.start();
  for (const name of [
    "sign/bob/signed",
    "sign/bob/signed",
    "sign/bob/signed#2",
    "signed",
    "signed",
    "signed#2",
  ]) {
    await contracts.signal(
      "r",
      (name === "signed#2" ? "sign/ann/signed#2" : name) as "signed",
      name,
    );
    await w.after();
  }
  assert.deepEqual((await w.after()).result, [
    [{ name: "signed", value: "signed" }, "signed", "signed#2"],
    [{ name: "signed", value: "sign/bob/signed" }, "sign/bob/signed", "sign/bob/signed#2"],
  ]);
  await assert.rejects(contracts.signal("r", "sign/bob/signed", 1 as never), { code: "BADVALUE" });
  await assert.rejects(contracts.signal("r", "bob/signed" as "signed", ""), /has no signal/);
});

test("a cancel during a rollback names the set-aside call that it cannot undo", async () => {
  await using w = await workshop();
  const book = async (ctx: WorkflowContext, ...names: string[]) => {
    for (const name of names) await undoable(ctx, w.ran, name, () => w.pause(10));
  };
  await w.deploy(async (ctx) => {
    await book(ctx, "first");
    const charge = ctx.step("charge", () => w.pause(25).then(lost), once);
    await Promise.all([book(ctx, "a", "b", "c"), charge.catch(() => ctx.rollback())]);
  });
  await w.start();
  await w.after("1m");
  await w.runs.retry("r", { only: ["a"] });
  assert.match(
    (await w.after("1m")).error?.message ?? "",
    /"b" .*"c" .*cancel the run to complete/,
  );
  w.ran.length = 0;
  await w.runs.cancel("r");
  const { error } = await w.after("1m");
  assert.deepEqual(w.ran, ["undo first", "undo b"]);
  assert.match(error?.message ?? "", /not undone: step "c" .*undo them yourself$/);
});

test("a signal whose own name has slashes keeps its type and its schema", async () => {
  const definition = workflow("w", { signals: { "a/b/c": z.number(), c: z.string() } });
  await using w = await workshop(definition);
  const runs = w.db.workflows(definition);
  runs.work((ctx) => ctx.waitFor("a/b/c"));
  await w.start();
  await runs.signal("r", "a/b/c", 1);
  assert.equal((await w.after()).result, 1);
});
