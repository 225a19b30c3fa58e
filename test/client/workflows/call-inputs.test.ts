import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { WorkflowContext } from "../../../src/index.ts";
import { workshop } from "./workshop.ts";

type Query = { page: number };

/** Passes one object to three calls, and changes it between them. */
function threePages<T>(call: (query: Query) => Promise<T>): Promise<T[]> {
  const query = { page: 0 };
  return Promise.all([1, 2, 3].map((page) => call(Object.assign(query, { page }))));
}

const pages = [{ page: 1 }, { page: 2 }, { page: 3 }];
const bytes = Buffer.alloc(10);
const calls: Record<string, (ctx: WorkflowContext, query: Query) => Promise<unknown>> = {
  "a child": (ctx, query) => ctx.child("a", "sub", query),
  "a task": (ctx, query) => ctx.task("a", "q", query),
  "a task with bytes": (ctx, query) => ctx.task("a", "q", bytes.fill(JSON.stringify(query))),
  "an atomic group": (ctx, query) => ctx.atomic("a", (group) => void group.queue("q").push(query)),
};

async function withReceivers() {
  const w = await workshop();
  await w.db.queue("q").create();
  w.db.queue("q").work((task) => void w.ran.push(task.json()));
  w.db.workflows("sub").work((ctx, input) => ctx.step("note", () => w.ran.push(input)));
  return w;
}

describe("a value is encoded when its call is made", () => {
  for (const [name, call] of Object.entries(calls))
    test(`${name} gets the value of its call, and a replay does not read that again`, async () => {
      await using w = await withReceivers();
      let readsCount = 0;
      await w.deploy(async (ctx) => {
        await threePages((query) => call(ctx, query));
        await call(ctx, { toJSON: () => (readsCount++, { page: 4 }) } as never);
        await ctx.sleep("1h");
      });
      await w.start();
      await w.after("1m");
      readsCount = 0;
      assert.deepEqual([(await w.after("1h")).state, w.ran], ["done", [...pages, { page: 4 }]]);
      if (!name.endsWith("bytes")) assert.equal(readsCount, 0);
    });

  test("a task that a retry pushes again gets the value of its call", async () => {
    await using w = await workshop();
    await w.deploy((ctx) => threePages((query) => ctx.task("a", "q", query)).then(() => {}));
    assert.equal((await w.start()).state, "failed");
    await w.db.queue("q").create();
    w.db.queue("q").work((task) => void w.ran.push(task.json()));
    await w.runs.retry("r");
    assert.deepEqual([(await w.after("1m")).state, w.ran], ["done", pages]);
  });

  test("a restart, a run and a step keep the values that they have returned", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx, input) => {
      const query = { page: 0 };
      const results = await threePages(() => ctx.step("next", () => (query.page++, query)));
      void ctx.step("late", () => query.page++);
      return input === null ? ctx.restart(query) : [input, query, results];
    });
    assert.deepEqual((await w.start(null)).result, [pages[2], pages[2], pages]);
  });

  test("the client reads the start of a signal, and options, before it yields", async () => {
    await using w = await workshop();
    const options = { requestId: "", start: {} };
    await threePages((start) =>
      w.runs.signal(
        `${start.page}`,
        "go",
        1,
        Object.assign(options, { requestId: `id${start.page}`, start }),
      ),
    );
    assert.deepEqual(
      await threePages(async ({ page }) => (await w.runs.get(`${page}`)).input),
      pages,
    );
  });
});
