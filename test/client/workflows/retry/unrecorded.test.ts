/** Rule 4: a run does not go back past a step that may have acted without leaving a record. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { limits } from "../../../../src/base/limits.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { SeededRandom } from "../../../../src/base/seeded-random.ts";
import { Truba } from "../../../../src/client/truba.ts";
import type { StepContext, WorkflowContext, WorkflowFunction } from "../../../../src/index.ts";
import type { Owner } from "../../../../src/machines/owner.ts";
import { keepAlive } from "../../../support/node-builder.ts";
import { never, WorkerProcess } from "../random/random-process.ts";
import { sampleWorld } from "../stored-workflow.ts";
import { failing, hanging } from "../workshop.ts";
import { listed, newBank, once, shop } from "./shop.ts";

const unrecorded = /may have acted without leaving a record; let the run go on/;

/** The step "pay" pays the person that "load" has returned, and then does what `end` does. */
async function payment(end: (step: StepContext) => unknown = never) {
  const w = await shop();
  const state = { due: "ann", end };
  const load = (ctx: WorkflowContext) => ctx.step("load", () => state.due);
  const pay = (ctx: WorkflowContext, person: string) =>
    ctx.step("pay", (step) => (w.bank.transfer(person, step.key), state.end(step)));
  return {
    ...w,
    state,
    load,
    payLoaded: pay,
    code: (async (ctx) => {
      await pay(ctx, await load(ctx));
      await ctx.waitFor("never");
    }) satisfies WorkflowFunction,
    /** Starts the run, and kills its worker during "pay". */
    async loseWorker(code: WorkflowFunction) {
      const worker = w.runs.work({ onError() {} }, code);
      await w.start();
      await w.after("1s");
      worker.close();
      await w.after("1m");
      assert.deepEqual(w.bank.paid, ["ann"]);
    },
    /** Going back is refused until `resume` has recorded "pay". Then it pays another person. */
    async assertRefusedUntil(resume: () => Promise<unknown>) {
      state.due = "bob";
      await w.refuses({ from: "load" }, unrecorded);
      state.end = () => {};
      await resume();
      assert.deepEqual([(await w.after("1h")).state, w.bank.paid], ["waiting", ["ann"]]);
      await w.goBack("load");
      assert.deepEqual(w.bank.paid, ["ann", "bob"]);
    },
  };
}

test("going back is refused after a lost worker, if the run then fails through another branch", async () => {
  await using w = await payment();
  const code =
    (isMended: boolean): WorkflowFunction =>
    async (ctx) => {
      const person = await w.load(ctx);
      await Promise.all([
        w.payLoaded(ctx, person),
        ctx.sleep("10s").then(isMended ? String : failing("a bug")),
      ]);
      await ctx.waitFor("never");
    };
  await w.loseWorker(code(false));
  await w.deploy(code(false));
  assert.equal((await w.after("1h")).error?.message, "a bug");
  await w.assertRefusedUntil(() => w.deploy(code(true)).then(w.retry));
});

test("going back is refused after a lost worker, if a deploy then blocks the run", async () => {
  await using w = await payment();
  await w.loseWorker(w.code);
  await w.deploy((ctx) => ctx.step("renamed", () => {}));
  assert.equal((await w.after("1h")).state, "blocked");
  await w.assertRefusedUntil(() => w.deploy(w.code));
});

