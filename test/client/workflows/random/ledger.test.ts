/** Random workflows, judged by an outside ledger. `npm run ledger` plays many more. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Payment,
  type Plan,
  type Program,
  randomPlan,
} from "../../../../simulator/ledger/program.ts";
import { playOnOneNode } from "./ledger-play.ts";

async function playSeeds(count: number, planOf: (seed: number) => Plan): Promise<void> {
  for (let seed = 1; seed <= count; seed++) {
    const evidence = await playOnOneNode(planOf(seed));
    assert.equal(evidence.violations.size, 0, String(evidence));
  }
}

test("random workflows pay once, and undo what they stop", () =>
  playSeeds(20, (seed) => randomPlan(seed, [])));

const fault = { how: "loses the answer", repairs: 1, person: "ann" } as const;
const pay: Payment = { is: "step", name: "pay", ms: 10, fault, undo: {}, undoUnfinished: true };
const loop = { is: "loop", name: "load", count: 3, body: pay } as const;
const alerting = (body: Program): Program => ({
  is: "rethrow",
  body,
  handler: { is: "step", name: "alert" },
});

const programs: Record<string, Program> = {
  "a parallel payroll with an alert": alerting({ ...loop, join: "all", limit: 2 }),
  "a loop with one name over a changing list": { ...loop, list: "changing", sharesNames: true },
  "a failed child with a task": alerting({
    is: "child",
    name: "child",
    body: { ...pay, is: "task" },
  }),
};

for (const [title, program] of Object.entries(programs))
  test(`${title} survives random retries and cancels`, () =>
    playSeeds(12, (seed) => ({ seed, program })));
