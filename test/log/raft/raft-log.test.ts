/** The log over the WAL: restarts, and behaviour beyond the contract of `SharedLog`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { loseAll } from "../../../simulator/crash-chooser.ts";
import { decodeToken, encodeToken } from "../../../src/log/raft/log-token.ts";
import type { LogToken } from "../../../src/log/raft/log-token.ts";
import type { RaftLog } from "../../../src/log/raft/raft-log.ts";
import { batch, drain, put, textsOf, batchTexts } from "../../contract/shared-log.ts";
import { LogDisk, openDisk } from "./log-disk.ts";

const plenty = 1_048_576;

suite("RaftLog of one voter: a restart", () => {
  test("P1: a restart keeps committed entries and appends an empty entry of a new term", async () => {
    await using disk = await openDisk();
    const first = disk.log(1).status();
    for (let i = 0; i < 5; i++) put(disk.log(1), batch(i));
    await disk.settle();
    const before = disk.log(1).status();
    await disk.reopen();
    const entries = await disk.read(1);
    const after = disk.log(1).status();
    assert.ok(after.term > first.term);
    assert.equal(after.last, before.last + 1);
    assert.equal(after.committed, after.last);
    assert.deepEqual(textsOf(entries), batchTexts(5));
    assert.deepEqual(
      entries.filter((entry) => entry.batch.length === 0).map(({ position }) => position),
      [1, before.last + 1],
    );
  });

  test("P1: committed entries survive a power loss that drops all unsynced data", async () => {
    await using disk = await openDisk();
    for (let i = 0; i < 5; i++) put(disk.log(1), batch(i));
    await disk.settle();
    put(disk.log(1), batch(5));
    disk.files.failAfter(0);
    await disk.settle();
    disk.files.crash(loseAll);
    disk.files.restart();
    await disk.open();
    assert.deepEqual(textsOf(drain(disk.log(1), plenty)), batchTexts(5));
  });

  test("trimmed entries stay trimmed after a restart, and reading resumes after the checkpoint", async () => {
    await using disk = await openDisk();
    for (let i = 0; i < 8; i++) put(disk.log(1), batch(i));
    await disk.settle();
    drain(disk.log(1), plenty);
    disk.log(1).trim(4);
    await disk.reopen();
    const log = disk.log(1);
    assert.equal(log.status().first, 5);
    assert.throws(() => log.committed(plenty), { code: "DATADAMAGED" });
    log.readFrom(4);
    assert.deepEqual(textsOf(drain(log, plenty)), batchTexts(5, 3));
  });

  test("a trim records the term of its entry, even if an earlier process wrote that entry", async () => {
    await using disk = await openDisk();
    for (let i = 0; i < 3; i++) put(disk.log(1), batch(i));
    await disk.settle();
    const { term } = disk.log(1).status();
    await disk.reopen();
    await disk.read(1);
    disk.log(1).trim(2);
    await disk.settle();
    assert.deepEqual(disk.wal.group(1).trimmedTo, { index: 2, term });
    disk.log(1).trim(disk.log(1).status().last);
    await disk.settle();
    assert.equal(disk.wal.group(1).trimmedTo.term, disk.log(1).status().term);
  });

  test("a log reset survives a restart, and the log continues after it in a later term", async () => {
    await using disk = await openDisk();
    const { term } = disk.log(1).status();
    put(disk.log(1), batch(0));
    const token = encodeToken({ ...tokenOf(disk.log(1)), term: 7 });
    const reset = disk.log(1).resetTo(500, token);
    await disk.settle();
    await reset;
    assert.ok(disk.log(1).status().term > Math.max(term, 7));
    put(disk.log(1), batch(2));
    await disk.settle();
    await disk.reopen();
    assert.equal(disk.log(1).status().first, 501);
    disk.log(1).readFrom(500);
    assert.deepEqual(textsOf(await disk.read(1)), ["batch 2"]);
    assert.deepEqual(disk.wal.group(1).reset, { index: 500, term: 7, token });
  });

  test("before its replica leads, a log can be read but accepts no batch and writes nothing", async () => {
    await using disk = await openDisk();
    put(disk.log(1), batch(0));
    await disk.settle();
    await disk.close();
    await disk.openOnly();
    const log = disk.log(1);
    assert.equal(log.status().role, "follower");
    assert.equal(disk.wal.stagedRecords, 0);
    assert.deepEqual(textsOf(drain(log, plenty)), ["batch 0"]);
    assert.equal(log.append(batch(1))?.code, "NOTLEADER");
  });
});

suite("RaftLog of one voter: one disk for all logs of a node", () => {
  test("one sync commits the staged entries of all logs on a disk", async () => {
    const disk = new LogDisk();
    const groups = [0, 1, 2, 3];
    await disk.open(groups);
    let syncs = 0;
    disk.files.onOperation = ({ kind }) => {
      if (kind === "sync") syncs++;
    };
    for (const group of groups) put(disk.log(group), batch(group));
    await disk.settle();
    for (const group of groups) assert.equal(disk.log(group).status().committed, 2);
    assert.equal(syncs, 1);
    await disk.close();
  });

  test("a batch appended during a slow flush waits for the next flush", async () => {
    await using disk = await openDisk({ syncMs: 20 });
    const log = disk.log(1);
    // Slow syncs make the log use the thread pool.
    for (let i = 0; i < 8; i++) {
      put(log, batch(i));
      await disk.settle();
    }
    drain(log, plenty);
    put(log, batch(10));
    disk.logs.flush();
    assert.ok(disk.logs.busy, "this test needs a slow flush");
    put(log, batch(11));
    await disk.clock.advanceSettled(50);
    assert.deepEqual(textsOf(drain(log, plenty)), ["batch 10"]);
    await disk.settle();
    assert.deepEqual(textsOf(drain(log, plenty)), ["batch 11"]);
  });

  test("a reset during a slow flush becomes durable only with the next flush", async () => {
    await using disk = await openDisk({ syncMs: 20 });
    const log = disk.log(1);
    for (let i = 0; i < 8; i++) {
      put(log, batch(i));
      await disk.settle();
    }
    put(log, batch(10));
    disk.logs.flush();
    let durable = false;
    const reset = log.resetTo(900, log.status().token).then(() => {
      durable = true;
    });
    await disk.clock.advanceSettled(50);
    assert.equal(disk.logs.busy, false);
    assert.equal(durable, false);
    assert.equal(log.status().committed, 900);
    await disk.settle();
    await reset;
    assert.equal(disk.wal.group(1).reset?.index, 900);
  });

  test("P7: a disk error stops all logs", async () => {
    const disk = new LogDisk();
    await disk.open([1, 2]);
    disk.files.fail({ on: "sync", code: "EIO" });
    for (const group of [1, 2]) put(disk.log(group), batch(group));
    await disk.settle();
    for (const group of [1, 2]) {
      assert.equal(disk.log(group).status().role, "stopped");
      assert.equal(disk.log(group).append(batch(0))?.code, "STOPPED");
    }
    await disk.close();
  });

  test("rejects a batch larger than a segment and leaves no gap in the log", async () => {
    await using disk = await openDisk();
    const log = disk.log(1);
    assert.equal(log.append(Buffer.alloc(60_000))?.code, "TOOLARGE");
    assert.equal(put(log, batch(1)), 2);
    await disk.settle();
    assert.deepEqual(textsOf(drain(log, plenty)), ["batch 1"]);
  });
});

function tokenOf(log: RaftLog): LogToken {
  return decodeToken(log.status().token);
}
