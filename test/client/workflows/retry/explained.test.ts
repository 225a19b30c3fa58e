/** Plays the example of docs/inside/workflows.md, and breaks its retries to test the invariants. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { workflow, type WorkflowContext } from "../../../../src/index.ts";
import {
  violationsOfPlans,
  violationsOfRetries,
} from "../../../../simulator/ledger/retry-invariants.ts";
import { decodeHistory, type HistoryEvent } from "../../../../src/protocol/workflow-history.ts";
import { repository } from "../../../support/repository.ts";
import { sampleWorld } from "../stored-workflow.ts";

// @inputs docs/inside/workflows.md

const page = readFileSync(join(repository, "docs/inside/workflows.md"), "utf8");

/** Fails the run "r", and returns its history after `remedy`, with the keys of its charges. */
async function play(remedy: { only: string[] } | { from: string } | undefined, cancels = false) {
  await using opened = await sampleWorld();
  const { world, db } = opened;
  const runs = db.workflows(workflow("order"));
  const keys: string[] = [];
  const tickets: string[] = [];
  let quotes = 0;
  const pay = ({ key }: { key: string }): void => {
    if (keys.push(key) === 1) throw new Error("the bank has not answered");
  };
  runs.work({ onError() {} }, async (ctx: WorkflowContext) => {
    await ctx.step("quote", () => 10 + quotes++);
    const [charge] = await Promise.allSettled([ctx.step("charge", pay, { attempts: 1 })]);
    if (charge.status === "rejected")
      await ctx.step("ticket", () => void tickets.push("open"), {
        undo: () => void tickets.push("close"),
      });
    await ctx.step("audit", () => {});
    if (charge.status === "rejected") throw charge.reason;
    await ctx.waitFor("shipped");
  });
  await runs.start(undefined, { id: "r" });
  await world.clock.advance(0);
  await assert.rejects(runs.retry("r"), /cannot be retried as a whole/);
  if (remedy !== undefined) await runs.retry("r", remedy);
  await world.clock.advance(0);
  if (cancels) await runs.cancel("r");
  await world.clock.advance(0);
  const { records } = await world.call("workflow.history", { workflow: "order", id: "r" });
  return { events: decodeHistory(records).events, keys, tickets };
}

function lineOf(event: HistoryEvent, place: number): string {
  const fields = Object.entries(event).flatMap(([name, value]) =>
    ["cause", "value", "skips", "keeps", "renews", "places", "calls"].includes(name) &&
    String(value) !== ""
      ? `${name} ${[value].flat().join(", ").replaceAll("step 1 ", "")}`
      : [],
  );
  const call = "type" in event ? `${event.type} ${event.name}` : "";
  return `${String(place).padStart(2)}  ${event.event.padEnd(8)}${call.padEnd(17)}${fields.join("; ")}`.trimEnd();
}

function assertShown(events: readonly HistoryEvent[], firstPlace: number): void {
  const lines = events.map(lineOf).slice(firstPlace).join("\n");
  assert.ok(page.includes(`\`\`\`text\n${lines}\n\`\`\``), `the page must show:\n${lines}`);
  assert.deepEqual([...violationsOfRetries(events), ...violationsOfPlans(events)], []);
}

suite("the retry that docs/inside/workflows.md explains", () => {
  test("the failed run has the history that the page shows", async () => {
    assertShown((await play(undefined)).events, 0);
  });

  test("only charges with the same key, and a cancel closes the ticket that is set aside", async () => {
    const retried = await play({ only: ["charge"] });
    assertShown(retried.events, 4);
    assert.deepEqual([retried.keys.length, new Set(retried.keys).size], [2, 1]);
    const cancelled = await play({ only: ["charge"] }, true);
    assertShown(cancelled.events, retried.events.length);
    assert.deepEqual(cancelled.tickets, ["open", "close"]);
  });

  test("from charges the new price with a new key", async () => {
    const { events, keys } = await play({ from: "quote" });
    assertShown(events, 4);
    assert.equal(new Set(keys).size, 2);
  });
});

suite("the invariants of the retry planner", () => {
  const only = { only: ["charge"] };
  const broken = [
    [only, { skips: [1], keeps: [] }, "stays applied only together with its cause"],
    [only, { keeps: [1, 2, 3] }, "the outcome of a named call is repeated"],
    [only, { keeps: [2] }, "only repeats no finished work"],
    [only, { keeps: [0, 2, 3] }, "is no longer applied"],
    [only, { renews: ["step 1 charge"] }, "a step in doubt keeps its idempotency key"],
    [only, { renews: ["step 1 audit"] }, "a result that stays has the idempotency key"],
    [{ from: "audit" }, { skips: [2, 3] }, "from leaves the results"],
    [{ from: "quote" }, { renews: [] }, "gets a new idempotency key"],
  ] as const;
  for (const [remedy, change, text] of broken)
    test(`reports a rewind with ${JSON.stringify(change)}`, async () => {
      const { events } = await play(remedy);
      const changed = [...events.slice(0, 4), { ...must(events[4]), ...change }];
      assert.match(violationsOfRetries(changed).join("\n"), new RegExp(text));
    });

  const step = {
    type: "step",
    name: "a",
    occurrence: 1,
    event: "done",
    atMs: 0,
    cause: -1,
  } as const;
  const attempt = {
    ...step,
    event: "attempt",
    startedAtMs: 0,
    untilMs: 0,
    error: { name: "Error", message: "" },
  } as const;
  const written: [HistoryEvent[], { skips: number[]; keeps?: number[] }, string][] = [
    [[step, { ...step, type: "undo", cause: 0 }], { skips: [1] }, "if its undo is taken back"],
    [[{ ...step, type: "answer", question: "q" }], { skips: [0] }, "are never repeated"],
    [
      [step, { ...step, occurrence: 2, cause: 0 }],
      { skips: [0, 1], keeps: [1] },
      "a name of its own",
    ],
    [[attempt], { skips: [0], keeps: [0] }, "failed attempts are not kept alone"],
  ];
  for (const [events, places, text] of written)
    test(`reports a violation of "${text}"`, () => {
      const rewind = { event: "rewind", atMs: 0, place: 0, renews: [], ...places } as const;
      assert.match(violationsOfRetries([...events, rewind]).join("\n"), new RegExp(text));
    });
});
