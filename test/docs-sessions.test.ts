/**
 * The examples of docs/guides/workflows.md, docs/guides/from-temporal.md and
 * docs/operations/telemetry.md.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ExampleFolder, examplesOf } from "./docs-examples.ts";
import { TemporaryDirectory } from "./processes/fixtures/program.ts";

test("the examples about workflows and telemetry compile, run and print what they say", async () => {
  const examples = ["guides/workflows", "guides/from-temporal", "operations/telemetry"].flatMap(
    (page) => examplesOf(readFileSync(new URL(`../docs/${page}.md`, import.meta.url), "utf8")),
  );
  assert.equal(examples.length, 5);
  using folder = new TemporaryDirectory();
  const ran = new ExampleFolder(folder.path, examples, {});
  assert.equal(await ran.typeErrors(), "");
  assert.deepEqual(
    await ran.outcomes(),
    examples.map(({ expected }) => ({ printed: expected, error: undefined })),
  );
});
