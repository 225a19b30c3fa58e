/** The warning for a name that two different workers of a process share. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { workshop } from "./workflows/workshop.ts";

test("a name warns when it stops the worker of other work, but not at a hot reload", async () => {
  await using shop = await workshop();
  const options = { name: "web-1", onError() {} };
  for (const queue of ["mails", "mails", "images"]) shop.db.queue(queue).work(options, () => {});
  shop.db.sessions("images").handle(options, () => {});
  shop.runs.work(options, async () => {});
  assert.deepEqual(
    shop.warnings.map((text) => /^the worker of (.*) is stopped, .*"web-1"/.exec(text)?.[1]),
    ['queue "mails"', 'queue "images"', 'sessions of kind "images"'],
  );
});
