/** The list of skipped suites at the end of `npm test`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { suite, test } from "node:test";
import { skipIn, skipReport } from "../scripts/checks/skips.mjs";

suite("skipped suites", () => {
  test("recognizes skips in the test reporter's output", () => {
    const program = `import { suite, test } from "node:test";
      suite("a", { skip: "not installed: nc" }, () => test("inner", () => {}));
      suite("b", () => test("c # d", (t) => t.skip("no registry")));
      test("passes (1ms) # no skip", () => console.log("skipped: e # not installed: PostgreSQL"));`;
    const words = ["--test-reporter=spec", "--input-type=module", "--eval", program];
    const output = execFileSync(process.execPath, words, { encoding: "utf8", env: {} });
    assert.deepEqual(
      output
        .split("\n")
        .flatMap((line) => skipIn(line) ?? [])
        .map(({ name, reason }) => `${name}: ${reason}`)
        .toSorted(),
      ["a: not installed: nc", "c # d: no registry", "e: not installed: PostgreSQL"],
    );
  });

  test("lists skips by name, and fails the run only for a missing program with CI=true", () => {
    const needsRoot = { name: "b", reason: "needs root" };
    const reason = "not installed: nc";
    const skips = [{ name: "a", reason }, needsRoot, { name: "c", reason }];
    assert.deepEqual(skipReport(skips, { isCi: false }), {
      text: "Skipped suites and tests: 3\n  not installed: nc\n    a\n    c\n  needs root\n    b",
      fails: false,
    });
    assert.equal(skipReport(skips, { isCi: true }).fails, true);
    assert.equal(skipReport([needsRoot], { isCi: true }).fails, false);
  });
});
