/** Finds the entries that remain in a damaged log. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SalvagedLog } from "../../src/wal/salvaged-log.ts";
import { pathOf, segmentFile } from "../../src/wal/segment.ts";
import type { Wal } from "../../src/wal/wal.ts";
import { pluck } from "../support/checks.ts";
import { oneTo } from "../support/numbered.ts";
import { type WalDisk, copyOf, directory, nodeId, openRun } from "./wal-disk.ts";

type Batch = (wal: Wal) => void;

const start = { index: 0, term: 0 };
const path = (segment: number): string => pathOf(directory, segmentFile(segment));
const entry =
  (index: number, term = 1, group = 0): Batch =>
  (wal) =>
    wal.stageEntry(group, index, term, Buffer.alloc(1_000, `<${group} ${index} ${term}>`));

function replace(wal: Wal): void {
  wal.stageRemoved(0, 1, 0);
  wal.stageReset(0, 5, 2, Buffer.alloc(0));
}

async function logOf(...batches: Batch[]): Promise<WalDisk> {
  await using run = await openRun(undefined, { awaitsKeeper: true });
  for (const stage of batches) {
    stage(run.wal);
    await run.commit();
  }
  return run.disk;
}

function replicasIn({ files }: WalDisk, isAppendOnly = false) {
  return new SalvagedLog({ files, directory, nodeId, isAppendOnly }).replicasOf(0);
}

function indexesAfter(disk: WalDisk, checkpoint = start, isAppendOnly = false): number[] {
  return pluck([...must(replicasIn(disk, isAppendOnly).at(-1)).after(checkpoint)], "index");
}

/** Zeroes the entry with this body, and its commit record. */
function loseBatch({ files }: WalDisk, body: string): void {
  const at = Buffer.from(files.contents(path(1))).indexOf(body);
  files.overwrite(path(1), at - 56, Buffer.alloc(1_100));
}

suite("a salvaged log", () => {
  test("loses an entry to a flipped bit only if the bit is in its body", async () => {
    const disk = await logOf(entry(1), entry(2), entry(3));
    const body = must(replicasIn(disk)[0]?.entries[1]).offset + 56;
    for (let at = body - 200; at < body + 1_160; at += 7) {
      const copy = copyOf(disk);
      copy.files.flipBit(path(1), at, 1);
      const isInBody = at >= body && at < body + 1_000;
      assert.deepEqual(indexesAfter(copy, { index: 1, term: 1 }), isInBody ? [] : [2, 3], `${at}`);
    }
  });

  test("continues beyond a lost segment, and knows whether its own end is lost", async () => {
    const disk = await logOf(...oneTo(19).map((index) => entry(index)));
    const { entries, mayLackEnd } = must(replicasIn(disk)[0]);
    const lastOf = (id: number) => must(entries.findLast(({ segment }) => segment === id));
    const { segment: last } = must(entries.at(-1));
    assert.deepEqual([indexesAfter(disk), mayLackEnd], [oneTo(19), false]);
    for (const segment of [2, last])
      for (const bytes of [undefined, 0, 64]) {
        const copy = copyOf(disk);
        if (bytes === undefined) copy.files.loseFile(path(segment));
        else copy.files.truncateFile(path(segment), bytes);
        const { index } = lastOf(segment);
        assert.deepEqual(indexesAfter(copy), oneTo(lastOf(segment - 1).index));
        assert.deepEqual(indexesAfter(copy, { index, term: 1 }), oneTo(19).slice(index));
        assert.equal(replicasIn(copy)[0]?.mayLackEnd, segment === last);
      }
  });

  test("does not join two terms across lost records, which may have replaced an entry", async () => {
    const disk = await logOf(entry(1), entry(2), entry(2, 2), entry(3, 2));
    assert.deepEqual(pluck(must(replicasIn(disk)[0]).entries, "term"), [1, 2, 2]);
    loseBatch(disk, "<0 2 2>");
    assert.deepEqual(indexesAfter(disk), [1, 2]);
    assert.deepEqual(indexesAfter(disk, { index: 2, term: 2 }), [3]);
  });

  test("joins them on a standalone node, whose entries are never replaced", async () => {
    const disk = await logOf(entry(1), entry(1, 1, 7), entry(2, 2));
    loseBatch(disk, "<7 1 1>");
    assert.deepEqual(indexesAfter(disk, start, true), [1, 2]);
  });

  test("does not continue a checkpoint with which the log conflicts", async () => {
    const disk = await logOf(entry(1), entry(2, 3), entry(3, 3));
    assert.deepEqual(indexesAfter(disk, { index: 2, term: 2 }), []);
  });

  test("keeps a removed replica apart from its successor", async () => {
    const later = oneTo(15).slice(5);
    const disk = await logOf(entry(1), entry(2), replace, ...later.map((at) => entry(at, 2)));
    assert.deepEqual(
      replicasIn(disk).map(({ entries }) => pluck(entries, "index")),
      [[1, 2], later],
    );
  });
});
