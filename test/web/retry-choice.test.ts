/** What the console offers and warns of, given the node's answers. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { rewordedText, storedRefusal } from "../../src/machines/error-wording.ts";
import { choicesOf } from "../../src/protocol/retry-choices.ts";
import { adviceIn, effectSections, needsConfirmation } from "../../src/protocol/retry-preview.ts";
import type { RetriedCall } from "../../src/protocol/results/workflow-results.ts";

const run = { workflow: "payroll", id: "may" };
const listed = (name: string, facts: Partial<RetriedCall> = {}): RetriedCall => ({
  ...run,
  type: "step",
  name,
  state: "failed",
  effect: "repeat",
  ...facts,
});
const dryRun = (...calls: RetriedCall[]) => ({ calls, omitted: 0 });

suite("the preview of a retry", () => {
  test("the choices go back to a failed item or scope, and never to a whole map", async () => {
    const step = { state: "failed", attempts: 1, startedAtMs: 1, errors: [] } as const;
    const item = { key: "a", name: "pay/a", state: "failed", startedAtMs: 1, cursor: 1 } as const;
    const advice = { run, isChoice: true, from: undefined, force: false };
    for (const [steps, from] of [
      [[{ ...step, type: "step", name: "pay" }], "pay"],
      [[{ ...step, type: "map", name: "pay", failedItems: [item] }], "pay/a"],
      [
        [
          { ...step, type: "scope", name: "trip" },
          { ...step, type: "scope", name: "leg", scope: "trip" },
          { ...step, type: "step", name: "pay", scope: "leg" },
        ],
        "trip",
      ],
    ] as const) {
      const choices = await choicesOf({ steps, failedCalls: ["pay"] }, advice, async () =>
        dryRun(),
      );
      assert.deepEqual(
        choices.map(({ request }) => request),
        [{ only: ["pay"] }, { from }, { cancel: true }],
      );
    }
  });

  test("the most dangerous calls come first, and an incomplete list needs a confirmation", () => {
    const harmless = [
      listed("same key", { key: "same" }),
      listed("kept", { state: "done", effect: "keepOrSetAside" }),
    ];
    const dangerous = [
      listed("loses undo", { state: "done", key: "new", losesUndo: true }),
      listed("again", { state: "done", key: "new" }),
      listed("other key", { key: "newIfChanged" }),
    ];
    const all = [...dangerous, ...harmless];
    assert.deepEqual(
      effectSections(dryRun(...all.toReversed())).flatMap(({ calls }) => calls),
      all,
    );
    assert.ok(dangerous.every((call) => needsConfirmation(dryRun(call))));
    assert.equal(needsConfirmation(dryRun(...harmless)), false);
    assert.equal(needsConfirmation({ calls: harmless, omitted: 1 }), true);
    assert.equal(needsConfirmation({ ...dryRun(), warning: "past its timeout" }), true);
  });

  test("the node's advice is recognized, even if names look like advice", () => {
    const id = 'from "x" with force, only ["$0"] \\';
    const calls = { names: [id, "pay 3"], count: 2 };
    const none = { run: { workflow: "w", id }, isChoice: true, from: undefined, force: false };
    for (const [{ text }, advice] of [
      [storedRefusal("needsOnly", "w", id, calls, calls, true), {}],
      [storedRefusal("onlyUndone", "w", id, id, "hotel"), { from: "hotel" }],
      [storedRefusal("onlyUndone", "w", id, id, ""), {}],
      [storedRefusal("needsNewCode", "w", id), { isChoice: false, force: true }],
    ] as const)
      assert.deepEqual(adviceIn(rewordedText(text)), { ...none, ...advice });
  });
});
