/** With `onExhausted: "fail"`, a run waits out an outage, and its code never hears of it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FatalError,
  type StepContext,
  workflow,
  type WorkflowContext,
} from "../../../../src/index.ts";
import { outageBank, outagePayments, outageWorkflows, startOutagePrograms } from "../outage.ts";
import { failing, undoable, workshop } from "../workshop.ts";

const patient = workflow("w", { onExhausted: "fail" });

/** `ran` gets the attempt of each request, and `keys` its key. */
async function service(definition = patient) {
  const w = await workshop(definition);
  const state = { isDown: true, keys: new Set<unknown>() };
  const request = ({ key, attempt }: Pick<StepContext, "key" | "attempt">) => {
    w.ran.push(attempt);
    state.keys.add(key);
    if (state.isDown) throw new Error("503");
    return "ok";
  };
  const recover = async () => {
    state.isDown = false;
    w.ran.length = 0;
    const { retried, skipped } = await w.db.retryExhaustedRuns();
    assert.deepEqual([retried, skipped], [[{ workflow: "w", id: "r" }], []]);
    return w.after("1h");
  };
  return { ...w, state, request, recover };
}

test("after a day of outage, one call completes a loop, a saga, a map of scopes and a fallback", async () => {
  await using w = await workshop();
  const bank = outageBank();
  await startOutagePrograms(w.db, bank);
  await w.clock.advance("80m");
  bank.isDown = true;
  await w.clock.advance("1d");
  for (const name of outageWorkflows)
    assert.equal((await w.db.workflows(name).get("r")).error?.code, "EXHAUSTED");
  bank.isDown = false;
  assert.equal((await w.db.retryExhaustedRuns()).retried.length, 4);
  await w.clock.until(Promise.all(outageWorkflows.map((name) => w.db.workflows(name).result("r"))));
  assert.deepEqual([bank.paid, bank.refunded, bank.mails.length], [outagePayments, [], 12]);
});

test("a step fails the run, and each retry gives it fresh attempts with its key", async () => {
  await using w = await service(workflow("w"));
  await w.deploy((ctx) =>
    ctx.step("charge", w.request, { attempts: 3, onExhausted: "fail" }).catch(() => "caught"),
  );
  await w.start();
  const { state, error, steps = [] } = await w.after("1h");
  assert.deepEqual(
    [state, error?.code, error?.message, steps.map((step) => `${step.state} ${step.attempts}`)],
    [
      "failed",
      "EXHAUSTED",
      'step "charge" has used up its attempts, and a retry of the run continues it: 503',
      ["failed 3"],
    ],
  );
  assert.match(error?.stack ?? "", /\n +at .*request/);
  assert.deepEqual(w.errors, ["503", "503", error?.message]);
  const { calls, warning } = await w.runs.retry("r", { dryRun: true });
  assert.deepEqual(
    [calls.map(({ name, key }) => `${name} ${key}`), warning],
    [["charge same"], undefined],
  );
  await w.runs.retry("r");
  assert.equal((await w.after("1h")).state, "failed");
  assert.deepEqual(w.ran, [1, 2, 3, 1, 2, 3]);
  assert.deepEqual([(await w.recover()).result, w.state.keys.size], ["ok", 1]);
});

test("FatalError is still thrown, and a step can choose to throw", async () => {
  await using w = await workshop(patient);
  await w.deploy(async (ctx) => [
    await ctx.step("card", () => Promise.reject(new FatalError("declined"))).catch(String),
    await ctx.step("hint", failing("503"), { onExhausted: "throw" }).catch(String),
  ]);
  await w.start();
  assert.deepEqual((await w.after("1h")).result, ["FatalError: declined", "Error: 503"]);
});

test("an earlier rollback and a handled failure neither refuse the retry nor run again", async () => {
  await using w = await service();
  await w.deploy(async (ctx) => {
    await undoable(ctx, w.ran, "hold");
    const declined = () => (w.ran.push("card"), Promise.reject(new FatalError("declined")));
    await ctx.step("card", declined).catch(() => ctx.rollback());
    return Promise.all([
      ctx.step("coupon", declined).catch(() => 0),
      ctx.step("wallet", w.request),
    ]);
  });
  await w.start();
  await w.after("1h");
  assert.deepEqual([(await w.recover()).result, w.ran], [[0, "ok"], [1]]);
});

