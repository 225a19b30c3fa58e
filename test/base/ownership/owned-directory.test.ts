/** The ownership of a data directory. Tests with real processes are in test/processes/. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { systemError } from "../../../src/base/errors.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { limits } from "../../../src/base/limits.ts";
import { listenAt, probe } from "../../../src/base/ownership/local-socket.ts";
import { type LockOptions, OwnedDirectory } from "../../../src/base/ownership/owned-directory.ts";
import { ownerLine, thisProcess } from "../../../src/base/ownership/owner.ts";
import { lockForReading, userOfDirectory } from "../../../src/base/ownership/read-lock.ts";
import { until } from "../../support/checks.ts";
import { replaceFileCall } from "../../support/file-calls.ts";

const timing = { ownerCheckMs: 10, ownerHeartbeatMs: 20, ownerSilenceMs: 200 };
const run = "0123456789abcdef";

let [root, data] = ["", ""];
let notes: string[] = [];
let losses: string[] = [];
let locks: OwnedDirectory[] = [];

const listener = {
  note: (text: string): void => void notes.push(text),
  lost: (error: Error): void => void losses.push(error.message),
};

async function take(options: LockOptions = {}): Promise<OwnedDirectory> {
  const lock = await OwnedDirectory.take(data, { listener, timing, isShared: true, ...options });
  locks.push(lock);
  return lock;
}

/** The record of a process in another container, which has no `flock`. */
function writeRival(name: string, changes: object = {}, beats = 0): void {
  const rival = {
    ...thisProcess(data, "linux", false),
    pid: 7,
    host: "web-1",
    network: "other",
    processes: "other",
    run,
  };
  const flag = fs.existsSync(`${data}/${name}`) ? "r+" : "a";
  fs.writeFileSync(`${data}/${name}`, ownerLine({ ...rival, ...changes }, beats), { flag });
}

/** Resolves with a function that leaves the socket behind, as a kill does. */
async function listenAsRival(name: string): Promise<() => void> {
  const server = await listenAt(`${data}/bound`, (socket) => socket.destroy());
  fs.renameSync(`${data}/bound`, `${data}/${name}`);
  return () => void server.close();
}

function names(): string[] {
  return fs.readdirSync(data).map((name) => name.replace(/[\da-f]{16}/, "RUN"));
}

const contents = (): string[] =>
  fs.existsSync(data)
    ? names().map((name) => name + fs.readFileSync(`${data}/${name}`, "utf8"))
    : [];

function onNetworkVolume(t: TestContext): void {
  replaceFileCall<object>(t, "statfsSync", (real) => ({ ...real(), type: 0x6969 }));
  let ino = 0n;
  replaceFileCall<object>(t, "statSync", (real) => Object.assign(real(), { ino: ++ino }));
}

const inUse = { code: "DATALOCKED", message: /is in use by process 7 on web-1, since 20/ };

