/** An embedded database leaves its host's event loop and thread pool alone. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "node:test";
import { mayRepeatWrite } from "../../../src/base/files/log-file.ts";
import { LogThread } from "../../../src/base/files/log-thread.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { OwnedDirectory } from "../../../src/base/ownership/owned-directory.ts";
import { highestClaim } from "../../../src/base/ownership/owner-files.ts";
import { open } from "../../../src/index.ts";
import { until } from "../../support/checks.ts";
import { suiteWithShim } from "../../support/processes/fault-shim.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const segmentBytes = 16_777_216;
const counts = () => ["task", "fd"].map((name) => fs.readdirSync(`/proc/self/${name}`).length);

/** Occupies all threads of Node's pool with reads of an empty pipe. */
function busyPool(directory: string): AsyncDisposable {
  const path = join(directory, "pipe");
  execFileSync("mkfifo", [path]);
  const pipe = fs.openSync(path, "r+");
  const length = Number(process.env["UV_THREADPOOL_SIZE"] ?? 4);
  const read = () => new Promise((resolve) => fs.read(pipe, Buffer.alloc(1), 0, 1, null, resolve));
  const reads = Array.from({ length }, read);
  return {
    async [Symbol.asyncDispose]() {
      fs.writeSync(pipe, Buffer.alloc(length));
      await Promise.all(reads);
      fs.closeSync(pipe);
    },
  };
}

suiteWithShim("the host of an embedded database", (shim) => {
  afterEach(() => shim.set([]));

  for (const shared of [false, true]) {
    test(`runs on while a sync stalls, with shared: ${shared}`, async () => {
      using folder = new TemporaryDirectory();
      await using db = await open(folder.path, { shared, segmentBytes });
      for (let i = 0; i < 30; i++) await db.queue("default").push("quick");
      const before = shim.done.length;
      shim.set([{ call: "fdatasync", fault: "stall", part: ".wal" }]);
      let isAcknowledged = false;
      const pushed = db
        .queue("default")
        .push("slow")
        .then(() => (isAcknowledged = true));
      await until(() => shim.done.length > before);
      assert.equal(isAcknowledged, false);
      shim.set([]);
      await pushed;
    });

    test(`never syncs on its event loop, with shared: ${shared}`, async () => {
      using folder = new TemporaryDirectory();
      const before = shim.done.length;
      shim.set(
        (["fsync", "fdatasync"] as const).map((call) => ({ call, fault: "main", part: "/" })),
      );
      for (let start = 0; start < 2; start++) {
        await using db = await open(join(folder.path, "new", "data"), { shared, segmentBytes });
        await db.document(`board${start}`).put({ a: 1 });
        for (let i = 0; i < 40; i++) await db.records().set(`key${i}`, Buffer.alloc(1e6));
        await db.backup(join(folder.path, "backup"));
      }
      assert.deepEqual(shim.done.slice(before), []);
    });
  }

  test("writes through several segments while its thread pool is busy", async () => {
    using folder = new TemporaryDirectory();
    await using db = await open(folder.path, { shared: true, segmentBytes });
    await using _ = busyPool(folder.path);
    for (let i = 0; i < 2_000; i++) await db.queue("default").push(Buffer.alloc(30_000));
    assert.equal((await db.queue("default").count()).waiting, 2_000);
  });

  test("sends heartbeats while its thread pool is busy, but only urgent ones", async () => {
    using folder = new TemporaryDirectory();
    for (const ownerSilenceMs of [3_600_000, 50]) {
      const timing = { ownerCheckMs: 2, ownerHeartbeatMs: 2, ownerSilenceMs };
      const owned = await OwnedDirectory.take(folder.path, { timing });
      const { text } = highestClaim(folder.path);
      const hasBeaten = (): boolean => highestClaim(folder.path).text !== text;
      let checks = 0;
      owned.upkeep.add(async () => {
        checks++;
      });
      {
        // To the owner, a frozen file system looks the same.
        using other = new TemporaryDirectory();
        await using _ = busyPool(other.path);
        await until(() => checks > 50);
        assert.equal(hasBeaten(), ownerSilenceMs === 50);
      }
      await until(hasBeaten);
      owned.release();
    }
  });

  test("uses the thread pool where threads are not allowed", async (t) => {
    using folder = new TemporaryDirectory();
    const { mock } = t.mock.method(LogThread, "start", () => Promise.reject(new Error("denied")));
    await using db = await open(folder.path, { segmentBytes });
    for (let i = 0; i < 20; i++) await db.queue("default").push(Buffer.alloc(1e6));
    await db.close();
    assert.equal(mock.callCount(), 1);
    mock.restore();
    await using again = await open(folder.path);
    assert.equal((await again.queue("default").count()).waiting, 20);
  });

  test("is left with no thread or descriptor after a close", async () => {
    using folder = new TemporaryDirectory();
    await (await open(folder.path, { segmentBytes })).close();
    const before = counts();
    for (let i = 0; i < 3; i++) await (await open(folder.path, { segmentBytes })).close();
    await until(() => counts().every((count, i) => count <= Number(before[i])));
  });

  test("gets errors of the log's thread with their call and the file's current name", async (t) => {
    using folder = new TemporaryDirectory();
    const disk = await new NodeFileSystem().openLogDisk(folder.path);
    t.after(() => disk.close());
    fs.writeFileSync(`${folder.path}/spare`, Buffer.alloc(4_096));
    const file = await disk.open(`${folder.path}/spare`, 0);
    await disk.rename(`${folder.path}/spare`, `${folder.path}/segment`);
    for (const call of ["pwrite", "fdatasync"] as const) {
      shim.set([{ call, fault: "ENOSPC", part: "/segment" }]);
      const error = await file.append(Buffer.alloc(8), 0, true)?.catch((thrown: unknown) => thrown);
      assert.match(String(error), /ENOSPC.*\/segment'$/);
      assert.equal(mayRepeatWrite(error), call === "pwrite");
    }
    await assert.rejects(disk.unlink(`${folder.path}/spare`), { code: "ENOENT" });
  });
});
