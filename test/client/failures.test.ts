/** What a failure records, for tasks, sessions and steps, on each transport. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FatalError, queue, session, workflow } from "../../src/index.ts";
import { pluck, until } from "../support/checks.ts";
import { suiteWorld, ways } from "./ways.ts";
import { failing, workshop } from "./workflows/workshop.ts";

class CardDeclined extends FatalError {
  override readonly name = "CardDeclined";
}

const askBank = (): Error => new RangeError("over the limit");

function chargeCard(): never {
  throw new CardDeclined("declined", { cause: askBank() });
}

const wholeStack =
  /^CardDeclined: declined.*\n +at .*chargeCard.*:\d+:\d+[^]*\nCaused by: RangeError: over the limit\n +at askBank/;
const quiet = { backoff: { first: 1, max: 1 }, onError() {} };

for (const way of ways)
  suite(`a FatalError ends the attempts and leaves its stack, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [session("checkout")] });

    test("a task is dead", async () => {
      const jobs = await here.queue(queue("jobs", { keep: "1h" }));
      await using _worker = jobs.work(quiet, chargeCard);
      const { task } = await jobs.push("a");
      await assert.rejects(jobs.result(task), ({ cause }: { cause: { stack: string } }) =>
        wholeStack.test(cause.stack),
      );
      const { state, failures = [] } = (await jobs.task(task)) ?? {};
      assert.deepEqual([state, pluck(failures, "reason")], ["dead", ["declined: over the limit"]]);
    });

    test("a session is dead, and its stack goes with its last error", async () => {
      const checkouts = here.db.sessions("checkout");
      let isMended = false;
      await using _handling = checkouts.handle(quiet, () =>
        isMended ? { sleep: "1d" } : chargeCard(),
      );
      const id = await checkouts.start("a");
      await until(async () => (await checkouts.get(id)).state === "dead", "the session dies");
      const { repeats, lastStack = "" } = await checkouts.get(id);
      assert.equal(repeats, 1);
      assert.match(lastStack, wholeStack);
      isMended = true;
      await checkouts.revive(id);
      await until(
        async () => (await checkouts.get(id)).lastError === undefined,
        "the session sleeps",
      );
      assert.equal((await checkouts.get(id)).lastStack, undefined);
    });

    test("a step fails its run", async () => {
      const orders = here.db.workflows("order");
      await using _worker = orders.work({ onError() {} }, (ctx) => ctx.step("charge", chargeCard));
      const { id } = await orders.start();
      await assert.rejects(orders.result(id), { code: "RUNFAILED" });
      const { error, steps: [step] = [] } = await orders.get(id);
      assert.deepEqual([error?.name, step?.attempts], ["CardDeclined", 1]);
      for (const each of [error, step?.errors[0]]) assert.match(each?.stack ?? "", wholeStack);
      assert.equal((await orders.list())[0]?.error?.stack, undefined);
    });
  });

suite("where a run is", () => {
  test("a run names its running steps: the first after a second, later ones at once", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      await ctx.step("load", () => w.pause(5_000));
      await Promise.all([100, 200].map((ms) => ctx.step("send", () => w.pause(ms))));
      await ctx.sleep("1h");
    });
    const { createdAtMs } = await w.start();
    assert.deepEqual((await w.after("1s")).runningSteps, [
      { type: "step", name: "load", attempt: 1, startedAtMs: createdAtMs },
    ]);
    const namesAfter = async (ms: number) => pluck((await w.after(ms)).runningSteps ?? [], "name");
    assert.deepEqual(await namesAfter(4_000), ["send", "send#2"]);
    assert.deepEqual(await namesAfter(100), ["send#2"]);
    assert.equal((await w.runs.list())[0]?.runningSteps?.length, 1);
    assert.deepEqual(await namesAfter(100), []);
  });

  test("the stacks of many attempts do not fill the history, and the last attempt has its own", async () => {
    await using w = await workshop(workflow("w", { maxBytes: 160_000 }));
    await w.deploy((ctx) =>
      ctx.step("flaky", failing("down"), { attempts: 400, backoff: quiet.backoff }),
    );
    await w.start();
    const { error, steps: [step] = [] } = await w.after("1m");
    assert.deepEqual([error?.message, step?.attempts], ["down", 400]);
    assert.deepEqual(
      [0, 200, 399].map((at) => step?.errors[at]?.stack !== undefined),
      [true, false, true],
    );
  });
});