test("a step that the code has not awaited fails a run that has returned", async () => {
  await using w = await service();
  await w.deploy(async (ctx) => void ctx.step("mail", w.request).catch(() => {}));
  await w.start();
  assert.equal((await w.after("1h")).error?.code, "EXHAUSTED");
  assert.deepEqual([(await w.recover()).state, w.ran], ["done", [1]]);
});

test("the other items of a map finish their running steps, and get fresh attempts too", async () => {
  await using w = await service();
  const slow = async ({ signal }: StepContext) => w.pause(3_600_000).then(() => signal.aborted);
  await w.deploy((ctx) =>
    ctx.map("pay", [0, 1, 2, 3], (inner, item) =>
      inner.step<unknown>("send", item === 0 ? slow : w.request),
    ),
  );
  await w.start();
  assert.equal((await w.after("2h")).state, "failed");
  const items = await w.runs.items("r", "pay", { state: "inProgress" });
  assert.deepEqual(
    items.slice(-3).map(({ error }) => error),
    ["503", "503", "503"],
  );
  const { result } = await w.recover();
  assert.deepEqual([result, w.ran, w.state.keys.size], [[false, "ok", "ok", "ok"], [1, 1, 1], 3]);
});

test("a worker that finds the last attempt in the history makes no further one", async () => {
  await using w = await service();
  const code = (slow: () => unknown) => (ctx: WorkflowContext) =>
    Promise.all([ctx.step("slow", slow), ctx.step("charge", w.request, { attempts: 1 })]);
  const first = await w.deploy(code(() => new Promise(() => {})));
  await w.start();
  await w.after("1m");
  first?.close();
  w.runs.work(
    { onError() {} },
    code(() => {}),
  );
  assert.deepEqual([(await w.after("1h")).error?.code, w.ran], ["EXHAUSTED", [1]]);
});

test("a dead task fails the run, and is pushed again with its key; a declined one throws", async () => {
  await using w = await service(workflow("w"));
  const queue = w.db.queue("bank", { maxDeliveries: 2 });
  await queue.create();
  queue.work({ onError() {} }, (task) => {
    const { deliveries, idempotencyKey } = task;
    if (task.text() === "charge")
      return void w.request({ key: idempotencyKey, attempt: deliveries });
    throw deliveries === 1 ? new Error("503") : new FatalError("declined");
  });
  await w.deploy(async (ctx) => {
    const send = (name: string) =>
      ctx.task(name, "bank", name, { onExhausted: "fail" }).then(
        () => "sent",
        () => "caught",
      );
    return [await send("card"), await send("charge")];
  });
  await w.start();
  assert.match((await w.after("1h")).error?.message ?? "", /^task "charge" has used up .*: 503$/);
  assert.deepEqual([(await w.recover()).result, w.state.keys.size], [["caught", "sent"], 1]);
});

test("an exhausted child fails its parent in the same way, and retrying either resumes both", async () => {
  await using w = await service(workflow("w"));
  const payments = w.db.workflows("payment", { onExhausted: "fail" });
  payments.work({ onError() {} }, async (ctx) => {
    await undoable(ctx, w.ran, "reserve");
    return ctx.step("charge", w.request);
  });
  await w.deploy((ctx) =>
    ctx.scope("order", (inner) => inner.child("pay", "payment")).catch(() => "caught"),
  );
  await w.start();
  assert.match(
    (await w.after("1h")).error?.message ?? "",
    /^in child "pay", step "charge" has used/,
  );
  assert.deepEqual((await payments.retryExhausted()).retried, [{ workflow: "w", id: "r" }]);
  assert.equal((await w.after("1h")).error?.code, "EXHAUSTED");
  assert.deepEqual([(await w.recover()).result, w.ran, w.state.keys.size], ["ok", [1], 1]);
});

