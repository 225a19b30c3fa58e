/** What the console ticks, warns of and advises, given the node's answers. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { rewordedText, storedRefusal } from "../../src/machines/error-wording.ts";
import { adviceIn, effectSections, needsConfirmation } from "../../src/protocol/retry-preview.ts";
import type { RetriedCall } from "../../src/protocol/results/workflow-results.ts";
import { type Preview, firstChoice } from "../../web/retry-choice.ts";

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
  test("the failed calls are ticked unless a plain retry repeats them all", async () => {
    const step = {
      type: "step",
      state: "failed",
      attempts: 1,
      startedAtMs: 1,
      errors: [],
    } as const;
    const steps = ["a", "b"].map((name) => ({ ...step, name }));
    const failed = { ...run, steps, failedCalls: ["a", "step:b"] };
    const choice = (plain: Preview, exact: Preview = dryRun()) =>
      firstChoice(failed, ({ only }) => Promise.resolve(only ? exact : plain));
    const both = { only: ["step:a", "step:b"] };
    assert.deepEqual(await choice(dryRun(listed("a"), listed("b"))), {});
    assert.deepEqual(await choice(dryRun(listed("a"), listed("b", { id: "child" }))), both);
    assert.deepEqual(await choice("refused"), both);
    assert.deepEqual(await choice(dryRun(listed("a")), "refused"), {});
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
    const none = { run: { workflow: "w", id }, only: undefined, from: undefined, force: false };
    for (const [{ text }, advice] of [
      [storedRefusal("needsOnly", "w", id, calls, calls, true), { only: calls.names }],
      [storedRefusal("onlyUndone", "w", id, id, "hotel"), { from: "hotel" }],
      [storedRefusal("onlyUndone", "w", id, id, ""), {}],
      [storedRefusal("needsNewCode", "w", id), { force: true }],
    ] as const)
      assert.deepEqual(adviceIn(rewordedText(text)), { ...none, ...advice });
  });
});
