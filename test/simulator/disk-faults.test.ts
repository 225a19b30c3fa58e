/** The simulated disk's faults, memory use, latency and checks of the file contract. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { loseAll } from "../../simulator/crash-chooser.ts";
import { get, put } from "../contract/file-system.ts";
import { newDisk } from "../wal/wal-disk.ts";

suite("errors of the simulated disk", () => {
  test("a failed sync marks the writes clean, so a later sync does not make them durable", () => {
    const { files } = newDisk();
    put(files, "/data/a", "first");
    const handle = files.openSync("/data/a", "write");
    handle.syncDataSync();
    files.syncDirectorySync("/data");
    handle.writeSync(Buffer.from("SECOND"), 0);
    files.fail({ on: "sync", code: "EIO" });
    assert.throws(() => handle.syncDataSync(), { code: "EIO" });
    handle.syncDataSync();
    assert.equal(get(files, "/data/a"), "SECOND");
    handle.writeSync(Buffer.from("!"), 5);
    handle.syncDataSync();
    files.crash(loseAll);
    assert.equal(Buffer.from(files.contents("/data/a")).toString(), "first!".slice(0, 5) + "!");
  });

  test("data that is rewritten after a failed sync becomes durable with the next sync", async () => {
    const { clock, files } = newDisk();
    put(files, "/data/a", "first");
    const handle = files.openSync("/data/a", "write");
    files.syncDirectorySync("/data");
    files.fail({ on: "sync", code: "EIO" });
    await assert.rejects(clock.drive(handle.syncData()), { code: "EIO" });
    handle.writeSync(Buffer.from("first"), 0);
    await clock.drive(handle.syncData());
    files.crash(loseAll);
    assert.equal(Buffer.from(files.contents("/data/a")).toString(), "first");
  });

  test("a full disk writes what fits and throws ENOSPC; a deleted file frees space when closed", () => {
    const { files } = newDisk({ capacityBytes: 10_000 });
    put(files, "/data/a", "x".repeat(6_000));
    assert.equal(files.freeBytesSync("/data"), 4_000);
    const handle = files.openSync("/data/b", "create");
    assert.throws(() => handle.writeSync(Buffer.alloc(5_000, 1), 0), { code: "ENOSPC" });
    assert.equal(handle.sizeSync(), 4_000);
    assert.equal(files.freeBytesSync("/data"), 0);
    handle.writeSync(Buffer.alloc(4_000, 2), 0);
    assert.throws(() => files.openSync("/data/c", "create"), { code: "ENOSPC" });
    assert.throws(() => files.openSync("/data/a", "create"), { code: "EEXIST" });
    const open = files.openSync("/data/a", "read");
    files.unlinkSync("/data/a");
    assert.equal(files.freeBytesSync("/data"), 0);
    open.closeSync();
    assert.equal(files.freeBytesSync("/data"), 6_000);
    handle.writeSync(Buffer.alloc(1_000, 1), 4_000);
    files.capacityBytes = 3_000;
    assert.equal(files.freeBytesSync("/data"), 0);
    handle.writeSync(Buffer.alloc(5_000, 3), 0);
    assert.throws(() => handle.writeSync(Buffer.alloc(1), 5_000), { code: "ENOSPC" });
  });

  test("injected errors match the given operation, path, range and count", () => {
    const { files } = newDisk();
    put(files, "/data/a", "0123456789");
    put(files, "/data/b", "0123456789");
    files.fail({ on: "read", code: "EIO", path: "/data/a", range: { start: 4, end: 6 }, times: 2 });
    const [a, b] = [files.openSync("/data/a", "read"), files.openSync("/data/b", "read")];
    const two = Buffer.alloc(2);
    assert.equal(b.readSync(two, 4), 2);
    assert.equal(a.readSync(two, 2), 2);
    assert.equal(a.readSync(two, 6), 2);
    assert.throws(() => a.readSync(two, 3), { code: "EIO" });
    assert.throws(() => a.readSync(two, 5), { code: "EIO" });
    assert.equal(a.readSync(two, 4), 2);
    files.fail({ on: "create", code: "EMFILE", path: /\/c$/, skip: 1, times: Infinity });
    put(files, "/data/d", "");
    put(files, "/data/c", "");
    files.unlinkSync("/data/c");
    assert.throws(() => files.openSync("/data/c", "create"), { code: "EMFILE" });
    assert.throws(() => files.openSync("/data/c", "create"), { code: "EMFILE" });
    files.clearFaults();
    put(files, "/data/c", "");
  });
});

suite("corruption of stored files", () => {
  test("bit flips, overwrites, truncations and lost files persist across a power loss", () => {
    const { files } = newDisk();
    for (const name of ["flip", "bytes", "cut", "lost"]) put(files, `/data/${name}`, "abcdef");
    for (const name of ["flip", "bytes", "cut", "lost"]) {
      const handle = files.openSync(`/data/${name}`, "write");
      handle.syncDataSync();
      handle.closeSync();
    }
    files.syncDirectorySync("/data");
    files.flipBit("/data/flip", 1, 5);
    files.overwrite("/data/bytes", 2, Buffer.from("--"));
    files.truncateFile("/data/cut", 2);
    files.loseFile("/data/lost");
    for (const life of ["before", "after"]) {
      assert.deepEqual(files.listSync("/data"), ["bytes", "cut", "flip"], life);
      assert.equal(get(files, "/data/flip"), "aBcdef", life);
      assert.equal(get(files, "/data/bytes"), "ab--ef", life);
      assert.equal(get(files, "/data/cut"), "ab", life);
      files.crash(loseAll);
      files.restart();
    }
  });
});

suite("memory use of the simulated disk", () => {
  test("64 MiB of zeros use no memory, and a record among them uses one page", () => {
    const { files } = newDisk();
    const handle = files.openSync("/data/segment", "create");
    const zeros = Buffer.alloc(1_048_576);
    for (let mebibyte = 0; mebibyte < 64; mebibyte++) {
      handle.writeSync(zeros, mebibyte * 1_048_576);
    }
    handle.syncDataSync();
    assert.equal(handle.sizeSync(), 67_108_864);
    assert.equal(files.storedPages, 0);
    handle.writeSync(Buffer.from("record"), 5_000_000);
    assert.equal(files.storedPages, 1);
    handle.writeSync(zeros, 4_500_000);
    assert.equal(
      files.contents("/data/segment").some((byte) => byte !== 0),
      false,
    );
  });

  test("a clone and its original do not see each other's writes, synced or not", () => {
    const { files } = newDisk();
    put(files, "/data/a", "abc");
    files.openSync("/data/a", "write").syncDataSync();
    files.syncDirectorySync("/data");
    const clone = files.clone();
    const again = clone.clone();
    files.openSync("/data/a", "write").writeSync(Buffer.from("1"), 0);
    clone.openSync("/data/a", "write").writeSync(Buffer.from("2"), 1);
    clone.openSync("/data/a", "write").syncDataSync();
    files.renameSync("/data/a", "/data/b");
    assert.equal(get(files, "/data/b"), "1bc");
    assert.equal(get(clone, "/data/a"), "a2c");
    assert.equal(get(again, "/data/a"), "abc");
    files.crash(loseAll);
    clone.crash(loseAll);
    assert.equal(Buffer.from(files.contents("/data/a")).toString(), "abc");
    assert.equal(Buffer.from(clone.contents("/data/a")).toString(), "a2c");
  });
});

suite("latency of the simulated disk", () => {
  test("a synchronous sync advances the clock, and an asynchronous sync waits for it", async () => {
    const { clock, files } = newDisk({ latencyMs: ({ kind }) => (kind === "sync" ? 8 : 0) });
    put(files, "/data/a", "abc");
    const handle = files.openSync("/data/a", "write");
    handle.syncDataSync();
    assert.equal(clock.monotonicMs(), 8);
    await clock.drive(handle.syncData());
    assert.equal(clock.monotonicMs(), 16);
    await clock.drive(handle.write(Buffer.from("d"), 3));
    assert.equal(clock.monotonicMs(), 16);
  });

  test("an asynchronous sync does not cover writes made while it is in progress", async () => {
    const { clock, files } = newDisk({ latencyMs: () => 8 });
    put(files, "/data/a", "abc");
    files.syncDirectorySync("/data");
    const [one, other] = [files.openSync("/data/a", "write"), files.openSync("/data/a", "write")];
    const sync = one.syncData();
    other.writeSync(Buffer.from("XYZ"), 0);
    await clock.drive(sync);
    files.crash(loseAll);
    assert.equal(Buffer.from(files.contents("/data/a")).toString(), "abc");
  });
});

suite("contract checks of the simulated disk", () => {
  test("rejects overlapping calls on one handle, unless all are reads", async () => {
    const { clock, files } = newDisk();
    put(files, "/data/a", "abc");
    const handle = files.openSync("/data/a", "write");
    const overlap = /overlap/;
    const write = handle.write(Buffer.from("x"), 0);
    assert.throws(() => handle.readSync(Buffer.alloc(1), 0), overlap);
    await assert.rejects(handle.syncData(), overlap);
    assert.throws(() => handle.closeSync(), /closed during a call/);
    await clock.drive(write);
    const reads = [handle.read(Buffer.alloc(1), 0), handle.read(Buffer.alloc(1), 1)];
    assert.throws(() => handle.writeSync(Buffer.from("y"), 0), overlap);
    await clock.drive(Promise.all(reads));
    handle.writeSync(Buffer.from("y"), 0);
    handle.closeSync();
  });

  test("detects a buffer that is modified before its write completes", async () => {
    const { clock, files } = newDisk();
    const handle = files.openSync("/data/a", "create");
    const bytes = Buffer.from("abc");
    const write = handle.write(bytes, 0);
    bytes[0] = 0;
    await assert.rejects(clock.drive(write), /changed while the file system owned it/);
  });
});
