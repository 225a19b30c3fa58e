/** Stored logs with known contents, after a kill or a stop, and functions to find their batches. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { recordBytes } from "../../src/wal/format.ts";
import { batchesOf } from "./damage.ts";
import { openRun } from "./wal-disk.ts";
import type { WalDisk, WalRun } from "./wal-disk.ts";
import { describeWal } from "./wal-model.ts";

/** Batches 2 and 3, each with two entries of group 4. A kill leaves the log unsealed. */
export async function unsealedLog(): Promise<WalDisk> {
  const run = await openRun();
  for (const first of [1, 3]) {
    run.wal.stageHardState(4, { term: first, votedFor: 1, commit: 0 });
    run.wal.stageEntry(4, first, first, Buffer.from(`entry ${first}`));
    run.wal.stageEntry(4, first + 1, first, Buffer.from(`entry ${first + 1}`));
    assert.ok(await run.flush());
  }
  await die(run);
  return run.disk;
}

/** The same log after a clean close, which seals it. */
export async function sealedLog(): Promise<WalDisk> {
  await using run = await openRun(await unsealedLog());
  return run.disk;
}

/** Three segments, with entries of group 1 in each, none of them trimmed; sealed. */
export async function longLog(): Promise<WalDisk> {
  await using run = await openRun();
  for (let i = 1; run.wal.liveSegments < 3; i++) {
    run.wal.stageEntry(1, i, 1, Buffer.alloc(1_000, i));
    await run.commit();
  }
  return run.disk;
}

/** Two segments. Only the single entry of group 8 keeps the first one alive. */
export async function pinnedLog(): Promise<WalDisk> {
  await using run = await openRun();
  run.wal.stageEntry(8, 1, 1, Buffer.from("only one"));
  for (let i = 1; run.wal.liveSegments < 2; i++) {
    run.wal.stageEntry(1, i, 1, Buffer.alloc(1_000, i));
    run.wal.stageTrim(1, i, 1);
    await run.commit();
  }
  return run.disk;
}

export async function die(run: WalRun): Promise<void> {
  const { files, clock } = run.disk;
  files.kill();
  await clock.advanceSettled(3_000);
  files.restart();
}

/** Finds the batch with this sequence number. */
export function batch(disk: WalDisk, sequence: number) {
  return must(batchesOf(disk).find((one) => one.sequence === sequence));
}

/** The offset of a batch's commit record. */
export function commitOf({ offset, records }: ReturnType<typeof batch>): number {
  const last = records.at(-1);
  return last === undefined ? offset : last.offset + recordBytes(last.bodyBytes);
}

/** Returns the indexes of group 4, and checks that a further entry survives a restart. */
export async function indexesAndOn(run: WalRun): Promise<number[]> {
  const indexes = run.wal.read(4, 1, 10_000).map(({ index }) => index);
  const next = run.wal.group(4).lastIndex + 1;
  run.wal.stageEntry(4, next, 9, Buffer.from("goes on"));
  assert.ok(await run.flush());
  const text = describeWal(run.wal);
  await run.reopen();
  assert.equal(describeWal(run.wal), text);
  await run.close();
  return indexes;
}