for (const place of ["its own", "a child's"])
  for (const stop of ["a scope", "a cancel"])
    test(`${stop} waits out the outage of ${place} undo`, async () => {
      await using w = await service();
      const book = (ctx: WorkflowContext) =>
        ctx
          .step("book", () => {}, { undo: (_, step) => w.request(step) })
          .then(() => ctx.waitFor("never"));
      w.db.workflows("booking", { onExhausted: "fail" }).work({ onError() {} }, book);
      const work = (ctx: WorkflowContext) =>
        place === "its own" ? book(ctx) : ctx.child("book", "booking");
      await w.deploy((ctx) => ctx.scope("trip", { timeout: "1m" }, work).catch(String));
      await w.start();
      if (stop === "a cancel") await w.runs.cancel("r");
      const { error } = await w.after("1h");
      assert.equal(error?.code, "EXHAUSTED");
      assert.match(error.message, /not undone: \w+ "book".*retry the run to complete the undo$/);
      const { state, result } = await w.recover();
      assert.deepEqual(
        [result ?? state, w.ran, w.state.keys.size],
        [
          stop === "a cancel"
            ? "cancelled"
            : 'TimeoutError: scope "trip" took longer than its timeout',
          [1],
          1,
        ],
      );
    });

test("a cancel of an exhausted run undoes its finished steps", async () => {
  await using w = await service();
  await w.deploy((ctx) => undoable(ctx, w.ran, "hold").then(() => ctx.step("charge", w.request)));
  await w.start();
  await w.after("1h");
  await w.runs.cancel("r");
  assert.deepEqual(
    [(await w.after("1h")).state, w.ran.slice(10)],
    ["cancelled", [10, "undo hold"]],
  );
});

test("retrying all leaves other failures, and skips a late run", async () => {
  await using w = await service();
  await w.deploy(async (ctx, input) => {
    await undoable(ctx, [], "hold");
    if (input === "bug") throw new TypeError("a bug");
    await ctx.step("charge", w.request, { attempts: 1 });
  });
  await w.runs.start("bug", { id: "bug" });
  await w.runs.start("late", { id: "late", timeout: "1h" });
  await w.runs.start("in time", { timeout: "9d", delay: "1m" });
  await w.clock.advance("1d");
  w.state.isDown = false;
  const { retried, skipped } = await w.runs.retryExhausted();
  await w.clock.advance("1m");
  assert.deepEqual([retried.length, skipped.map(({ id }) => id)], [1, ["late"]]);
  assert.match(skipped[0]?.reason ?? "", /past its timeout/);
  const failed = await w.runs.list({ state: "failed" });
  assert.deepEqual(failed.map(({ id }) => id).toSorted(), ["bug", "late"]);
});

/** The runs "a" and "b" of a group, after an outage that has exhausted "a". */
async function exhaustedGroup() {
  const w = await service();
  const synced: unknown[] = [];
  await w.deploy((ctx, name) => ctx.step("sync", (step) => (w.request(step), synced.push(name))));
  const add = (name: string) => w.runs.start(name, { id: `{g}${name}`, group: "g" });
  await add("a");
  await add("b");
  await w.clock.advance("1h");
  w.state.isDown = false;
  return { ...w, synced, add };
}

test("an exhausted run keeps the turn of its group, and the waiting runs name it", async () => {
  await using w = await exhaustedGroup();
  await w.add("c");
  await w.clock.advance("1d");
  assert.deepEqual(w.synced, []);
  const { state, waitsFor, warning } = await w.runs.get("{g}c");
  assert.deepEqual(
    [state, waitsFor, warning],
    ["waiting", "group", 'group "g" waits for its exhausted run "{g}a"; retry or cancel that run'],
  );
  assert.equal((await w.runs.get("{g}a")).warning, warning);
  await w.db.retryExhaustedRuns();
  await w.clock.advance("1m");
  assert.deepEqual(w.synced, ["a", "b", "c"]);
});

for (const [how, synced] of [
  ["cancel", ["b"]],
  ["remove", ["b"]],
  ["from", ["a", "b"]],
] as const)
  test(`${how} of an exhausted run lets its group go on`, async () => {
    await using w = await exhaustedGroup();
    await (how === "from" ? w.runs.retry("{g}a", { from: "sync" }) : w.runs[how]("{g}a"));
    await w.clock.advance("1m");
    assert.deepEqual(w.synced, synced);
  });

test("another value of onExhausted is refused", async () => {
  const options = { onExhausted: "retry" as "fail" };
  assert.throws(() => workflow("w", options), {
    message: 'onExhausted of workflow "w" is "retry"; it must be "throw" or "fail"',
  });
  await using w = await workshop();
  await w.deploy((ctx) => ctx.step("charge", () => {}, options));
  assert.match((await w.start()).error?.message ?? "", /^onExhausted of step "charge" is "retry"/);
});
