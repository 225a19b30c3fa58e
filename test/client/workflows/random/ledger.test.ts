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
  "a fallback after a lost answer": {
    is: "sequence",
    of: [
      {
        is: "catch",
        body: { is: "step", name: "card", fault, undo: {} },
        handler: { is: "step", name: "wallet" },
      },
      { is: "step", name: "ship", fault: { ...fault, repairs: 2 } },
    ],
  },
  "a scope whose calls fail the run when they are exhausted": alerting({
    is: "scope",
    name: "scope",
    body: {
      is: "sequence",
      of: [
        { ...pay, is: "task", onExhausted: "fail" },
        { ...pay, name: "ship", fault: { ...fault, repairs: 2 }, onExhausted: "fail" },
      ],
    },
  }),
  "a failed child with a task": alerting({
    is: "child",
    name: "child",
    body: { ...pay, is: "task" },
  }),
};

for (const [title, program] of Object.entries(programs))
  test(`${title} survives random retries and cancels`, () =>
    playSeeds(12, (seed) => ({ seed, program })));

const failing = { how: "loses the answer", repairs: 1 } as const;
const map = { is: "map", name: "map", count: 3, concurrency: 2, isKeyed: true } as const;
const answer = {
  is: "answer",
  name: "ask",
  body: { is: "step", name: "reserve", ms: 30 },
} as const;

const largerPrograms: Record<string, Program> = {
  "a map whose items use all their attempts": {
    ...map,
    body: { ...pay, fault: failing, attempts: 4, backoffMs: 2_000, usesUuid: true },
  },
  "an item whose loser rolls back after the item has returned": {
    is: "sequence",
    of: [
      {
        ...map,
        body: {
          is: "race",
          of: [
            { is: "step", name: "win", undo: {} },
            { is: "catch", body: { is: "sleep", duration: 30 }, handler: { is: "rollback" } },
          ],
        },
      },
      { is: "sleep", duration: 150 },
    ],
  },
  "an answer that hangs": { ...answer, body: { ...pay, fault: { how: "hangs", repairs: 0 } } },
  "a run that fails after an answer, and has nothing to undo": {
    is: "sequence",
    of: [{ is: "step", name: "load" }, answer, { is: "step", name: "ship", fault: failing }],
  },
  "a run that answers before and after a failure": {
    is: "sequence",
    of: [answer, pay, { ...answer, name: "confirm", body: { is: "step", name: "ship" } }],
  },
};

for (const [title, program] of Object.entries(largerPrograms))
  test(`${title} survives random retries and cancels`, () =>
    playSeeds(6, (seed) => ({ seed, program })));
