/** A workload that exercises the entire WAL, with many kinds of power loss at every operation. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { keepAll, keepFirst, loseAll } from "../../simulator/crash-chooser.ts";
import type { CrashChooser } from "../../simulator/crash-chooser.ts";
import type { Random } from "../../src/base/random.ts";
import { copyOf, newDisk, WalRun, openRun } from "./wal-disk.ts";
import type { WalDisk } from "./wal-disk.ts";
import { bodyOf, describeWal, stageOperation, WalModel } from "./wal-model.ts";
import type { Operation } from "./wal-model.ts";
import { labelled } from "../support/labelled.ts";
import { byRound } from "../support/round.ts";

/** The number of disk operations between the crash points that are tried. */
const stride = byRound({ short: 11, long: 1 });

function entry(group: number, index: number, term: number, bytes: number): Operation {
  return { kind: "entry", group, index, term, body: bodyOf(group, index, term, bytes) };
}

/** Batches that append, rotate, overwrite, trim, recycle, reset, remove and re-create a group. */
function story(): Operation[][] {
  const batches: Operation[][] = [];
  batches.push([
    { kind: "hardState", group: 1, term: 1, votedFor: 1, commit: 0 },
    entry(1, 1, 1, 10),
    entry(2, 1, 1, 10),
  ]);
  for (let i = 2; i <= 8; i++) batches.push([entry(1, i, 1, 1_500), entry(2, i, 1, 300)]);
  batches.push([
    { kind: "hardState", group: 1, term: 2, votedFor: 2, commit: 3 },
    entry(1, 6, 2, 9),
  ]);
  batches.push([
    { kind: "trim", group: 1, index: 5, term: 1 },
    { kind: "trim", group: 2, index: 7, term: 1 },
  ]);
  batches.push([
    { kind: "reset", group: 3, index: 100, term: 5, token: Buffer.from("token") },
    entry(3, 101, 5, 700),
  ]);
  for (let i = 7; i <= 12; i++) batches.push([entry(1, i, 2, 1_400)]);
  batches.push([{ kind: "removed", group: 2, term: 4, votedFor: 3 }]);
  batches.push([{ kind: "trim", group: 1, index: 12, term: 2 }]);
  batches.push([{ kind: "reset", group: 2, index: 50, term: 4, token: Buffer.from("again") }]);
  // Three batches in one flush.
  batches.push([entry(2, 51, 4, 3_000), entry(1, 13, 2, 3_000), entry(3, 102, 5, 3_000)]);
  batches.push([entry(2, 52, 4, 20), { kind: "trim", group: 3, index: 102, term: 5 }]);
  return batches;
}

interface Cut {
  readonly disk: WalDisk;
  /** The allowed states, as the model describes them. The first is the last confirmed state. */
  readonly allowed: string[];
  readonly finished: boolean;
}

/** Runs the workload on a fresh disk, and cuts the power after `operations` disk operations. */
async function play(
  operations: number,
  plant?: (disk: WalDisk) => void,
  disk = newDisk(),
): Promise<Cut> {
  plant?.(disk);
  disk.files.failAfter(operations);
  const run = new WalRun(disk);
  const model = new WalModel();
  let allowed = [model.describe()];
  try {
    await run.open();
    for (const batch of story()) {
      const before = model.describe();
      const states = [before];
      for (const operation of batch) {
        stageOperation(run.wal, operation);
        model.apply(operation);
        states.push(model.describe());
      }
      const several = run.wal.stagedBytes > 4_096;
      allowed = several ? states : [before, model.describe()];
      if (!(await run.flush())) return { disk, allowed, finished: false };
      allowed = [model.describe()];
      await run.settle();
    }
    await run.close();
  } catch (error) {
    if (disk.files.alive) throw error;
  }
  return { disk, allowed, finished: disk.files.alive };
}

