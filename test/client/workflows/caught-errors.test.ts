import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import {
  recordedError,
  thrownError,
} from "../../../src/client/workflows/runner/calls/recorded-error.ts";
import { needsRules3 } from "../../../src/client/workflows/runner/history/rules.ts";
import { Cancelled, FatalError, RetryLater, TimeoutError, TrubaError } from "../../../src/index.ts";
import { hanging, workshop } from "./workshop.ts";

class Declined extends FatalError {
  override readonly name = "Declined";
  readonly status = 402;
}

const classes = { FatalError, RetryLater, TimeoutError, TrubaError, Cancelled };
const decline = () => Promise.reject(new Declined("no"));

/** The error's classes, name and own members. */
function described(error: unknown): unknown[] {
  const { name, message: _, stack: __, ...members } = error as Error;
  const names = Object.entries(classes).flatMap(([of, type]) => (error instanceof type ? of : []));
  return [...names, name, members];
}

describe("caught errors", () => {
  test("errors of steps, groups and grandchildren keep their class and members in a replay", async () => {
    await using w = await workshop();
    const { onError } = w;
    w.db.workflows("leaf").work({ onError }, (ctx) => ctx.step("charge", decline));
    w.db.workflows("middle").work({ onError }, (ctx) => ctx.child("leaf", "leaf"));
    await w.deploy(async (ctx) => {
      const once = { attempts: 1, timeout: "1s" } as const;
      const calls = [
        ctx.step("charge", decline),
        ctx.child("middle", "middle"),
        ctx.step("slow", hanging, once),
        ctx.step("fetch", () => Promise.reject({ name: "TimeoutError" }), once),
        ctx.step("busy", () => Promise.reject(new RetryLater("busy", 5)), once),
        ctx.atomic("push", (group) => void group.queue("missing").push("a")),
      ];
      const errors = await Promise.all(calls.map((call) => call.catch(described)));
      w.ran.push(errors);
      await ctx.sleep("1h");
    });
    await w.start();
    await w.after("2h");
    const expected = [
      ["FatalError", "Declined", { status: 402 }],
      ["FatalError", "Declined", { status: 402 }],
      ["TimeoutError", "TimeoutError", {}],
      ["TimeoutError", {}],
      ["RetryLater", "RetryLater", { delayMs: 5 }],
      ["TrubaError", "TrubaError", { code: "NOQUEUE", retryable: false }],
    ];
    assert.deepEqual(w.ran, [expected, expected]);
  });

  test("a retry repeats a step whose FatalError has failed the run", async () => {
    await using w = await workshop();
    await w.deploy((ctx) => ctx.step("charge", () => w.ran.push(0) > 1 || decline()));
    await w.start();
    await w.runs.retry("r");
    assert.equal((await w.after()).state, "done");
  });

  test("only small plain members are kept, the smallest first", () => {
    const kept = { status: 402, value: null, body: { reasons: ["funds"] }, a: "é".repeat(300) };
    const cycle: unknown[] = [];
    cycle.push(cycle);
    const dropped = { b: "b".repeat(700), cycle, at: new Date(), big: 1n, config: { send() {} } };
    const error = Object.assign(new Error("no"), dropped, kept, { toString: 1 });
    Object.defineProperty(error, "lazy", { enumerable: true, get: () => assert.fail() });
    const recorded = recordedError(error);
    assert.ok(Buffer.byteLength(recorded.traitsJson ?? "") <= limits.errorTraitsMaxBytes);
    assert.deepEqual(described(thrownError(recorded, 3)), ["Error", kept]);
  });

  test("older rules give a plain error, and only an error that differs needs the new ones", () => {
    assert.deepEqual(described(thrownError(recordedError(new Declined()), 2)), ["Declined", {}]);
    const call = { event: "error", type: "step", name: "a", occurrence: 1, atMs: 0 } as const;
    const thrown = [new TypeError("no"), { code: 7 }, { status: 402 }, { name: "TrubaError" }];
    assert.deepEqual(
      thrown.map((error) => needsRules3({ ...call, error: recordedError(error) })),
      [false, false, true, true],
    );
  });
});
