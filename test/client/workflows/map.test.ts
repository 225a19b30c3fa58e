/** `ctx.map`: order, concurrency, failed items, stops and misuse. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { json, queue, type WorkflowContext } from "../../../src/index.ts";
import { bankWorkshop, people } from "./bank.ts";
import { failing, hanging, undoable, workshop } from "./workshop.ts";
import { must } from "../../../src/base/assert.ts";

const byValue = { concurrency: 3, key: (item: string | number) => item };

test("a map returns its results in the order of the items, and starts each when another has ended", async () => {
  await using w = await workshop();
  await w.deploy((ctx) => {
    const startMs = ctx.now();
    return ctx.map(
      "wait",
      new Set([5, 1, 2, 3]),
      { concurrency: 2 },
      async (inner, seconds, index) => {
        const afterMs = inner.now() - startMs;
        await inner.sleep(seconds * 1_000);
        return `${index} after ${afterMs}`;
      },
    );
  });
  await w.start();
  assert.deepEqual((await w.after("1m")).result, [
    "0 after 0",
    "1 after 0",
    "2 after 1000",
    "3 after 3000",
  ]);
});

test("a map accepts no items, and items that make no call", async () => {
  await using w = await workshop();
  await w.deploy(async (ctx) => [
    await ctx.map("none", [], () => 1),
    await ctx.map("plain", [1, 2], (_, n) => 2 * n),
  ]);
  assert.deepEqual((await w.start()).result, [[], [2, 4]]);
});

test("a failed item stops and undoes nothing, and the map throws all errors at its end", async () => {
  await using w = await bankWorkshop();
  w.bank.losing = new Set([6, 1]);
  await w.deploy((ctx) =>
    ctx
      .map("pay", people, byValue, (inner, person) => w.bank.pay(inner, person, "transfer"))
      .catch((error: AggregateError & { keys: string[] }) => [
        error instanceof AggregateError,
        error.message,
        error.keys,
        error.errors.map(({ message }: Error) => message),
      ]),
  );
  await w.start();
  assert.deepEqual((await w.after("1m")).result, [
    true,
    'map "pay" has failed for 2 of 8 items',
    ["1", "6"],
    ["no answer for 1.", "no answer for 6."],
  ]);
  assert.deepEqual([w.bank.paid, w.bank.refunded], [people, []]);
});

test("nested maps with long keys give each step, task and child a key of its own", async () => {
  await using w = await workshop();
  const echo = queue("echo", { schema: json(), result: json<string>() });
  await w.db.queue(echo).create();
  w.db.queue(echo).work((task) => task.idempotencyKey);
  w.db.workflows("child").work(async ({ id }) => id);
  const urls = ["a", "b"].map((end) => `https://example.com/${"ü".repeat(200)}${end}`);
  const name = "n".repeat(100);
  await w.deploy((ctx) =>
    ctx.map(name, urls, byValue, (outer) =>
      outer.map(name, urls, byValue, (inner) =>
        Promise.all([
          inner.step(name, ({ key, emit }) => emit(1).then(() => key)),
          inner.task(name, echo, 1),
          inner.child(name, "child"),
        ]),
      ),
    ),
  );
  await w.start();
  const { result, error } = await w.after("1m");
  assert.equal(error, undefined);
  assert.equal(new Set((result as string[][][]).flat(2)).size, 12);
});

test("a deploy may change the concurrency of a map in progress", async () => {
  await using w = await workshop();
  const code = (concurrency: number) => (ctx: WorkflowContext) =>
    ctx.map("m", people, { concurrency }, async (inner, n) => {
      await inner.sleep("10s");
      await inner.step("note", () => w.ran.push(n));
    });
  await w.deploy(code(4));
  await w.start();
  await w.deploy(code(1));
  await w.after("25s");
  assert.deepEqual(w.ran, [0, 1, 2, 3, 4]);
  await w.deploy(code(8));
  assert.equal((await w.after("20s")).state, "done");
});

test("an item's attempts keep their count and back-off over deploys, without a record for each", async () => {
  await using w = await workshop();
  const code = (ctx: WorkflowContext) =>
    ctx.map("m", [0], (inner) =>
      inner.step("call", ({ attempt }) => (w.ran.push(attempt), failing("down")()), {
        attempts: 6,
        backoff: { first: "1m", max: "1m" },
      }),
    );
  await w.deploy(code);
  await w.start();
  for (let count = 1; (await w.after("20s")).state !== "failed"; count = w.ran.length) {
    await w.deploy(code);
    await w.runs.signal("r", "wake");
    await w.after();
    assert.ok(w.ran.length <= Math.min(6, count + 1));
  }
  assert.deepEqual(w.ran, [1, 2, 3, 4, 5, 6]);
  const { steps } = must(await w.runs.item("r", "m", 0));
  assert.equal(steps.find(({ name }) => name === "m/0/call")?.errors.length, 2);
  await w.runs.retry("r");
  await w.after("1h");
  assert.deepEqual(w.ran.slice(6), [1, 2, 3, 4, 5, 6]);
});

const stops = {
  "a cancel": (ctx: WorkflowContext, map: (ctx: WorkflowContext) => Promise<unknown>) => map(ctx),
  "a scope's timeout": (ctx, map) => ctx.scope("s", { timeout: "1s" }, map),
  "a lost race": (ctx, map) =>
    ctx.scope("s", (race) => Promise.race([map(race), race.sleep("1s")])),
  "a rollback": (ctx, map) =>
    Promise.allSettled([map(ctx), ctx.sleep("1s").then(() => ctx.rollback())]),
} satisfies Record<
  string,
  (ctx: WorkflowContext, map: (ctx: WorkflowContext) => Promise<unknown>) => Promise<unknown>
>;

for (const [stop, code] of Object.entries(stops))
  test(`${stop} undoes the finished, failed and running items, and starts no more`, async () => {
    await using w = await workshop();
    const ends = { done: () => {}, failed: failing("no"), running: hanging, later: () => {} };
    const map = (ctx: WorkflowContext) =>
      ctx.map("m", Object.entries(ends), { concurrency: 1 }, async (inner, [name, end]) => {
        await undoable(inner, w.ran, name);
        await inner.step<unknown>("end", end, { attempts: 1 });
      });
    await w.deploy((ctx) => code(ctx, map));
    await w.start();
    if (stop === "a cancel") await w.runs.cancel("r");
    await w.after("1m");
    assert.deepEqual(w.ran, [
      "done",
      "failed",
      "running",
      "undo running",
      "undo failed",
      "undo done",
    ]);
  });

test("a rollback in an item undoes only that item", async () => {
  await using w = await workshop();
  await w.deploy((ctx) =>
    ctx.map("m", ["a", "b"], async (inner, name) => {
      await undoable(inner, w.ran, name);
      if (name === "b") await inner.rollback();
    }),
  );
  assert.equal((await w.start()).state, "done");
  assert.deepEqual(w.ran, ["a", "b", "undo b"]);
});

for (const isCaught of [true, false])
  test(`a rollback in an item that has failed reports what stays, if the map's error is ${isCaught ? "caught" : "thrown"}`, async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      const map = ctx.map("m", ["a", "b"], async (inner, name) => {
        await undoable(inner, w.ran, name);
        if (name === "b") return inner.sleep("2s");
        const late = inner.sleep("1s").then(() => inner.rollback());
        await Promise.all([late, inner.step("mail", failing("down"), { attempts: 1 })]);
      });
      await (isCaught ? map.catch(() => {}) : map);
    });
    await w.start();
    const { state, error } = await w.after("3s");
    assert.deepEqual([state, w.ran], [isCaught ? "done" : "failed", ["a", "b"]]);
    const left = /not undone: step "m\/0\/a" \(its item had failed before the rollback\); (\w+)/;
    const [, remedy] = left.exec(error?.message ?? w.errors.join()) ?? [];
    assert.equal(remedy, isCaught ? "check" : "cancel");
    if (isCaught) return;
    await w.runs.cancel("r");
    await w.after("1s");
    assert.deepEqual(w.ran.map(String).toSorted(), ["a", "b", "undo a", "undo b"]);
  });

function* endless() {
  for (;;) yield 1;
}

test("a map that is misused fails its run before any work", async () => {
  let workCount = 0;
  const work = (ctx: WorkflowContext) => ctx.step("s", () => workCount++);

  const cases: [(ctx: WorkflowContext) => Promise<unknown>, RegExp][] = [
    [
      (ctx) => ctx.map("m", [1, 2, "1"], byValue, work),
      /items 0 and 2 of map "m" both have the key "1"/,
    ],
    [
      (ctx) => ctx.map("m", [1, undefined as never], byValue, work),
      /the key of item 1 of map "m" is undefined/,
    ],
    [
      (ctx) => ctx.map("m", [1], { concurrency: 0 }, work),
      /concurrency of map "m" is 0; .* 1 to 1000/,
    ],
    [(ctx) => ctx.map("m", "ab", work), /the items of map "m" are "ab"/],
    [(ctx) => ctx.map("m", endless(), work), /at least 20001 items; the limit is 20000/],
    [(ctx) => ctx.map("m", [1], {} as never), /the work of map "m"/],
    [(ctx) => ctx.map("m", [1], () => work(ctx)), /item "m\/0" has led to a call of another ctx/],
    [(ctx) => ctx.map("m", [1], (inner) => inner.restart()), /restart was called in item "m\/0"/],
  ];
  for (const [code, message] of cases) {
    await using w = await workshop();
    await w.deploy(code);
    assert.match(must((await w.start()).error).message, message);
  }
  assert.equal(workCount, 0);
});
