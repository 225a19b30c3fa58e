import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as z from "zod";
import { limits } from "../../../src/base/limits.ts";
import { workflow, type WorkflowContext } from "../../../src/index.ts";
import { refusal } from "../../support/checks.ts";
import { workshop } from "./workshop.ts";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { byRound } from "../../support/round.ts";

type Mistake = (ctx: WorkflowContext, pause: (ms: number) => Promise<void>) => Promise<unknown>;

const nothing = (): void => {};
const nested: unknown = JSON.parse(`${"[".repeat(300)}${"]".repeat(300)}`);
const large = "x".repeat(limits.runValueMaxBytes);

const mistakes: readonly (readonly [string, Mistake, RegExp])[] = [
  ["an await outside a step", (_, pause) => pause(10), /awaits something outside a step/],
  [
    "a ctx call after a stray await in a parallel branch",
    (ctx, pause) =>
      Promise.all([ctx.step("a", () => pause(50)), pause(10).then(() => ctx.sleep(1))]),
    /after an await outside a step/,
  ],
  [
    "an await outside a step beside a wait",
    (ctx, pause) => (void ctx.waitFor("x"), pause(10).then(() => ctx.sleep(1))),
    /awaits something outside a step/,
  ],
  [
    "a race of a wait and a timer",
    (ctx, pause) => Promise.race([ctx.waitFor("x"), pause(10)]),
    /awaits something outside a step/,
  ],
  [
    "an await outside a step in a scope",
    (ctx, pause) => ctx.scope("s", () => pause(10)),
    /awaits something outside a step/,
  ],
  ["a UUID inside a step", (ctx) => ctx.step("a", () => ctx.uuid()), /called inside step "a"/],
  ["a scope without work", (ctx) => ctx.scope("s", {} as never), /the work of scope "s" is/],
  [
    "a scope with an invalid grace",
    (ctx) => ctx.scope("s", { grace: -1 }, nothing),
    /grace of scope "s" is -1/,
  ],
  [
    "undoUnfinished without an undo",
    (ctx) => ctx.step("a", nothing, { undoUnfinished: true }),
    /undo of step "a" is/,
  ],
  ["ctx inside a step", (ctx) => ctx.step("a", () => ctx.sleep(1)), /called inside step "a"/],
  [
    "ctx inside a step, after an await",
    (ctx, pause) => ctx.step("a", () => pause(10).then(() => ctx.step("b", nothing))),
    /called inside step "a"/,
  ],
  ["ctx inside atomic", (ctx) => ctx.atomic("a", () => void ctx.sleep(1)), /inside atomic "a"/],
  ["a step without a name", (ctx) => ctx.step(nothing as never, nothing), /the name of a step is/],
  ["a promise as a step", (ctx) => ctx.step("a", Promise.resolve() as never), /must be a function/],
  [
    "an unknown option",
    (ctx) => ctx.step("a", nothing, { retries: 3 } as never),
    /"retries" is not an option/,
  ],
  [
    "a Response as a result",
    (ctx) => ctx.step("a", () => new Response()),
    /Response\).*; convert it to plain data/,
  ],
  [
    "a step with zero attempts",
    (ctx) => ctx.step("a", nothing, { attempts: 0 }),
    /attempts of step "a" is 0/,
  ],
  [
    "a sleep with an invalid unit",
    (ctx) => ctx.sleep("3 days" as never),
    /the time of sleep is "3 days"/,
  ],
  [
    "a sleep with a numeric timestamp",
    (ctx) => ctx.sleep(1_800_000_000_000),
    /For a moment, pass a Date/,
  ],
  [
    "a result that is not JSON",
    (ctx) => ctx.step("a", () => new Map()),
    /result of step "a" is an object \(Map\)/,
  ],
  ["an oversized step result", (ctx) => ctx.step("a", () => large), /step "a" is 1000002 bytes/],
  ["an oversized child input", (ctx) => ctx.child("a", "kid", large), /child "a" is 1000002 bytes/],
  ["an oversized restart input", (ctx) => ctx.restart(large.repeat(5)), /restart is 5000002 bytes/],
  [
    "a child that the node rejects",
    (ctx) => ctx.child("a", "kid", nested),
    /input nests deeper than/,
  ],
  ["a result that the node rejects", () => Promise.resolve(nested), /data nests deeper than/],
  ["an oversized run result", () => Promise.resolve(large), /the run is 1000002 bytes/],
];

describe("misuse of the workflow context", () => {
  for (const [title, mistake, message] of mistakes)
    test(`${title} fails the run despite a catch, and cancel still undoes it`, async () => {
      await using w = await workshop();
      const worker = await w.deploy(async (ctx) => {
        await ctx.step("first", () => w.ran.push("first"), { undo: () => w.ran.push("undo") });
        return mistake(ctx, w.pause).catch((error: Error) => {
          if (error.name !== "Cancelled") w.ran.push("caught");
        });
      });
      await w.start();
      const { state, error } = await w.after("1s");
      assert.deepEqual([state, worker?.inHand, w.errors.length], ["failed", 0, 1]);
      assert.match(error?.message ?? "", message);
      await w.runs.cancel("r");
      assert.deepEqual([(await w.after("1s")).state, w.ran], ["cancelled", ["first", "undo"]]);
    });
});

describe("a full history", () => {
  test("a run warns at half of maxBytes, and fails at the limit without repeating the step", async () => {
    await using w = await workshop(workflow("w", { maxBytes: 200_000 }));
    await w.deploy(async (ctx) => {
      for (let n = 0; ; n++) await ctx.step("page", () => (w.ran.push(n), "x".repeat(50_000)));
    });
    await w.start();
    const { error } = await w.after("1d");
    assert.match(
      error?.message ?? "",
      /before step "page#5" the history has \d+ bytes; .* is 200000/,
    );
    assert.deepEqual([w.ran, w.warnings.length], [[0, 1, 2, 3], 1]);
    assert.match(w.warnings[0] ?? "", /run "r" of workflow "w" is half full.*ctx\.restart/);
  });

  const recordsMax = byRound({ short: 128, long: 4_096 });
  test("a run starts no step once its history is full, but can still undo every step", () =>
    withLimits({ historyRecordsMaxCount: recordsMax }, async () => {
      await using w = await workshop();
      const counts = { done: 0, undone: 0 };
      await w.deploy(async (ctx) => {
        for (;;) await ctx.step("a", () => counts.done++, { undo: () => counts.undone++ });
      });
      await w.runs.start(undefined, { id: "r" });
      const text = new RegExp(`${recordsMax + 1} records; the limit is ${recordsMax}`);
      assert.match((await refusal(w.runs.result("r"))).message, text);
      await w.runs.cancel("r");
      assert.match((await refusal(w.runs.result("r"))).message, /was cancelled$/);
      assert.deepEqual(counts, { done: recordsMax - 1, undone: recordsMax - 1 });
    }));
});

describe("values that fail their schemas", () => {
  test("start rejects an invalid input, and a run fails on an invalid stored input or result", async () => {
    await using w = await workshop(workflow("w", { input: z.number(), result: z.string() }));
    await w.deploy(async (_, input) => input);
    assert.match((await refusal(w.runs.start("text"))).message, /schema of the input of/);
    await w.db.workflows("w").start("text", { id: "plain" });
    assert.match((await refusal(w.runs.result("plain"))).message, /failed: .*schema of the input/);
    assert.match((await w.start(1)).error?.message ?? "", /schema of the result of workflow "w"/);
  });
});
