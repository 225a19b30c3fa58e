/** Each row of the recovery table in docs/inside/wal-format.md, on disks with planted damage. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import {
  encodeSegmentHeader,
  kinds,
  recordHeaderBytes,
  restatedFlag,
  saltOf,
} from "../../src/wal/format.ts";
import {
  batchesOf,
  findingsOf,
  flip,
  forge,
  lastBatch,
  mustOpen,
  mustRefuse,
  pathOfSegment,
  zero,
} from "./damage.ts";
import {
  batch,
  commitOf,
  die,
  indexesAndOn,
  longLog,
  sealedLog,
  unsealedLog,
  pinnedLog,
} from "./logs-at-rest.ts";
import { copyOf, nodeId, openRun, segmentBytes, WalRun } from "./wal-disk.ts";

suite("P7: the rows of the recovery table", () => {
  test("row 1: accepts an intact batch, whether the log is sealed or not", async () => {
    for (const disk of [await sealedLog(), await unsealedLog()]) {
      const run = await mustOpen(disk, 2);
      assert.deepEqual(run.wal.group(4).hardState, { term: 3, votedFor: 1, commit: 0 });
      assert.deepEqual(await indexesAndOn(run), [1, 2, 3, 4]);
    }
  });

  test("row 2: treats zeros and stale bytes as the end of the log", async () => {
    const disk = await unsealedLog();
    const end = lastBatch(disk).offset + lastBatch(disk).bytes;
    // Records from the segment's previous use, as recycling leaves them.
    const stale = disk.files.contents(pathOfSegment(1)).slice(64, end);
    stale.fill(7, 32, 40);
    disk.files.overwrite(pathOfSegment(1), end, stale);
    assert.deepEqual(await indexesAndOn(await mustOpen(disk, 2)), [1, 2, 3, 4]);
  });

  test("row 3: rejects a log in which an erased batch precedes a later one", async () => {
    const disk = await sealedLog();
    const { offset, bytes } = batch(disk, 3);
    zero(disk, 1, offset, offset + bytes);
    const text = await mustRefuse(disk, 3);
    assert.match(text, new RegExp(`0000000000000001.wal at offset ${offset}: `));
    assert.match(text, /1 intact batch with 1 record is known to follow/);
  });

  test("row 4: discards trailing records without a commit record as an unfinished write", async () => {
    const whole = await unsealedLog();
    const last = lastBatch(whole);
    for (const cut of [last.offset + 64, last.offset + 200, last.offset + last.bytes - 8]) {
      const disk = copyOf(whole);
      zero(disk, 1, cut, last.offset + last.bytes);
      const run = await mustOpen(disk, 4);
      assert.equal(run.wal.group(4).hardState?.term, 1);
      assert.deepEqual(await indexesAndOn(run), [1, 2]);
    }
  });

  test("row 4: zeroes an unfinished write, so that a later start cannot take it for evidence", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = lastBatch(disk);
    // The first sector did not reach the disk, the rest did.
    zero(disk, 1, offset, offset + 100);
    const run = await openRun(disk);
    await die(run);
    const left = disk.files.contents(pathOfSegment(1)).subarray(offset, offset + bytes);
    assert.ok(left.every((byte) => byte === 0));
  });

  test("row 5: discards a last batch with a damaged record as an unfinished write", async () => {
    const whole = await unsealedLog();
    const last = lastBatch(whole);
    for (const damaged of last.records.flatMap(({ offset }) => [offset, offset + 58])) {
      const disk = copyOf(whole);
      flip(disk, 1, damaged);
      assert.deepEqual(await indexesAndOn(await mustOpen(disk, 5)), [1, 2]);
    }
  });

  test("row 6: rejects a damaged commit record before a later batch, and names the last record", async () => {
    const whole = await sealedLog();
    const commit = commitOf(batch(whole, 3));
    for (const damaged of [commit, commit + 17, commit + 52, commit + 60, commit + 150]) {
      const disk = copyOf(whole);
      flip(disk, 1, damaged);
      const text = await mustRefuse(disk, 6);
      assert.match(text, /3 records before it can be read, the last is entry of group 4, index 4/);
    }
  });

  test("row 7: rejects a damaged record before a later batch, and names it from its commit record", async () => {
    const whole = await sealedLog();
    const { records } = batch(whole, 3);
    for (const record of records) {
      for (const part of [0, 9, 20, 53, recordHeaderBytes]) {
        const disk = copyOf(whole);
        flip(disk, 1, record.offset + part);
        const text = await mustRefuse(disk, 7);
        const { group, index, term, offset } = record;
        assert.match(
          text,
          new RegExp(`group ${group}, index ${index}, term ${term}, at offset ${offset};`),
        );
      }
    }
  });

  test("row 7: a later record's header proves damage, even without its commit record", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = batch(disk, 3);
    const next = offset + bytes;
    forge(disk, { segment: 1, offset: next, sequence: 4 }, [
      { kind: kinds.entry, group: 4, index: 5, term: 3 },
    ]);
    zero(disk, 1, next + recordHeaderBytes, next + 400);
    const whole = copyOf(disk);
    assert.deepEqual(await indexesAndOn(await mustOpen(whole, 4)), [1, 2, 3, 4]);
    flip(disk, 1, offset + 8);
    assert.match(await mustRefuse(disk, 7), /acknowledged: later records follow it/);
  });

  test("row 7: rejects valid record headers that differ from the committed ones", async () => {
    const disk = await sealedLog();
    const { offset, sequence } = batch(disk, 3);
    const commit = commitOf(batch(disk, 3));
    const bytes = disk.files.contents(pathOfSegment(1)).slice(commit, commit + 400);
    // A second attempt at the batch: its records reached the disk, its commit record did not.
    const records = batch(disk, 3).records.map((record) => ({
      ...record,
      kind: record.kind === kinds.entry ? kinds.entry : kinds.hardState,
      term: record.term + 1,
      body: record.body ?? Buffer.from(`entry ${record.index}`),
    }));
    forge(disk, { segment: 1, offset, sequence }, records);
    disk.files.overwrite(pathOfSegment(1), commit, bytes);
    await mustRefuse(disk, 7);
  });

  test("row 8: rejects an intact batch with an unexpected sequence number", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = lastBatch(disk);
    for (const sequence of [3, 5, 2]) {
      const copy = copyOf(disk);
      forge(copy, { segment: 1, offset: offset + bytes, sequence }, []);
      const text = await mustRefuse(copy, 8);
      assert.match(text, new RegExp(`found batch ${sequence} where batch 4 was expected`));
    }
  });

  test("row 9: rejects records and segments from a newer Truba with DATAVERSION", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = lastBatch(disk);
    const at = offset + bytes;
    forge(disk, { segment: 1, offset: at, sequence: 4 }, [
      { kind: kinds.entry, group: 4, index: 5, term: 3 },
    ]);
    for (const [part, value] of [
      [4, 2],
      [5, 200],
    ] as const) {
      const copy = copyOf(disk);
      const header = Buffer.from(copy.files.contents(pathOfSegment(1)).slice(at, at + 56));
      header[part] = value;
      header.writeUInt32LE((checksum(header.subarray(0, 52)) ^ saltOf(nodeId)) >>> 0, 52);
      copy.files.overwrite(pathOfSegment(1), at, header);
      await mustRefuse(copy, 9, "DATAVERSION");
    }
    const newer = encodeSegmentHeader({ length: segmentBytes, id: 1, sequence: 0, nodeId });
    newer.writeUInt32LE(2, 8);
    newer.writeUInt32LE(checksum(newer.subarray(0, 60)), 60);
    disk.files.overwrite(pathOfSegment(1), 0, newer);
    await mustRefuse(disk, 9, "DATAVERSION");
  });

  test("row 10: rejects a log with a missing last segment or a damaged segment header", async () => {
    const whole = await longLog();
    const lost = copyOf(whole);
    lost.files.loseFile(pathOfSegment(3));
    assert.match(await mustRefuse(lost, 10), /0000000000000003.wal at offset 0/);
    for (const segment of [1, 2, 3]) {
      for (const offset of [0, 8, 12, 16, 24, 32, 60]) {
        const disk = copyOf(whole);
        flip(disk, segment, offset);
        assert.match(await mustRefuse(disk, 10), new RegExp(`000${segment}.wal at offset 0`));
      }
    }
  });

  test("row 11: turns a segment that was created but never linked into a spare", async () => {
    const disk = await unsealedLog();
    const spare = must(disk.files.paths().find((path) => path.includes("spare")));
    disk.files.renameSync(spare, pathOfSegment(2));
    const header = encodeSegmentHeader({ length: segmentBytes, id: 2, sequence: 2, nodeId });
    disk.files.overwrite(pathOfSegment(2), 0, header);
    assert.deepEqual(
      findingsOf(disk).map(({ row }) => row.row),
      [11, 2],
    );
    const run = await mustOpen(disk, 2);
    assert.ok(!disk.files.existsSync(pathOfSegment(2)));
    assert.deepEqual(await indexesAndOn(run), [1, 2, 3, 4]);
  });

  test("row 3: an unlinked segment's header proves that the preceding batches were synced", async () => {
    const disk = await unsealedLog();
    const spare = must(disk.files.paths().find((path) => path.includes("spare")));
    disk.files.renameSync(spare, pathOfSegment(2));
    const header = encodeSegmentHeader({ length: segmentBytes, id: 2, sequence: 3, nodeId });
    disk.files.overwrite(pathOfSegment(2), 0, header);
    const { offset, bytes } = lastBatch(disk);
    const torn = copyOf(disk);
    zero(torn, 1, offset, offset + bytes);
    assert.match(await mustRefuse(torn, 3), /shows that batch 3 was synced/);
    flip(disk, 1, offset);
    await mustRefuse(disk, 7);
  });

  test("row 6: the next segment proves that a damaged link batch was synced", async () => {
    const disk = await longLog();
    const link = must(batchesOf(disk).find(({ records }) => records[0]?.kind === kinds.link));
    for (const part of [3, 60, 120]) {
      const copy = copyOf(disk);
      flip(copy, 1, link.offset + part);
      await mustRefuse(copy, part < 56 ? 7 : 6);
    }
  });

  test("row 12: rejects a log with a missing middle segment", async () => {
    const disk = await longLog();
    disk.files.loseFile(pathOfSegment(2));
    assert.match(await mustRefuse(disk, 12), /0000000000000002.wal is missing/);
  });

  test("row 13: a log without segments opens as empty and stays empty until a record is staged", async () => {
    const disk = await longLog();
    for (const segment of [1, 2, 3]) disk.files.loseFile(pathOfSegment(segment));
    assert.deepEqual(findingsOf(disk), []);
    for (let start = 0; start < 2; start++) {
      await using run = await openRun(disk);
      assert.equal(run.wal.empty, true);
    }
  });

  test("row 14: rejects an entry that follows a gap in its group's indexes", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = lastBatch(disk);
    forge(disk, { segment: 1, offset: offset + bytes, sequence: 4 }, [
      { kind: kinds.entry, group: 4, index: 6, term: 3 },
    ]);
    assert.match(await mustRefuse(disk, 14), /group 4 has entries up to index 4 .* has index 6/);
  });

  test("row 15: rejects a log whose missing first segment held entries that are still needed", async () => {
    const disk = await longLog();
    disk.files.loseFile(pathOfSegment(1));
    assert.match(await mustRefuse(disk, 15), /group 1 needs entries 1 to \d+/);
  });

  test("row 15: detects a missing first segment even if the group has no later entry", async () => {
    const disk = await pinnedLog();
    disk.files.loseFile(pathOfSegment(1));
    assert.match(await mustRefuse(disk, 15), /group 8 needs entries 1 to \d+/);
  });

  test("row 16: rejects restated metadata that contradicts earlier records", async () => {
    const disk = await longLog();
    const first = must(batchesOf(disk).find(({ segment }) => segment === 2));
    const { sequence, offset } = first;
    const record = { ...must(first.records[0]), flags: restatedFlag, index: 99 };
    forge(disk, { segment: 2, offset, sequence }, [
      { ...record, kind: kinds.last, body: Buffer.alloc(0) },
    ]);
    assert.match(await mustRefuse(disk, 16), /last of group 1, index 99/);
  });

  test("row 16: rejects a decreasing term, and a trim whose term differs from its entry's", async () => {
    const disk = await unsealedLog();
    const { offset, bytes } = lastBatch(disk);
    for (const [kind, index, text] of [
      [kinds.entry, 5, /index 5, term 2, follows an entry of term 3/],
      [kinds.entry, 3, /index 3, term 0, follows an entry of term 1/],
      [kinds.trim, 4, /index 4, term 2, refers to an entry of term 3/],
    ] as const) {
      const copy = copyOf(disk);
      const record = { kind, group: 4, index, term: index === 3 ? 0 : 2 };
      forge(copy, { segment: 1, offset: offset + bytes, sequence: 4 }, [record]);
      assert.match(await mustRefuse(copy, 16), text);
    }
  });

  test("row 17: rejects a truncated segment", async () => {
    for (const segment of [1, 2, 3]) {
      const disk = await longLog();
      disk.files.truncateFile(pathOfSegment(segment), segmentBytes - 1);
      await mustRefuse(disk, 17);
    }
  });

  test("row 18: rejects a segment from another node or with the wrong file name", async () => {
    const disk = await longLog();
    const foreign = copyOf(disk);
    const header = encodeSegmentHeader({ length: segmentBytes, id: 2, sequence: 4, nodeId: 77 });
    foreign.files.overwrite(pathOfSegment(2), 0, header);
    assert.match(await mustRefuse(foreign, 18), /belongs to segment 2 of node 77/);
    const swapped = copyOf(disk);
    swapped.files.overwrite(pathOfSegment(3), 0, disk.files.contents(pathOfSegment(2)));
    await mustRefuse(swapped, 18);
    const error: unknown = await new WalRun(disk)
      .open({ nodeId: 77 })
      .catch((thrown: unknown) => thrown);
    assert.match(String(error), /row 18/);
  });
});
