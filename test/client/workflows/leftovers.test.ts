/** A stop undoes everything, or says what it could not. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { FatalError, type WorkflowContext } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { failing, hanging, undoable, workshop } from "./workshop.ts";

type Workshop = Awaited<ReturnType<typeof workshop>>;
type Work = (ctx: WorkflowContext) => Promise<unknown>;

const quiet = { onError() {} };
const deaf = () => new Promise(() => {});
const messageOf = async (w: Workshop) => String((await w.after("1m")).error?.message);

/** Runs `work`, and stops it after a minute. */
async function stop(w: Workshop, by: string, work: Work): Promise<void> {
  const endless: Work = (ctx) => work(ctx).then(() => ctx.waitFor("never"));
  const late: Work = (ctx) => Promise.race([endless(ctx), ctx.sleep("1m")]).then(failing("late"));
  await w.deploy((ctx) => {
    if (by === "a scope") return ctx.scope("s", late);
    if (by === "a rollback") return late(ctx).finally(() => ctx.rollback());
    if (by !== "a cancel that the code catches") return endless(ctx);
    return endless(ctx).catch(() => ctx.rollback().catch(() => "hidden"));
  });
  await w.runs.start(null, { id: "r", timeout: by === "a timeout" ? "1m" : "9d" });
  await w.after("1m");
  if (by.startsWith("a cancel")) await w.runs.cancel("r");
  await w.after("10s");
}

/** The workflow "kid" nests itself `depth` times, and then does `work`. */
function nest(w: Workshop, work: Work, concurrency = 1): void {
  w.db
    .workflows("kid")
    .work({ ...quiet, concurrency }, (ctx, depth: number) =>
      depth > 0 ? ctx.child("inner", "kid", depth - 1) : work(ctx),
    );
}

/** A charge whose refund fails until `isDown` is reset. */
function bankOf(w: Workshop) {
  const undo = () => {
    if (!bank.isDown) return w.ran.push("refund");
    bank.refusals++;
    throw new FatalError("refund refused");
  };
  const charge: Work = (ctx) => ctx.step("charge", () => {}, { undo }).then(() => ctx.sleep("9d"));
  const bank = { isDown: true, refusals: 0, charge };
  return bank;
}

