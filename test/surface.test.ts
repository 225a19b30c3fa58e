/** P9: no public name comes or goes unnoticed. Stored data is in stored.test.ts. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { namesIn, snapshotOf } from "./surface/snapshot.ts";
import { surface } from "./surface/surface.ts";

// @inputs test/surface/

const file = join(import.meta.dirname, "surface", "surface.txt");

suite("P9: the public surface", () => {
  test("exports, options, flags, commands, routes, fields, metrics and error codes equal the snapshot", async () => {
    const names = await surface();
    const text = snapshotOf(names);
    const now = namesIn(text);
    assert.deepEqual(now, new Set(names.map(([owner, name]) => `${owner}: ${name}`)));
    if (process.env["TRUBA_REWRITE_SURFACE"] === "1") writeFileSync(file, text);
    const stored = readFileSync(file, "utf8");
    const before = namesIn(stored);
    const report = [
      "The public surface differs from test/surface/surface.txt.",
      ...[...before.difference(now)].map((name) => `  removed ${name}`),
      ...[...now.difference(before)].map((name) => `  added ${name}`),
      "A removal breaks programs: name it in CHANGELOG.md, with the step that users must take.",
      "Then run: TRUBA_REWRITE_SURFACE=1 node test/surface.test.ts",
    ];
    if (text !== stored) assert.fail(report.join("\n"));
  });
});
