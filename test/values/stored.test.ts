/** The stored sample of value files, which scripts/store-values.ts has written. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { pluck } from "../checks.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

test("P9: a directory with value files of format 1 opens whole", async () => {
  const world = new ValueWorld();
  const stored = gunzipSync(
    readFileSync(join(import.meta.dirname, "..", "stored", "values-1.json.gz")),
  );
  for (const [path, base64] of JSON.parse(stored.toString()) as [string, string][]) {
    world.files.makeDirectorySync(posix.dirname(path));
    const file = world.files.openSync(path, "create");
    file.writeSync(Buffer.from(base64, "base64"), 0);
    file.closeSync();
  }
  assert.deepEqual(
    [/\.pack$/, /\.val$/].map((kind) => world.paths(kind).length),
    [1, 1],
  );
  await world.start();
  const { tasks } = await world.call("queue.peek", { queue: "q", state: "any" });
  const [session] = (await world.call("session.list", { steps: true })).sessions;
  assert.deepEqual(
    [
      ...pluck(tasks, "payload"),
      tasks[0]?.result,
      session?.records?.[0],
      session?.signals?.[0]?.record,
    ],
    [1, 2, 3, 4, 5].map((number) => valueOf(number)),
  );
  assert.deepEqual([await world.damagedOf([6, 7, 8]), world.status.liveBytes], [[], 8_000]);
});