test("going back is refused after a step has lost so many workers that the run has failed", async (t) => {
  using _ = keepAlive();
  await using opened = await sampleWorld();
  const { clock, node } = opened.world;
  // A local channel always closes in an orderly way, which would not count as a crash.
  const closeOwner = node.requests.closeOwner.bind(node.requests);
  t.mock.method(node.requests, "closeOwner", (owner: Owner) => closeOwner(owner, false));
  const runs = opened.db.workflows("w");
  const bank = newBank();
  let due = "ann";
  const code =
    (end: () => unknown): WorkflowFunction =>
    async (ctx) => {
      const person = await ctx.step("load", () => due);
      await ctx.step("pay", ({ key }) => (bank.transfer(person, key), end()));
      await ctx.waitFor("never");
    };
  const random = new SeededRandom(3);
  await runs.start(null, { id: "r" });
  for (let count = 0; count < 2 * limits.repeatsDefaultCount; count++) {
    const worker = new WorkerProcess(node, clock, {
      delivered() {},
      write: (_requests, send) => send(),
    });
    new Truba(worker.channel, { clock: worker.clock, random, logger: silentLogger })
      .workflows("w")
      .work(code(never));
    await clock.advance("5s");
    worker.kill();
  }
  assert.equal((await runs.get("r")).error?.code, "REPEATLIMIT");
  due = "bob";
  await assert.rejects(runs.retry("r", { from: "load" }), unrecorded);
  runs.work(code(() => {}));
  await runs.retry("r");
  await clock.advance("1m");
  assert.deepEqual(bank.paid, ["ann"]);
  const { plan } = await runs.retry("r", { from: "load", dryRun: true });
  await runs.retry("r", { plan: must(plan) });
  await clock.advance("1m");
  assert.deepEqual(bank.paid, ["ann", "bob"]);
});

for (const [what, result] of [
  ["is too large", "x".repeat(limits.runValueMaxBytes)],
  ["is not JSON", 1n],
] as const)
  test(`going back is refused after a step whose result ${what}`, async () => {
    await using w = await payment(() => result);
    await w.runUntil("failed", w.code);
    await w.assertRefusedUntil(w.retry);
  });

test("going back is refused after a timeout has dropped the step of a lost worker", async () => {
  await using w = await payment();
  const code: WorkflowFunction = async (ctx) => {
    const person = await w.load(ctx);
    await ctx.scope("s", { timeout: "10s" }, (inner) => w.payLoaded(inner, person));
    await ctx.waitFor("never");
  };
  await w.loseWorker(code);
  await w.deploy(code);
  assert.equal((await w.after("1h")).error?.name, "TimeoutError");
  await w.refuses({ from: "s" }, unrecorded);
  await w.assertRefusedUntil(w.retry);
});

test("going back is refused after the failure of the run has aborted the step", async () => {
  await using w = await payment(hanging);
  let report: () => unknown = failing("down");
  await w.runUntil("failed", async (ctx) => {
    const person = await w.load(ctx);
    await Promise.all([
      ctx.scope("s", { timeout: "1d" }, (inner) => w.payLoaded(inner, person)),
      ctx.step("report", () => w.pause(100).then(report), { ...once, onExhausted: "fail" }),
    ]);
    await ctx.waitFor("never");
  });
  await w.refuses({ from: "load" }, /"pay" may have acted/);
  report = () => {};
  await w.assertRefusedUntil(w.retry);
});

test("the stop of a scope records the step that it aborts, so going back needs a plan that lists it", async () => {
  await using w = await payment(hanging);
  await w.runUntil("failed", async (ctx) => {
    const person = await w.load(ctx);
    await ctx.scope("s", { timeout: "1s" }, (inner) => w.payLoaded(inner, person));
  });
  await assert.rejects(w.runs.retry("r", { from: "load" }), /"pay" may act again/);
  assert.deepEqual(listed(await w.dryRun({ from: "load" })), ["load repeat new", "pay repeat new"]);
  await w.retry();
  assert.deepEqual([w.bank.asked, w.bank.paid], [["ann", "ann"], ["ann"]]);
  w.state.due = "bob";
  await w.goBack("load");
  assert.deepEqual(w.bank.paid, ["ann", "bob"]);
});

test("going back to a call after a step that was aborted is accepted, and leaves it alone", async () => {
  await using w = await payment(hanging);
  await w.runUntil("waiting", async (ctx) => {
    await ctx.scope("s", { timeout: "1s" }, (inner) => w.payLoaded(inner, "ann")).catch(String);
    await w.load(ctx);
    await ctx.waitFor("never");
  });
  assert.deepEqual([(await w.goBack("load")).state, w.bank.asked], ["waiting", ["ann"]]);
});