for (const by of [
  "a cancel",
  "a cancel that the code catches",
  "a timeout",
  "a scope",
  "a rollback",
])
  describe(by, () => {
    const last = by === "a scope" || by === "a rollback" ? "failed" : "cancelled";

    test("it cancels a failed child whose error was caught", async () => {
      await using w = await workshop();
      nest(w, (ctx) => undoable(ctx, w.ran, "charge").then(failing("no tax number")));
      await stop(w, by, (ctx) =>
        ctx.child("pay", "kid", 1).catch(() => ctx.step("alert", () => {})),
      );
      assert.deepEqual([(await w.after()).state, w.ran], [last, ["charge", "undo charge"]]);
    });

    test("it names the failed undos of grandchildren, and one retry completes them", async () => {
      await using w = await workshop();
      const bank = bankOf(w);
      nest(w, bank.charge);
      await stop(w, by, async (ctx) => {
        await undoable(ctx, w.ran, "own");
        await Promise.all([ctx.child("a", "kid", 1), ctx.child("b", "kid", 1)]);
      });
      const advice = /^refund refused.*"charge".*child "a", child "b"; retry the run [\w ]+$/;
      assert.match(await messageOf(w), advice);
      assert.deepEqual(
        [w.ran, bank.refusals],
        [["own", "undo own"], by.endsWith("catches") ? 3 : 2],
      );
      await w.runs.retry("r");
      assert.match(await messageOf(w), advice);
      bank.isDown = false;
      await w.runs.retry("r");
      assert.doesNotMatch(await messageOf(w), /undone/);
      assert.deepEqual([(await w.after()).state, w.ran.slice(2)], [last, ["refund", "refund"]]);
      const states = pluck(await w.db.workflows("kid").list(), "state");
      assert.deepEqual(new Set(states), new Set(["cancelled"]));
    });

    test("it names the steps that were given up, in the run and in a grandchild", async () => {
      await using w = await workshop();
      nest(w, (ctx) => ctx.step("ship", deaf, { grace: "9s" }), 2);
      await stop(w, by, (ctx) =>
        Promise.all([
          ctx.step("book", deaf, { grace: "1s", undo() {} }),
          ctx.step("covered", deaf, { grace: "1s", undo() {}, undoUnfinished: true }),
          ctx.child("a", "kid", 1),
        ]),
      );
      const message = await messageOf(w);
      assert.match(message, /not undone: step "book" \(it was given up.*child run.*step "ship"/);
      assert.doesNotMatch(message, /covered|retry/);
      assert.equal((await w.after()).state, last);
    });
  });

test("a rollback cancels a failed child although nothing else is open", async () => {
  await using w = await workshop();
  nest(w, (ctx) => undoable(ctx, w.ran, "charge").then(failing("no tax number")));
  await w.deploy((ctx) => ctx.child("pay", "kid", 0).catch(() => ctx.rollback()));
  assert.deepEqual([(await w.start()).state, w.ran], ["done", ["charge", "undo charge"]]);
});

for (const where of ["step", "child"])
  test(`a run that hides the failed undo of a ${where} advises a cancel, which completes it`, async () => {
    await using w = await workshop();
    const bank = bankOf(w);
    nest(w, bank.charge);
    const work: Work = where === "step" ? bank.charge : (ctx) => ctx.child("pay", "kid", 0);
    await w.deploy(async (ctx) => {
      await ctx.scope("s", { timeout: "1m" }, work).catch(() => ctx.step("alert", () => {}));
      throw new Error("sorry");
    });
    await w.start();
    assert.match(await messageOf(w), /^sorry; not undone: .*refund refused.*; cancel the run/);
    bank.isDown = false;
    await w.runs.cancel("r");
    const { state, error } = await w.after();
    assert.deepEqual([state, error, w.ran], ["cancelled", undefined, ["refund"]]);
  });

test("a run that has returned waits for the undo of the child in its open scope", async () => {
  await using w = await workshop();
  const bank = bankOf(w);
  nest(w, bank.charge);
  await w.deploy((run) =>
    Promise.race([run.scope("s", (ctx) => ctx.child("pay", "kid", 1)), run.sleep("1m")]),
  );
  await w.start();
  assert.match(await messageOf(w), /retry the run/);
  await w.runs.retry("r");
  assert.match(await messageOf(w), /retry the run/);
  bank.isDown = false;
  await w.runs.retry("r");
  assert.deepEqual([(await w.after()).state, w.ran], ["done", ["refund"]]);
});

test("a cancel finds the failed undo of a child that an operator has cancelled and retries", async () => {
  await using w = await workshop();
  const bank = bankOf(w);
  const kids = w.db.workflows("kid");
  nest(w, bank.charge);
  await w.deploy((ctx) => ctx.child("pay", "kid", 0).catch(() => ctx.waitFor("never")));
  const id = String((await w.start()).steps?.[0]?.child?.id);
  await kids.cancel(id);
  await w.after();
  await w.runs.cancel("r");
  assert.match(await messageOf(w), /^refund refused.*child "pay"/);
  bank.isDown = false;
  await kids.retry(id);
  await w.after();
  await w.runs.retry("r");
  assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["refund"]]);
});

for (const isRepeated of [false, true])
  test(`a cancel ${isRepeated ? "undoes a repeated" : "names a"} step whose result has failed the run`, async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await undoable(ctx, w.ran, "a", () => w.ran.length > 1 || new Map());
      await ctx.waitFor("never");
    });
    assert.equal((await w.start()).state, "failed");
    if (isRepeated) await w.runs.retry("r");
    await w.after();
    await w.runs.cancel("r");
    assert.equal(/not undone: step "a" \(its result/.test(await messageOf(w)), !isRepeated);
    assert.deepEqual(w.ran, isRepeated ? ["a", "a", "undo a"] : ["a"]);
  });

test("only the first restart that drops undos logs a warning", async () => {
  await using w = await workshop();
  await w.deploy(async (ctx, count: number) => {
    if (count > 0) await undoable(ctx, w.ran, `charge ${count}`);
    await ctx.sleep("1m");
    if (count < 3) await ctx.restart(count + 1);
  });
  await w.start(0);
  assert.deepEqual([(await w.after("1h")).state, w.warnings.length], ["done", 1]);
  assert.match(w.warnings.join(), /has restarted, so no cancel .* can undo step "charge 1"/);
});

const once = { attempts: 1 };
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
