/** Calls with an undo that finish during a stop, and whose results cannot be recorded. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as z from "zod";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { queue, workflow, type WorkflowContext } from "../../../src/index.ts";
import { failing, workshop } from "./workshop.ts";

type Workshop = Awaited<ReturnType<typeof workshop>>;
type Ask = (ctx: WorkflowContext, w: Workshop) => Promise<unknown>;

const small = workflow("w", { maxBytes: 10_000 });
const jobs = queue("jobs", { result: z.string() });
/** The first exceeds the capacity by itself, and the second together with the history. */
const [huge, large] = ["x".repeat(20_000), "x".repeat(9_900)];
const undo = () => assert.fail("there is no result to undo");
const notUndone = /^\w+ "a" is not undone, because its result cannot be recorded/;

const child: Ask = (ctx) => ctx.child("a", "kid", null, { undo });
const plainChild: Ask = (ctx) => ctx.child("a", "kid");
const task: Ask = (ctx) => ctx.task("a", jobs, "job", { undo });

/** Starts the run. Its child or task then finishes while the run has no worker. */
async function finishUnseen(w: Workshop, ask: Ask, result: unknown): Promise<void> {
  await w.db.queue(jobs).create();
  await w.deploy((ctx) => ask(ctx, w));
  await w.start();
  await w.deploy();
  await w.after(100);
  w.db.workflows("kid").work(async () => result);
  await (await w.db.queue(jobs.name).pop())?.ack({ result: JSON.stringify(result) });
  await w.after();
}

function smallTest(title: string, run: () => Promise<void>): void {
  test(title, () => withLimits({ historyCapacityBytes: 12_000, historyNotesBytes: 2_000 }, run));
}

suite("a result that cannot be recorded", () => {
  for (const [title, ask, result] of [
    ["a child with a huge result", child, huge],
    ["a child with a large result", child, large],
    ["a task with a huge result", task, huge],
    ["a task with an invalid result", task, 7],
  ] as const)
    smallTest(`a cancel reports that it cannot undo ${title}`, async () => {
      await using w = await workshop(small);
      await finishUnseen(w, ask, result);
      await w.runs.cancel("r");
      await w.deploy((ctx) => ask(ctx, w));
      assert.deepEqual([(await w.after()).state, w.errors.length], ["cancelled", 2]);
      assert.match(String(w.errors[0]), notUndone);
      assert.match(String(w.errors[1]), /^the run was cancelled, .*not undone/);
      assert.match(String((await w.after()).error?.message), /not undone: \w+ "a" \(its result/);
    });

  smallTest(
    "a scope that cannot undo its child fails the run, and ends as usual without an undo",
    async () => {
      for (const [ask, expected] of [
        [child, "SESSIONTOOLONG"],
        [plainChild, "TimeoutError"],
      ] as const) {
        await using w = await workshop(small);
        const scoped: Ask = (run) =>
          run.scope("s", { timeout: 50 }, (ctx) => ask(ctx, w)).catch(({ name }: Error) => name);
        await finishUnseen(w, scoped, huge);
        await w.deploy((ctx) => scoped(ctx, w));
        const { error, result } = await w.after();
        assert.equal(error?.code ?? result, expected);
      }
    },
  );

  for (const undoUnfinished of [false, true])
    smallTest(
      `a cancel ${undoUnfinished ? "undoes" : "reports"} such a step if undoUnfinished is ${undoUnfinished}`,
      async () => {
        for (const result of [huge, new Map()]) {
          await using w = await workshop(small);
          await w.deploy(async (ctx) => {
            // The backoff of this undo makes the next delivery replay the cancel.
            await ctx.step("first", () => {}, {
              undo: (_, { attempt }) => attempt > 1 || failing("busy")(),
            });
            await ctx.scope("s", { undoUnfinished }, (inner) =>
              inner.step("a", () => w.pause(100).then(() => result), {
                undo: (given) => w.ran.push(given),
              }),
            );
          });
          await w.start();
          await w.runs.cancel("r");
          assert.equal((await w.after("1m")).state, "cancelled");
          assert.deepEqual(w.ran, undoUnfinished ? [undefined] : []);
          assert.equal(w.errors.filter((text) => notUndone.test(text)).length, 1 - w.ran.length);
        }
      },
    );
});