suite("the ownership of a data directory", { skip: process.platform !== "linux" }, () => {
  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "truba-"));
    fs.mkdirSync((data = `${root}/data`));
    [notes, losses, locks] = [[], [], []];
  });
  afterEach(() => {
    for (const lock of locks) lock.release();
    fs.rmSync(root, { recursive: true, force: true });
  });

  test("others learn who the owner is, and only the highest claim stays", async () => {
    const lock = await take();
    await assert.rejects(take(), { code: "DATALOCKED", message: /in use by this process, since/ });
    assert.match(String(await userOfDirectory(data)), /in use by this process/);
    lock.release();
    (await take()).release();
    assert.equal(await userOfDirectory(data), undefined);
    assert.deepEqual([names(), notes], [["owner.2"], []]);
  });

  test("deleting its files does not release the system lock", async () => {
    await take();
    for (const name of fs.readdirSync(data)) fs.rmSync(join(data, name));
    await assert.rejects(take(), { code: "DATALOCKED" });
  });

  for (const kind of ["written", "still empty"])
    test(`a claim that is ${kind} holds without heartbeats until its socket refuses`, async () => {
      const kill = await listenAsRival(`owner.4.${run}`);
      if (kind === "written") writeRival("owner.4");
      else fs.writeFileSync(`${data}/owner.4`, "");
      await assert.rejects(take(), { code: "DATALOCKED" });
      await assert.rejects(lockForReading(data, listener.note), { code: "DATALOCKED" });
      kill();
      await take();
      assert.deepEqual([names(), notes], [["owner.5", "owner.5.RUN"], []]);
    });

  for (const [name, changes] of [
    ["owner.4", {}],
    ["owner.json", { local: undefined }],
  ] as const)
    test(`without a socket, the heartbeat in ${name} decides`, async () => {
      let beats = 0;
      writeRival(name, changes);
      const timer = setInterval(() => writeRival(name, changes, ++beats), 30);
      await assert.rejects(take(), inUse).finally(() => clearInterval(timer));
      (await take()).release();
      assert.match(
        notes.splice(0).join("\n"),
        /has left no socket or lock that proves its end; waiting up to 0.2 s.*\n.*taking over/,
      );
      await take();
      assert.deepEqual(notes, []);
    });

  for (const [where, changes] of [
    ["on another machine", { local: false, system: true, boot: "other" }],
    ["on another mount", { local: false, system: true, device: "other" }],
  ] as const)
    test(`neither a refusing socket nor the system lock proves the end of an owner ${where}`, async () => {
      (await listenAsRival(`owner.1.${run}`))();
      writeRival("owner.1", changes);
      await take();
      assert.match(notes.join(), /another machine or mount; waiting/);
    });

  test("it does not wait for a former holder of the system lock, a copied claim or rubbish", async () => {
    writeRival("owner.1", { system: true, boot: "earlier" });
    (await take()).release();
    writeRival("owner.3", { inode: "1" });
    (await take()).release();
    for (const [at, rubbish] of ["", "{", "null", "\0".repeat(512)].entries()) {
      for (const name of [`owner.${at + 1}0`, "owner.json"])
        fs.writeFileSync(`${data}/${name}`, rubbish);
      (await take()).release();
    }
    assert.deepEqual(notes, []);
  });

  test("in one PID namespace, the process shows whether an owner without a socket is alive", async () => {
    const { pid, processes } = thisProcess(data, "linux", true);
    const descriptor = fs.openSync(`${data}/owner.1`, "w");
    writeRival("owner.1", { pid, processes, descriptor });
    await assert.rejects(take(), { code: "DATALOCKED" }).finally(() => fs.closeSync(descriptor));
    writeRival("owner.1", { pid: 2 ** 22 + 1, processes, descriptor });
    await take();
    assert.deepEqual(notes, []);
  });

  test("the lock sockets prove nothing about an owner with another version of Node.js", async () => {
    writeRival("owner.1", { network: thisProcess(data, "linux", true).network, runtime: "other" });
    await take();
    assert.match(notes.join(), /waiting up to/);
  });

  test("a claimant that died before it could yield does not hide the owner", async () => {
    const kill = await listenAsRival(`owner.1.${run}`);
    writeRival("owner.1");
    writeRival("owner.2", { pid: 8, system: true, run: "f".repeat(16) });
    await assert.rejects(take(), inUse).finally(kill);
  });

  test("another user's claim is an error, or in our own data must fall silent first", async (t) => {
    writeRival("owner.1");
    replaceFileCall(t, "readFileSync", (real, path) => {
      if (String(path).endsWith("owner.1")) throw systemError("EACCES", String(path));
      return real();
    });
    await assert.rejects(take(), { code: "EACCES" });
    fs.writeFileSync(`${data}/node.json`, "");
    const timer = setInterval(() => writeRival("owner.1"), 30);
    await assert.rejects(take(), { code: "DATALOCKED" }).finally(() => clearInterval(timer));
    await take();
  });

  test("a Mac that has changed its name does not wait for itself", async (t) => {
    replaceFileCall<object>(t, "statSync", (real) =>
      Object.assign(real(), { dev: fs.lstatSync(root).dev }),
    );
    const host = `${hostname()}.home`;
    writeRival("owner.1", { system: true, host, boot: host });
    writeRival("owner.json", { system: true, host, boot: host, local: undefined });
    await take({ platform: "darwin" });
    assert.deepEqual(notes, []);
  });

  for (const [what, rival] of [
    ["takes the same number", "owner.5"],
    ["has a higher number", "owner.6"],
    ["owns a new directory at the path", "owner.1"],
    ["has rewritten the former claim", "owner.4"],
  ] as const)
    test(`a claimant that pauses yields to a rival that ${what}`, async (t) => {
      writeRival("owner.4", { released: true });
      writeRival("owner.json", { system: true, local: undefined });
      replaceFileCall(t, "openSync", (real, _, flags) => {
        if (flags === "wx") {
          fs.rmSync(`${data}/owner.4`);
          writeRival(rival);
        }
        return real();
      });
      await assert.rejects(take(), inUse);
      assert.deepEqual(names(), [rival, "owner.json"]);
      assert.notEqual(fs.statSync(`${data}/owner.json`).size, 0);
    });

  test("the holder of flock has no socket until a process without it has come, and restores it", async () => {
    await take({ isShared: false });
    fs.cpSync(data, `${root}/copy`, { recursive: true });
    fs.writeFileSync(`${data}/owner.no-flock`, "");
    for (let round = 0; round < 2; round++) {
      await until(() => names().includes("owner.1.RUN"));
      const socket = `${data}/${fs.readdirSync(data)[1]}`;
      assert.equal(await probe(socket), "listening");
      fs.rmSync(socket);
    }
  });

  test("a disk that cannot take a new file can still be locked", async (t) => {
    replaceFileCall(t, "openSync", (real, path, flags) => {
      if (flags === "wx") throw systemError("ENOSPC", String(path));
      return real();
    });
    await assert.rejects(take(), { code: "DISKFULL" });
    writeRival("owner.1", { released: true });
    (await take()).release();
    assert.deepEqual([names(), notes], [["owner.2"], []]);
    fs.linkSync(`${data}/owner.2`, `${data}/owner.3`);
    replaceFileCall(t, "linkSync", (_, path) => {
      throw systemError("ENOSPC", String(path));
    });
    assert.ok((await take()).isHeld);
    assert.match(notes.join(), /waiting up to/, "another claimant may have made that link");
    await assert.rejects(take(), { message: /in use by this process/ });
  });

  const changes: Record<string, () => void> = {
    "was deleted or moved": () => fs.renameSync(data, `${root}/old`),
    "was replaced": () => {
      fs.renameSync(data, `${root}/old`);
      fs.cpSync(`${root}/old`, data, { recursive: true });
    },
    "has lost its file owner.1": () => fs.rmSync(`${data}/owner.1`),
    "was taken over by process 7": () => {
      writeRival("owner.2");
      fs.rmSync(`${data}/owner.1`);
    },
  };
  for (const [reason, change] of Object.entries(changes))
    for (const isLocal of [true, false])
      test(`once a directory ${isLocal ? "" : "with changing inodes "}${reason}, the owner touches nothing`, async (t) => {
        if (!isLocal) onNetworkVolume(t);
        const [a, b] = [`${data}/a`, `${data}/b`];
        const calls = (files: NodeFileSystem, file = files.openSync(a, "create")) => ({
          file,
          each: [
            () => files.openSync(b, "create"),
            () => files.openSync(a, "write"),
            () => files.openSync(a, "read"),
            () => files.makeDirectorySync(b),
            () => files.renameSync(a, b),
            () => files.rename(a, b),
            () => files.unlinkSync(a),
            () => files.unlink(a),
            () => file.syncDataSync(),
            () => file.syncData(),
          ],
        });
        for (let at = 0, count = 1; at < count; at++) {
          fs.rmSync(root, { recursive: true });
          fs.mkdirSync(data, { recursive: true });
          const files = new NodeFileSystem();
          const lock = await files.lock(data, listener);
          const { file, each } = calls(files);
          count = each.length;
          await file.syncData();
          await sleep(limits.ownerSyncCheckMs + 3);
          change();
          const before = contents();
          const lost = { code: "DATALOCKED", message: new RegExp(isLocal ? reason : "") };
          await assert.rejects(async () => each[at]?.(), lost);
          assert.throws(() => file.writeSync(Buffer.from("late"), 0), lost);
          lock.release();
          file.closeSync();
          assert.throws(() => files.unlinkSync(a), lost);
          assert.deepEqual([contents(), losses.length], [before, at + 1]);
        }
      });

  test("a former owner may read the directory, but not change it", async () => {
    const files = new NodeFileSystem();
    (await files.lock(data)).release();
    files.openSync(`${data}/owner.1`, "read").closeSync();
    assert.throws(() => files.unlinkSync(`${data}/owner.1`), /has been released/);
  });

  test("an owner that wakes from a pause looks for its claim before it writes", async (t) => {
    const lock = await take();
    fs.rmSync(`${data}/owner.1`);
    const laterMs = Date.now() + 30_000;
    t.mock.method(Date, "now", () => laterMs);
    assert.throws(() => lock.checkAfterPause(), { code: "DATALOCKED" });
  });

  test("a reader changes nothing, and learns of an owner that its locks did not keep out", async () => {
    const lock = await lockForReading(data, listener.note);
    await assert.rejects(take(), { code: "DATALOCKED" });
    lock.check();
    assert.deepEqual(names(), []);
    writeRival("owner.1");
    assert.throws(() => lock.check(), /opened by another process/);
    lock.release();
  });

  test("it excludes, and is excluded by, an earlier version that locks with an abstract socket", async () => {
    const name = `\0truba-${createHash("sha256").update(fs.realpathSync(data)).digest("hex")}`;
    const earlier = createServer().listen(name);
    await once(earlier, "listening");
    await assert.rejects(take(), { message: /in use by a process that runs an earlier/ });
    earlier.close();
    await take();
    const [error] = await once(createServer().listen(name), "error");
    assert.match(String(error), /EADDRINUSE/);
  });

  test("it yields to a running owner of version 0.6.0, and writes no owner.json itself", async () => {
    (await take()).release();
    assert.ok(!names().includes("owner.json"));
    writeRival("owner.json", { local: undefined });
    const kill = await listenAsRival("truba.sock");
    await assert.rejects(take(), inUse).finally(kill);
  });

  test("the start of an upgrade's day passes to the next owner, unless it has another version", async () => {
    const noteOfNext = async (change?: (claim: string) => string) => {
      const path = `${data}/${must(names().find((name) => /^owner\.\d+$/.test(name)))}`;
      if (change) fs.writeFileSync(path, change(fs.readFileSync(path, "utf8")));
      const next = await take();
      next.release();
      return next.newSinceMs;
    };
    const lock = await take();
    lock.newSinceMs = 1_234;
    lock.release();
    assert.deepEqual([await noteOfNext(), await noteOfNext()], [1_234, 1_234]);
    assert.equal(await noteOfNext((claim) => claim.replace('"level":6', '"level":7')), undefined);
    assert.equal(await noteOfNext(), undefined);
  });
});
