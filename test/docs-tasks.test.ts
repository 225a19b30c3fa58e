/** The examples of the pages about tasks compile, run, and print what they say. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pluck } from "./checks.ts";
import { TestNode } from "./client/test-node.ts";
import { ExampleFolder, examplesOf } from "./docs-examples.ts";
import { TemporaryDirectory } from "./resources.ts";

const pages = ["guides/tasks.md", "guides/from-bullmq.md", "guides/from-sqs.md"];

test(`the examples of ${pages.join(", ")}`, async () => {
  const texts = pages.map((page) =>
    readFileSync(join(import.meta.dirname, "../docs", page), "utf8"),
  );
  const examples = examplesOf(texts.join("\n"));
  assert.ok(examples.length >= pages.length);
  await using node = await TestNode.start({ sessions: [] });
  using folder = new TemporaryDirectory();
  const ran = new ExampleFolder(folder.path, examples, {
    "127.0.0.1:8765": node.address,
    "http://127.0.0.1:8080": await node.httpUrl(),
  });
  const [typeErrors, outcomes] = await Promise.all([ran.typeErrors(), ran.outcomes()]);
  assert.equal(typeErrors, "");
  assert.deepEqual(
    outcomes.map(({ error, printed }) => error ?? printed),
    pluck(examples, "expected"),
  );
});