const choosers: readonly (readonly [string, CrashChooser | Random])[] = [
  ["nothing unsynced survives", loseAll],
  ["all survives", keepAll],
  ["the first sector survives", keepFirst(1)],
  ["the first sector survives and the second is torn", keepFirst(1, 100)],
  ["all but the first sector survives", { keep: (index) => index > 0 }],
  ["the first sector is torn inside a header", keepFirst(0, 60)],
  ["every other sector survives", { keep: (index) => index % 2 === 0 }],
  ["data survives but directory entries do not", { keep: () => true, keepName: () => false }],
  ["random seed 1", new SeededRandom(1)],
  ["random seed 2", new SeededRandom(2)],
  ["random seed 3", new SeededRandom(3)],
];

function crashed(disk: WalDisk, chooser: CrashChooser | Random): WalDisk {
  const copy = copyOf(disk);
  copy.files.crash(chooser);
  copy.files.restart();
  return copy;
}

/** Opens the log, which must hold one of the allowed states. */
async function recover(disk: WalDisk, allowed: readonly string[], where: string) {
  const run = await labelled(where, openRun(disk));
  const found = describeWal(run.wal);
  assert.ok(allowed.includes(found), `${where}: found ${found}, may be ${allowed.join("\nor ")}`);
  return run;
}

suite("P1, P7: power loss at every operation", () => {
  for (const directWrites of [true, false])
    test(`recovery keeps confirmed batches and drops partial ones: ${directWrites ? "direct" : "buffered"} writes`, async () => {
      let cuts = 0;
      for (let operations = 0; ; operations += stride) {
        const { disk, allowed, finished } = await play(
          operations,
          undefined,
          newDisk({ directWrites }),
        );
        if (finished) break;
        cuts += 1;
        for (const [name, chooser] of choosers) {
          const copy = crashed(disk, chooser);
          const where = `after ${operations} operations, ${name}`;
          const run = await recover(copy, allowed, where);
          if (operations % 3 === 0) await appendAndReopen(run, where);
          else await run.close();
        }
      }
      assert.ok(cuts * stride > 100, `the story has only ${cuts * stride} operations`);
    });

  test("recovery keeps confirmed batches on a disk that repeatedly fills up during writes", async () => {
    for (let first = 0; first < 3; first++) {
      const plant = ({ files }: WalDisk): void => {
        for (let i = 1; i < 20; i++)
          files.fail({ on: "write", code: "ENOSPC", path: /\.wal$|-[0-9]+$/, skip: first + 3 * i });
      };
      for (let operations = 10 + first; ; operations += byRound({ short: 21, long: 7 })) {
        const { disk, allowed, finished } = await play(operations, plant);
        if (finished) break;
        for (const [name, chooser] of choosers) {
          const copy = crashed(disk, chooser);
          copy.files.clearFaults();
          const where = `${first}, after ${operations} operations, ${name}`;
          const run = await recover(copy, allowed, where);
          await run.close();
        }
      }
    }
  });

  test("a power loss at any operation of recovery loses no confirmed batch", async () => {
    const { disk, allowed } = await play(60);
    for (const [name, chooser] of choosers) {
      for (let operations = 0; operations < 30; operations += byRound({ short: 7, long: 1 })) {
        const copy = crashed(disk, chooser);
        copy.files.failAfter(operations);
        const first = new WalRun(copy);
        await first.open().then(
          () => first.settle(),
          () => undefined,
        );
        if (copy.files.alive) break;
        for (const [nextName, nextChooser] of choosers) {
          const again = crashed(copy, nextChooser);
          const where = `${name}, then after ${operations} operations ${nextName}`;
          const run = await recover(again, allowed, where);
          await run.close();
        }
      }
    }
  });
});

/** Checks that a recovered log accepts another entry and keeps it across a restart. */
async function appendAndReopen(run: WalRun, where: string): Promise<void> {
  const { wal } = run;
  const next = wal.group(9).lastIndex + 1;
  wal.stageEntry(9, next, 9, bodyOf(9, next, 9, 2_000));
  assert.ok(await run.flush(), where);
  const text = describeWal(wal);
  await run.close();
  const again = await recover(run.disk, [text], where);
  await again.close();
}
