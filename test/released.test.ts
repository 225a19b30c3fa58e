/** P9: every name of a released version still exists. Stored data is in stored.test.ts. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { surface } from "./released/surface.ts";

// @inputs test/released/

const folder = join(import.meta.dirname, "released");

suite("P9: compatibility with released versions", () => {
  test("every released export, option, flag, command, route, field, metric and error code still exists", async () => {
    const now = new Set(await surface());
    for (const version of readdirSync(folder).filter((name) => name.endsWith(".txt"))) {
      const names = readFileSync(join(folder, version), "utf8").trim().split("\n");
      assert.ok(names.length > 500, `${version} has the whole surface`);
      assert.deepEqual(
        names.filter((name) => !now.has(name)),
        [],
        `${version}: gone`,
      );
    }
  });
});
