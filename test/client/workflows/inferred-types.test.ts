/**
 * Checks workflow types in the source. test/processes/library/package.test.ts checks the built
 * ones.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ExampleFolder } from "../../support/docs/docs-examples.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { typedUsage } from "./typed-usage.ts";

test("a workflow infers the types of its values, and wrong uses do not compile", async () => {
  using folder = new TemporaryDirectory();
  const program = new ExampleFolder(folder.path, [{ line: 5, text: typedUsage, expected: [] }], {});
  assert.equal(await program.typeErrors(), "");
});
