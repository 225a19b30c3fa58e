/** Which writes of the log a standalone server makes on its event loop. On real files. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { QuickWrites } from "../../../src/base/files/quick-writes.ts";
import { limits } from "../../../src/base/limits.ts";
import { upTo } from "../../support/numbered.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

async function logIn(t: TestContext, folder: string, mayBlock = true) {
  const path = join(folder, "log");
  writeFileSync(path, Buffer.alloc(1_048_576));
  const time = { nowMs: 0, syncMs: 0 };
  const quick = new QuickWrites({ monotonicMs: () => (time.nowMs += time.syncMs) });
  const files = new NodeFileSystem();
  if (mayBlock) files.quickWrites = () => quick;
  const disk = await files.openLogDisk(folder);
  const file = await disk.open(path, 0);
  t.after(() => file.close().then(() => disk.close()));
  let written = "";
  return {
    /** Returns where each write has run. */
    async write(count: number, syncMs: number, bytes = 100) {
      const places = [];
      time.syncMs = syncMs;
      for (const at of upTo(count)) {
        const text = String(at % 10).repeat(bytes);
        const pending = file.append(Buffer.from(text), written.length, true);
        written += text;
        places.push(pending === undefined ? "inline" : "thread");
        await pending;
      }
      assert.equal(readFileSync(path, "latin1").slice(0, written.length), written);
      return [...new Set(places)];
    },
  };
}

test("a disk that has proved quick is synced inline, and a stall blocks only once", async (t) => {
  using folder = new TemporaryDirectory();
  const log = await logIn(t, folder.path);
  assert.deepEqual(await log.write(30, 0.1), ["thread", "inline"]);
  assert.deepEqual(await log.write(1, 4_000), ["inline"]);
  assert.deepEqual(await log.write(50, 0.1), ["thread"]);
  assert.deepEqual(await log.write(100, 0.1), ["thread", "inline"]);
});

test("a slow disk is never synced inline", async (t) => {
  using folder = new TemporaryDirectory();
  assert.deepEqual(await (await logIn(t, folder.path)).write(50, 2), ["thread"]);
});

test("a large write goes to the thread, and so do the small ones right after it", async (t) => {
  using folder = new TemporaryDirectory();
  const log = await logIn(t, folder.path);
  await log.write(30, 0.1);
  assert.deepEqual(await log.write(1, 0.1, limits.inlineWriteMaxBytes + 1), ["thread"]);
  assert.deepEqual(await log.write(10, 0.1), ["thread", "inline"]);
});

test("by default no write is made inline", async (t) => {
  using folder = new TemporaryDirectory();
  assert.deepEqual(await (await logIn(t, folder.path, false)).write(50, 0.1), ["thread"]);
});
