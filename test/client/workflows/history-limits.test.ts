/** Runs at the limits of their history. The long round has the real sizes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { limits } from "../../../src/base/limits.ts";
import { workflow, type WorkflowContext, type WorkflowFunction } from "../../../src/index.ts";
import { byRound } from "../../support/round.ts";
import { kinds, numbers, payroll } from "./payroll.ts";
import { workshop } from "./workshop.ts";

const maxCount = byRound({ short: 16, long: limits.historyRecordsMaxCount });
const limited = (run: () => Promise<void>) => () =>
  withLimits({ historyRecordsMaxCount: maxCount }, run);

/** The lowest limit that an error advises. */
function advised(error: { message: string } | undefined) {
  const [, bytes] =
    /a maxBytes above (\d+)/.exec(error?.message ?? "") ?? assert.fail(error?.message);
  return { as: workflow("w", { maxBytes: Number(bytes) + 1 }) };
}

for (const kind of kinds)
  suite(`calls of the type ${kind} at the limit`, () => {
    test(
      "the widest fan-out finishes, and the run goes on",
      limited(async () => {
        await using w = await payroll(kind);
        await w.deploy(async (ctx) => {
          const all = await Promise.all(numbers(maxCount - 2).map((n) => w.pay(ctx, n)));
          return ctx.step("total", () => all.length);
        });
        await w.start();
        assert.equal((await w.settled()).result, maxCount - 2);
      }),
    );

    test(
      "a wider one is refused before any work, and resumes as advised",
      limited(async () => {
        await using w = await payroll(kind);
        const code: WorkflowFunction = (ctx) =>
          Promise.all(numbers(maxCount + 5).map((n) => w.pay(ctx, n)));
        await w.deploy(code);
        await w.start();
        const { error } = await w.settled();
        assert.deepEqual([error?.code, w.paid()], ["SESSIONTOOLONG", []]);
        await w.deploy(code, advised(error));
        await w.runs.retry("r");
        const ended = await w.settled();
        assert.deepEqual(
          [ended.state, ended.error, w.paid()],
          ["done", undefined, numbers(maxCount + 5)],
        );
      }),
    );

    for (const request of ["retry", "cancel"] as const)
      test(`results beyond maxBytes are kept for a ${request}`, async () => {
        await using w = await payroll(kind);
        w.bank.resultBytes = 20_000;
        const code: WorkflowFunction = (run) =>
          run.scope("all", (ctx) =>
            Promise.all([0, 2, 4].map((n) => w.pay(ctx, n).then(() => w.pay(ctx, n + 1)))),
          );
        await w.deploy(code, { as: workflow("w", { maxBytes: 10_000 }) });
        await w.start();
        assert.equal((await w.settled()).error?.code, "SESSIONTOOLONG");
        if (request === "retry") await w.deploy(code, { as: workflow("w", { maxBytes: 200_000 }) });
        await w.runs[request]("r");
        const { state, error } = await w.settled();
        assert.ok(w.paid().length > 0);
        assert.deepEqual(
          [state, error, w.paid()],
          request === "retry"
            ? ["done", undefined, numbers(6)]
            : ["cancelled", undefined, w.refunded()],
        );
      });
  });

