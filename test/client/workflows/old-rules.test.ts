/** Histories to which workers of version 0.5.0 have added. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Replay } from "../../../src/client/workflows/runner/replay/replay.ts";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";

const code: WorkflowFunction = async (ctx) => {
  const steps = ["hotel", "flight"].map((name) => ctx.step(name, () => {}, { undo() {} }));
  await Promise.all(steps).catch(async (error: { code: unknown }) => {
    await ctx.rollback();
    await ctx.step(`mail ${typeof error.code}`, () => {});
  });
};

const error = { name: "Error", message: "no", code: "404", hasNumericCode: true };
const flight = { type: "step", name: "flight", occurrence: 1, atMs: 1, event: "error", error };
const hotel = { type: "step", name: "hotel", occurrence: 1, atMs: 1, event: "done" };
const stop = { event: "failed", skips: [], note: "stop", dropped: [], atMs: 1 };
const marked = (...events: object[]) => events.map((event) => ({ ...event, rules: 2 }));

for (const [who, events, next] of [
  ["an old worker", [flight, hotel], "step 1 mail string"],
  ["a new worker", marked(flight, hotel, stop), "undo 1 hotel"],
  ["a new worker, which aborted the step", marked(flight, stop), "step 1 mail number"],
  ["an old and then a new worker", [flight, ...marked(hotel)], "step 1 mail string"],
  ["a new and then an old worker", [...marked(flight, stop), hotel], "step 1 mail string"],
] as const)
  test(`P10: a rollback beside a step, recorded by ${who}, goes on with ${next}`, async () => {
    const random = new SeededRandom(1);
    const replay = new Replay({ definition: workflow("w"), code, id: "r", version: 1, random });
    await replay.run([{ format: 1 }, ...events].map((each) => Buffer.from(JSON.stringify(each))));
    assert.deepEqual([...replay.calls.open.keys()], [next]);
  });

for (const [rules, name, next] of [
  [2, "Error", []],
  [3, "FatalError", []],
  [3, "Error", ["undo 1 flight"]],
] as const)
  test(`a cancel under rules ${rules} runs ${next.length} undos for the ${name} of a step of version 0.6.0`, async () => {
    for (const skips of [[], [1]]) {
      const replay = new Replay({
        definition: workflow("w"),
        code: (ctx) => ctx.step("flight", () => {}, { undo() {}, undoUnfinished: true }),
        id: "r",
        version: 1,
        random: new SeededRandom(1),
      });
      const started = {
        event: "failed",
        skips: [],
        note: "started",
        call: "step 1 flight",
        atMs: 1,
      };
      const old = marked(
        started,
        { ...flight, error: { name, message: "no" } },
        { event: "failed", skips, atMs: 1 },
      );
      const records = [{ format: 1 }, ...old, { event: "cancel", atMs: 1, rules }];
      await replay.run(records.map((each) => Buffer.from(JSON.stringify(each))));
      assert.deepEqual([...replay.calls.open.keys()], next);
    }
  });
