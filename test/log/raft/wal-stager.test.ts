/** Which parts of Raft's hard state are written to disk, and in which order. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { WalStager } from "../../../src/log/raft/wal-stager.ts";
import { encodeChange } from "../../../src/raft/membership-change.ts";
import { type Entry, type Ready, entryKinds } from "../../../src/raft/vocabulary.ts";
import { LogDisk } from "./log-disk.ts";
import { changeOf } from "../../raft/cores.ts";

const nothing: Ready = {
  soft: undefined,
  hard: undefined,
  snapshot: undefined,
  entries: [],
  mustSync: false,
  messages: [],
  afterAppend: [],
  ack: undefined,
  committed: [],
  reads: [],
  fetches: [],
};

const change = encodeChange(changeOf("addLearner", 2));

function entry(index: number, kind: Entry["kind"], data: Buffer): Entry {
  return { index, term: 1, kind, data };
}

async function staged(readies: readonly Partial<Ready>[]) {
  const disk = new LogDisk();
  await disk.openOnly([]);
  const staging = new WalStager(disk.wal, 5);
  const records = readies.map((ready) => {
    const before = disk.wal.stagedRecords;
    staging.stage({ ...nothing, ...ready });
    return disk.wal.stagedRecords - before;
  });
  return { disk, records };
}

suite("staging Raft's output in the WAL", () => {
  test("a new term or vote writes a WAL record, but a new commit index alone does not", async () => {
    const { disk, records } = await staged([
      { hard: { term: 1, vote: 0, commit: 0 } },
      { hard: { term: 1, vote: 1, commit: 0 } },
      { hard: { term: 1, vote: 1, commit: 3 } },
    ]);
    assert.deepEqual(records, [1, 1, 0]);
    await disk.close();
  });

  test("thesis 4.1: the commit index is written before an entry that changes the membership", async () => {
    const { disk, records } = await staged([
      { hard: { term: 1, vote: 1, commit: 0 } },
      { entries: [entry(1, entryKinds.normal, Buffer.from("a"))] },
      { hard: { term: 1, vote: 1, commit: 1 } },
      { entries: [entry(2, entryKinds.configuration, change)] },
      { entries: [entry(3, entryKinds.configuration, change)] },
    ]);
    // The commit index is written only once, because it does not change again.
    assert.deepEqual(records, [1, 1, 0, 2, 1]);
    disk.wal.flush(() => {});
    assert.equal(disk.wal.group(5).hardState?.commit, 1);
    await disk.close();
  });
});