suite("other calls at the limit", () => {
  const calls: Record<string, (ctx: WorkflowContext) => Promise<unknown>> = {
    sleeps: (ctx) => ctx.sleep(1),
    waits: (ctx) => ctx.waitFor("never", { timeout: 1 }),
    scopes: (ctx) => ctx.scope("s", () => {}),
    "atomic groups": (ctx) => ctx.atomic("a", (group) => void group.records().set("k", "v")),
  };
  for (const [title, call] of Object.entries(calls))
    test(`a loop of ${title} leaves none open, and resumes as advised`, () =>
      withLimits({ historyRecordsMaxCount: 16 }, async () => {
        await using w = await workshop();
        const code: WorkflowFunction = async (ctx) => {
          for (const _ of numbers(16)) w.ran.push(await call(ctx));
        };
        await w.deploy(code);
        await w.start();
        const { error, steps = [] } = await w.after("1m");
        assert.equal(
          steps.filter(({ state }) => state === "done" || state === "timeout").length,
          15,
        );
        await w.deploy(code, advised(error));
        await w.runs.retry("r");
        assert.equal((await w.after("1m")).state, "done");
      }));

  test(
    "a run does not finish without the children that it has not awaited",
    limited(async () => {
      await using w = await payroll("child");
      await w.deploy(async (ctx) => {
        for (const n of numbers(maxCount)) void w.pay(ctx, n);
      });
      assert.equal((await w.start()).error?.code, "SESSIONTOOLONG");
    }),
  );

  test("steps whose results exceed the reserve together leave space to repeat them", () =>
    withLimits({ historyMaxBytes: 1_400_000, historyCapacityBytes: 3_000_000 }, async () => {
      await using w = await payroll("step");
      const code: WorkflowFunction = (ctx) =>
        Promise.all(numbers(4).map((n) => w.pay(ctx, n))).then(() => {});
      w.bank.resultBytes = 500_000;
      await w.deploy(code, { as: workflow("w", { maxBytes: 10_000 }) });
      const { error } = await w.start();
      assert.match(String(error?.message), /smaller results and a maxBytes of 1400000, and retry/);
      w.bank.resultBytes = 10;
      await w.deploy(code, { as: workflow("w", { maxBytes: 1_400_000 }) });
      await w.runs.retry("r");
      assert.deepEqual([(await w.settled()).state, w.paid()], ["done", [0, 1, 2, 2, 3, 3]]);
    }));

  test("a call does not begin unless the reserve holds its undo", () =>
    withLimits(
      { historyRecordsMaxCount: 16, historyCapacityCount: 44, historyNotesCount: 2 },
      async () => {
        await using w = await payroll("child");
        await w.deploy(async (ctx) => {
          for (let n = 0; ; n++) await w.pay(ctx, n);
        });
        await w.start();
        assert.match(String((await w.settled()).error?.message), /and undos .*; cancel the run/);
        await w.runs.cancel("r");
        assert.deepEqual([(await w.settled()).state, w.refunded()], ["cancelled", w.paid()]);
      },
    ));
});

suite("an agent that restarts with its messages", () => {
  const turnBytes = byRound({ short: 250_000, long: 25_000 });
  const agent =
    (ran: unknown[], bytes: number): WorkflowFunction =>
    async (ctx, input) => {
      const messages = input as string[];
      while (messages.length < bytes / turnBytes) {
        messages.push(await ctx.step("turn", () => String(ran.push(0)).padEnd(turnBytes, "x")));
        if (ctx.isLong) return ctx.restart(messages);
      }
      return messages.length;
    };

  test("as a child, it restarts at half of the space that is left", async () => {
    await using w = await workshop();
    w.db.workflows("agent").work(agent(w.ran, 3_500_000));
    await w.deploy((ctx) => ctx.child("agent", "agent", []));
    const { result, steps } = await w.start([]);
    const { restarts } = await w.db.workflows("agent").get(String(steps?.[0]?.child?.id));
    assert.deepEqual([result, w.ran.length, restarts], [3_500_000 / turnBytes, result, 2]);
  });

  test("beyond maxBytes it keeps its last result, and resumes with a higher limit", async () => {
    await using w = await workshop(workflow("w", { maxBytes: 1_240_000 }));
    await w.deploy(agent(w.ran, 1_250_000));
    const { error } = await w.start([]);
    assert.match(String(error?.message), /^the input of restart is 125\d+ bytes/);
    await w.deploy(agent(w.ran, 1_250_000), advised(error));
    await w.runs.retry("r");
    assert.deepEqual([(await w.after()).state, w.ran.length], ["done", 1_250_000 / turnBytes]);
    assert.deepEqual(w.warnings, []);
  });
});
