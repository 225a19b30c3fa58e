/** What an operator is shown and asked before a retry, given the node's dry runs. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { type Preview, reviewRetry } from "../../../src/cli/repl/retry-review.ts";
import type { RetriedCall } from "../../../src/protocol/results/workflow-results.ts";

const run = { workflow: "order", id: "7" };
const same: RetriedCall = {
  ...run,
  type: "step",
  name: "charge",
  state: "failed",
  effect: "repeat",
  key: "same",
};
const renewed: RetriedCall = { ...same, name: "mail", state: "done", key: "new" };
const dryRun = (...calls: RetriedCall[]) => ({ calls, omitted: 0 });

/** The node has these dry runs one after the other, and the operator gives these answers. */
async function review(dryRuns: Preview[], answers: string[]) {
  const printed: string[] = [];
  const operator = {
    print: (text: string) => void printed.push(text),
    ask: async () => must(answers.shift()),
  };
  const confirmed = await reviewRetry(operator, run, async () => must(dryRuns.shift()));
  assert.deepEqual(answers, []);
  return { confirmed, printed };
}

suite("the review of a retry", () => {
  test("asks only for a new key, an incomplete list or a warning", async () => {
    assert.deepEqual((await review([dryRun(same)], [])).confirmed, dryRun(same));
    for (const dangerous of [
      dryRun(renewed),
      { calls: [same], omitted: 1 },
      { ...dryRun(), warning: "past its timeout" },
    ])
      assert.equal((await review([dangerous], ["n"])).confirmed, undefined);
  });

  test("shows the dangerous calls first, and returns the plan that it has shown", async () => {
    const shown = { ...dryRun(same, renewed), plan: "1-a" };
    const { confirmed, printed } = await review([shown, { ...shown, plan: "1-b" }], ["yes"]);
    assert.equal(confirmed?.plan, "1-a");
    assert.match(
      printed.join("\n"),
      /^WARNING: Succeeded.*\n {2}step mail\nFailed.*\n {2}step charge$/,
    );
  });

  test("asks again if the dry run of a plain retry has changed during the question", async () => {
    const dryRuns = ["one", "two"].map((warning) => ({ ...dryRun(), warning }));
    const { confirmed, printed } = await review(dryRuns, ["y", "n"]);
    assert.equal(confirmed, undefined);
    assert.match(printed.join("\n"), /one\n.*\nThe dry run has changed meanwhile:\nWARNING: two/);
  });
});
