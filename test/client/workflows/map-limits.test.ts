/** Maps at the limits of their history. All sizes are divided by one factor. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { workflow, type WorkflowContext } from "../../../src/index.ts";
import { byRound } from "../../support/round.ts";
import { kinds, numbers, payroll } from "./payroll.ts";

const factor = byRound({ short: 200, long: 10 });
const scaled = (size: number): number => Math.ceil(size / factor);
const people = numbers(scaled(10_000));
const concurrency = byRound({ short: 4, long: 20 });
const as = workflow("w", { maxBytes: scaled(limits.historyDefaultBytes) });
const key = (n: number): string => `123e4567-e89b-42d3-a456-${String(n).padStart(12, "0")}`;
const sizes = [
  "historyMaxBytes",
  "historyCapacityBytes",
  "historyCapacityCount",
  "historyReserveCount",
  "historyNotesBytes",
  "historyNotesCount",
  "historyRecordsMaxCount",
  "mapResumeBytes",
  "mapErrorsBytes",
] as const;

type Payroll = Awaited<ReturnType<typeof payroll>>;

function scaledTest(
  title: string,
  kind: (typeof kinds)[number],
  run: (w: Payroll) => Promise<void>,
): void {
  test(title, () =>
    withLimits(Object.fromEntries(sizes.map((name) => [name, scaled(limits[name])])), async () => {
      await using w = await payroll(kind);
      await run(w);
    }),
  );
}

function payAll(w: Payroll, run: WorkflowContext, list = people): Promise<unknown[]> {
  return run.map("pay", list, { key, concurrency }, (ctx, n) => w.pay(ctx, n));
}

for (const kind of kinds)
  suite(`a large map with calls of the type ${kind}`, () => {
    scaledTest("holds long errors of all items, a retry, and then all undos", kind, async (w) => {
      Object.assign(w.bank, { isDown: true, attempts: byRound({ short: 3, long: 10 }) });
      const statuses = new Set<unknown>();
      const note = (error: AggregateError): never => {
        for (const { status } of error.errors ?? []) statuses.add(status);
        throw error;
      };
      await w.deploy((ctx) => payAll(w, ctx).then(() => ctx.waitFor("go"), note), { as });
      await w.start();
      assert.match(String((await w.settled()).error?.message), /has failed for (\d+) of \1 items/);
      w.bank.isDown = false;
      await w.runs.retry("r");
      const { state, error } = await w.settled();
      assert.deepEqual([state, error, w.paid()], ["waiting", undefined, people]);
      await w.runs.cancel("r");
      assert.deepEqual([(await w.settled()).state, w.refunded()], ["cancelled", people]);
      assert.deepEqual([[...statuses], w.warnings], [[503], []]);
    });

    for (const resultBytes of [1_500, scaled(8_000_000) / concurrency])
      scaledTest(
        `stops at results of ${resultBytes} bytes, and goes on with smaller ones`,
        kind,
        async (w) => {
          w.bank.resultBytes = resultBytes;
          await w.deploy((ctx) => payAll(w, ctx).then(() => ctx.step("report", () => {})), { as });
          await w.start();
          assert.match(String((await w.settled()).error?.message), /deploy items that record less/);
          assert.ok(w.paid().length < people.length / 2);
          w.bank.resultBytes = 10;
          await w.runs.retry("r");
          const { state, error } = await w.settled();
          assert.deepEqual([state, error, w.paid()], ["done", undefined, people]);
        },
      );
  });

suite("a map whose results grow", () => {
  scaledTest("starts no more items than the history can hold results", "step", async (w) => {
    const big = "x".repeat(scaled(990_000));
    let isCorrected = false;
    const code = (run: WorkflowContext) =>
      run.map("load", people, { concurrency: 30 }, async (ctx, n) => {
        await ctx.step("load", async () => {
          w.ran.push(n);
          await w.pause(n === 0 ? 1 : 10);
          return !isCorrected && (n >= 30 || n % 10 === 0) && big;
        });
      });
    await w.deploy(code, { as });
    await w.start();
    assert.match(String((await w.settled()).error?.message), /deploy items that record less/);
    isCorrected = true;
    await w.runs.retry("r");
    assert.deepEqual([(await w.settled()).state, w.ran], ["done", people]);
  });
});

suite("several large maps", () => {
  scaledTest("going back is refused unless the repeated items fit", "step", async (w) => {
    w.bank.resultBytes = 380;
    const pay = (ctx: WorkflowContext, n: number) => w.pay(ctx, n, false);
    await w.deploy(
      async (ctx) => {
        await ctx.map("pay", people, { key, concurrency }, pay);
        await w.pay(ctx, -1, false);
        await ctx.waitFor("go");
      },
      { as },
    );
    await w.start();
    const goBack = async (from: string) => {
      const { plan } = await w.runs.retry("r", { from, dryRun: true });
      await w.runs.retry("r", { plan: must(plan) });
    };
    let refusal: Error | undefined;
    let rounds = 0;
    while (refusal === undefined) {
      const { state, error } = await w.settled();
      assert.deepEqual(
        [state, error, w.paid().length],
        ["waiting", undefined, ++rounds * (people.length + 1)],
      );
      refusal = await goBack("pay").then(
        () => undefined,
        (thrown: Error) => thrown,
      );
    }
    assert.ok(rounds > 1, refusal.message);
    assert.match(refusal.message, /would start \d+ items again/);
    await assert.rejects(w.runs.retry("r", { from: "pay" }), {
      message: refusal.message,
    });
    await goBack("transfer");
    assert.deepEqual(
      [(await w.settled()).state, w.paid().length],
      ["waiting", rounds * (people.length + 1) + 1],
    );
    await w.runs.cancel("r");
    assert.equal((await w.settled()).state, "cancelled");
  });

  scaledTest("maps that cannot fit together are refused before any work", "step", async (w) => {
    await w.deploy((ctx) => Promise.all([1, 2, 3].map(() => payAll(w, ctx))), { as });
    const { error } = await w.start();
    assert.match(String(error?.message), /"pay#3" has \d+ items beside .* child runs/);
    assert.deepEqual(w.paid(), []);
  });

  scaledTest("isLong restarts a loop before a map that would not fit", "step", async (w) => {
    const list = numbers(2 * people.length);
    await w.deploy(
      async (ctx, input) => {
        for (let round = Number(input); round < 2; round++) {
          if (ctx.isLong) return ctx.restart(round);
          await payAll(w, ctx, list);
        }
        return "finished";
      },
      { as: workflow("w", { maxBytes: limits.historyMaxBytes }) },
    );
    const { result, restarts } = await w.start(0);
    assert.deepEqual([result, restarts, w.paid().length], ["finished", 1, 2 * list.length]);
  });

  scaledTest("a loop that ignores isLong gets one warning", "step", async (w) => {
    await w.deploy(
      async (ctx) => {
        for (const _ of numbers(4)) await payAll(w, ctx);
      },
      { as },
    );
    assert.deepEqual([(await w.start()).state, w.warnings.length], ["done", 1]);
  });
});
