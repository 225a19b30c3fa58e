/** The count of skipped suites at the end of `npm test`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { suite, test } from "node:test";
import { skipReason, skipReport } from "../scripts/skips.mjs";

suite("skipped suites", () => {
  test("are recognized in the output of this version of Node", () => {
    const program = `import { suite, test } from "node:test";
      suite("a", { skip: "not installed: nc" }, () => test("inner", () => {}));
      suite("b", () => test("c # d", (t) => t.skip("no registry")));
      test("passes (1ms) # no skip", () => console.log("skipped: not installed: PostgreSQL"));`;
    const words = ["--test-reporter=spec", "--input-type=module", "--eval", program];
    const output = execFileSync(process.execPath, words, { encoding: "utf8", env: {} });
    assert.deepEqual(
      output
        .split("\n")
        .flatMap((line) => skipReason(line) ?? [])
        .toSorted(),
      ["no registry", "not installed: PostgreSQL", "not installed: nc"],
    );
  });

  test("fail the run only with CI=true, and only for a missing program", () => {
    const reasons = ["not installed: nc", "needs root", "not installed: nc"];
    assert.deepEqual(skipReport(reasons, { isCi: false }), {
      text: "Skipped suites and tests: 3\n  2 × not installed: nc\n  1 × needs root",
      fails: false,
    });
    assert.equal(skipReport(reasons, { isCi: true }).fails, true);
    assert.equal(skipReport(["needs root"], { isCi: true }).fails, false);
  });
});
