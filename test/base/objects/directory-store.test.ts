/** What a store in a directory does beyond the contract. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { promises as fs, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { systemError } from "../../../src/base/errors.ts";
import { LogThread } from "../../../src/base/files/log-thread.ts";
import { limits } from "../../../src/base/limits.ts";
import { openStore } from "../../../src/base/objects/open-store.ts";
import { StoreThread } from "../../../src/base/objects/store-thread.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { callsOf, keysOf } from "../../contract/object-store.ts";
import { Gate } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const clock = new SystemClock();
const bytes = Buffer.from("one");
const posix = { skip: process.platform === "win32" && "needs POSIX files" };

test("only create makes files, which are private and whose names are synced", posix, async (t) => {
  using folder = new TemporaryDirectory();
  const store = openStore({ url: join(folder.path, "a") }, clock);
  for (const call of callsOf(store).slice(1)) await call();
  assert.deepEqual(await fs.readdir(folder.path), []);
  const { mock } = t.mock.method(LogThread.prototype, "syncDirectory");
  await store.create("log/1", bytes);
  const synced = mock.calls.map((call) => relative(folder.path, call.arguments[0]));
  assert.deepEqual([...new Set(synced)], ["", "a", "a/log"]);
  const paths = await fs.readdir(folder.path, { recursive: true });
  assert.deepEqual(paths.toSorted(), ["a", "a/.incomplete", "a/log", "a/log/1"]);
  for (const path of paths) assert.equal((await fs.stat(join(folder.path, path))).mode & 0o77, 0);
});

test("foreign files and a nested archive are neither listed nor deleted", async () => {
  using folder = new TemporaryDirectory();
  const store = openStore({ url: folder.path }, clock);
  const nested = openStore({ url: join(folder.path, "log", "2") }, clock);
  for (const each of [store, nested]) await each.create("log/1", bytes);
  await fs.writeFile(join(folder.path, "log", ".DS_Store"), "");
  await store.delete("log/2");
  for (const each of [store, nested]) assert.deepEqual(await keysOf(each, "log"), ["log/1"]);
});

test("the leftover of a killed writer is removed once it is old", async () => {
  using folder = new TemporaryDirectory();
  const time = new SimulatedClock();
  time.jumpWall(Date.now() - time.wallMs());
  const drafts = join(folder.path, ".incomplete");
  await fs.mkdir(drafts);
  for (const name of [randomUUID(), "notes"]) await fs.writeFile(join(drafts, name), bytes);
  const store = openStore({ url: folder.path }, time);
  await store.create("log/1", bytes);
  assert.equal((await fs.readdir(drafts)).length, 2);
  time.advance(2 * limits.storeDraftMaxMs);
  await store.create("log/2", bytes);
  assert.deepEqual(await fs.readdir(drafts), ["notes"]);
});

test("a long listing is in order, and lets other tasks run", async () => {
  using folder = new TemporaryDirectory();
  const store = openStore({ url: folder.path }, clock);
  const keys = Array.from({ length: 8_500 }, (_, at) => `log/${at}`);
  await fs.mkdir(join(folder.path, "log"));
  for (const key of keys) writeFileSync(join(folder.path, key), "");
  const listed: string[] = [];
  let countAtTurn = Infinity;
  const note = (): void => void (countAtTurn = listed.length);
  for await (const key of store.list("log")) if (listed.push(key) === 1) clock.soon(note);
  assert.deepEqual(listed, keys.toSorted());
  assert.ok(countAtTurn < keys.length);
});

test("a path that is a file, and an oversized object, are refused", posix, async () => {
  using folder = new TemporaryDirectory();
  const store = openStore({ url: folder.path }, clock);
  await store.create("log/1", bytes);
  const url = join(folder.path, "log", "1");
  for (const call of callsOf(openStore({ url }, clock)))
    await assert.rejects(call, {
      code: "BADCONFIG",
      message: /a file is in the place of a directory/,
    });
  await fs.truncate(url, limits.archiveObjectMaxBytes + 1);
  await assert.rejects(store.get("log/1"), { code: "BADCONFIG", message: /67,108,864 bytes/ });
});

test("a failed write names its cause, and leaves no file", async (t) => {
  using folder = new TemporaryDirectory();
  const store = openStore({ url: folder.path }, clock);
  const { mock } = t.mock.method(StoreThread.prototype, "write");
  for (const [cause, code, message] of [
    ["ENOSPC", "NOCONNECTION", /its disk is full/],
    ["EIO", "NOCONNECTION", /EIO/],
    ["EACCES", "BADCONFIG", /permission is denied/],
    ["EROFS", "BADCONFIG", /read-only/],
  ] as const) {
    mock.mockImplementationOnce(async (path) => {
      await fs.writeFile(path, "o");
      throw systemError(cause, "write");
    });
    await assert.rejects(store.create("log/1", bytes), { code, message });
  }
  assert.deepEqual(await fs.readdir(join(folder.path, ".incomplete")), []);
  assert.equal(await store.create("log/1", bytes), true);
});

test("calls to a hung disk fail, and only two are under way", async (t) => {
  using folder = new TemporaryDirectory();
  const time = new SimulatedClock();
  const store = openStore({ url: folder.path }, time);
  const disk = new Gate();
  const { mock } = t.mock.method(StoreThread.prototype, "stat", () => disk.opened);
  const silent = { code: "NOCONNECTION", message: /has not answered for 120 s/ };
  for (let count = 0; count < 4; count++)
    await time.drive(assert.rejects(store.get("log/1"), silent), { maxMs: 200_000 });
  assert.equal(mock.callCount(), 2);
  mock.restore();
  const created = store.create("log/1", bytes);
  disk.open();
  assert.equal(await created, true);
});

test("the store's thread ends when it is idle, and starts again for the next call", async (t) => {
  using folder = new TemporaryDirectory();
  const time = new SimulatedClock();
  const store = openStore({ url: folder.path }, time);
  const { mock } = t.mock.method(LogThread.prototype, "stop");
  await store.create("log/1", bytes);
  assert.equal(mock.callCount(), 0);
  time.advance(limits.storeThreadIdleMaxMs);
  assert.equal(mock.callCount(), 1);
  assert.deepEqual(await store.get("log/1"), bytes);
  time.advance(limits.storeThreadIdleMaxMs);
});

test("a volume that was unmounted is an outage, and gets no objects in its place", async () => {
  using folder = new TemporaryDirectory();
  const url = join(folder.path, "archive");
  const store = openStore({ url }, clock);
  const gone = { code: "NOCONNECTION", message: /has disappeared; mount its volume/ };
  await store.create("log/1", bytes);
  await fs.rename(url, `${url}.away`);
  await assert.rejects(keysOf(store, "log"), gone);
  await assert.rejects(store.create("log/2", bytes), gone);
  await fs.mkdir(url);
  await assert.rejects(store.create("log/2", bytes), gone);
  assert.deepEqual(await keysOf(store, "log"), []);
  assert.equal(await store.create("log/1", bytes), true, "the writer knows that it is empty");
});
