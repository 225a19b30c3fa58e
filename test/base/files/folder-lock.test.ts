/**
 * Locking of a data directory. Tests with real processes are in test/processes/handover.test.ts.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { lockFolder, userOfFolder } from "../../../src/base/files/folder-lock.ts";
import { claimFolder } from "../../../src/base/files/folder-owner.ts";
import { until } from "../../checks.ts";

const paces = { beatMs: 20, silentMs: 400, settleMs: 20 };

let folder = "";
let notes: string[] = [];
let losses: string[] = [];

const listener = {
  note: (text: string): void => void notes.push(text),
  lost: (error: Error): void => void losses.push(error.message),
};

/** Claims the directory without file locks, as on a network volume or without `flock`. */
function claim(changes: { system?: boolean } = {}): Promise<() => void> {
  return claimFolder({
    directory: folder,
    platform: "linux",
    system: false,
    listener,
    paces,
    ...changes,
  });
}

function owner(): Record<string, unknown> {
  return JSON.parse(fs.readFileSync(`${folder}/owner.json`, "utf8")) as Record<string, unknown>;
}

function writeOwner(changes: object): void {
  const text = JSON.stringify({ ...owner(), ...changes });
  fs.writeFileSync(`${folder}/owner.json`, `${text.padEnd(511)}\n`);
}

suite("the data directory lock", { skip: process.platform !== "linux" }, () => {
  beforeEach(() => {
    folder = fs.mkdtempSync(join(tmpdir(), "truba-folder-"));
    [notes, losses] = [[], []];
  });
  afterEach(() => fs.rmSync(folder, { recursive: true, force: true }));

  test("names the lock's owner to rejected processes and to read-only commands", async () => {
    const lock = await lockFolder(folder);
    const told = /is in use by this process, since 20\d\d-/;
    await assert.rejects(lockFolder(folder), { code: "DATALOCKED", message: told });
    writeOwner({ pid: 7, host: "web-1" });
    await assert.rejects(lockFolder(folder), { message: /in use by process 7 on web-1, since 20/ });
    assert.match((await userOfFolder(folder)) ?? "", /in use by process 7 on web-1/);
    lock.release();
    const before = fs.readdirSync(folder);
    assert.equal(await userOfFolder(folder), undefined);
    assert.deepEqual(fs.readdirSync(folder), before);
  });

  test("keeps the directory locked after its files are deleted", async () => {
    const lock = await lockFolder(folder);
    for (const name of fs.readdirSync(folder)) fs.rmSync(join(folder, name));
    await assert.rejects(lockFolder(folder), { code: "DATALOCKED" });
    lock.release();
  });

  test("excludes, and is excluded by, an earlier version that locks with an abstract socket", async () => {
    const name = `\0truba-${createHash("sha256").update(fs.realpathSync(folder)).digest("hex")}`;
    const earlier = createServer().listen(name);
    await once(earlier, "listening");
    await assert.rejects(lockFolder(folder), {
      message: /in use by a process that runs an earlier/,
    });
    earlier.close();
    const lock = await lockFolder(folder);
    const late = createServer().listen(name);
    const [error] = await once(late, "error");
    assert.match(String(error), /EADDRINUSE/);
    lock.release();
  });

  test("an owner on another machine keeps the directory while it writes heartbeats", async () => {
    const release = await claim();
    // Simulates the heartbeats of an owner on another machine.
    let beats = 1_000;
    writeOwner({ network: "another" });
    const alive = setInterval(() => writeOwner({ network: "another", beats: beats++ }), 30).unref();
    await assert.rejects(claim(), { code: "DATALOCKED" });
    clearInterval(alive);
    assert.match(notes.join("\n"), /last used by .*waiting up to 0.4 s for its heartbeat/);
    release();
  });

  test("a silent remote owner loses the directory, and a displaced owner is notified", async () => {
    const release = await claim();
    const first = owner();
    release();
    // The other machine hangs and leaves its owner file in place.
    fs.writeFileSync(`${folder}/owner.json`, JSON.stringify({ ...first, network: "another" }));
    const second = await claim();
    assert.match(notes.join("\n"), /no heartbeat from .*; taking over/);
    assert.deepEqual(losses, []);
    writeOwner({ run: "a third one", pid: 9, host: "web-9" });
    await until(() => losses.length > 0, "the loss is reported");
    assert.match(losses[0] ?? "", /was taken over by process 9 on web-9/);
    second();
    assert.equal(owner()["pid"], 9, "the new owner's file is not removed");
  });

  test("claims a cleanly released directory without waiting", async () => {
    (await claim())();
    (await claim())();
    assert.deepEqual(notes, []);
  });

  test("with a file lock on a local disk, ignores a stale or corrupt owner file", async () => {
    (await lockFolder(folder)).release();
    const release = await claim({ system: true });
    const left = fs.readFileSync(`${folder}/owner.json`);
    release();
    fs.writeFileSync(`${folder}/owner.json`, left);
    for (const rubbish of [left, "{", "null", "\0".repeat(512)]) {
      fs.writeFileSync(`${folder}/owner.json`, rubbish);
      (await lockFolder(folder, { listener, paces })).release();
    }
    assert.deepEqual(notes, []);
  });
});
