/** Seeds of the power-loss simulation. `npm run simulate:crash -- --seeds 5000` runs more. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { RaftLog } from "../../src/log/raft/raft-log.ts";
import { Once } from "../../src/machines/once/once.ts";
import { Outbox } from "../../src/partition/outbox.ts";
import { UndoList } from "../../src/state/undo-list.ts";
import { mutate } from "../support/mutate.ts";
import { crashRun } from "../../simulator/node-crash.ts";
import { SimulatedFileHandle } from "../../simulator/simulated-file-handle.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { byRound } from "../support/round.ts";
import { findFailure, playUntil } from "../support/seed-search.ts";

const seeds = byRound({ short: 3, long: 50 });

suite("P1, P3, P5, P7: a node under random load, with a power loss at random moments", () => {
  test("Q13: a node under random load keeps every acknowledged write across random power losses", async () => {
    await playUntil({ crashes: seeds + 1 }, seeds, crashRun);
  });

  test("the same seed reproduces the same run, down to the last disk operation", async () => {
    for (const seed of byRound({ short: [3], long: [3, 1_000_003] })) {
      const first = await crashRun(seed);
      assert.deepEqual(await crashRun(seed), first);
      assert.notEqual((await crashRun(seed + 1)).trace, first.trace);
    }
  });
});

/** Plants a bug by replacing a method, and tests that some seed finds it. */
function catches<T extends object, K extends keyof T>(
  name: string,
  ...bug: Parameters<typeof mutate<T, K>>
) {
  test(name, async (t) => {
    t.after(mutate(...bug));
    await findFailure(/npm run simulate:crash -- --seed \d+/, crashRun);
  });
}

suite("the crash simulation catches planted bugs", () => {
  catches(
    "catches a log write that is not synced",
    SimulatedFileHandle.prototype,
    "syncDataSync",
    (sync) =>
      function (this: SimulatedFileHandle) {
        if (!this.file.path.endsWith(".wal")) sync.call(this);
      },
  );
  catches(
    "catches a run that is not synced before its manifest",
    SimulatedFileHandle.prototype,
    "syncData",
    (sync) =>
      async function (this: SimulatedFileHandle) {
        if (!this.file.path.endsWith(".run")) await sync.call(this);
      },
  );
  catches(
    "catches a manifest whose directory entry is not synced",
    SimulatedFileSystem.prototype,
    "syncDirectory",
    (sync) =>
      async function (this: SimulatedFileSystem, path: string) {
        if (!path.includes("partitions/")) await sync.call(this, path);
      },
  );
  catches(
    "catches a failed group that is not rolled back",
    UndoList.prototype,
    "rollback",
    () =>
      function (this: UndoList) {
        this.commit();
      },
  );
  catches(
    "catches request outcomes that are not stored",
    Once.prototype,
    "remember",
    () => () => {},
  );
  catches(
    "catches a log that is trimmed one entry too far",
    RaftLog.prototype,
    "trim",
    (trim) =>
      function (this: RaftLog, upTo: number) {
        trim.call(this, Math.min(upTo + 1, this.status().committed));
      },
  );
  catches(
    "catches an undecided batch that is reported as not applied",
    Outbox.prototype,
    "giveUp",
    (giveUp) =>
      function (this: Outbox) {
        giveUp.call(this, { kind: "error", code: "STOPPED", text: "not done" });
      },
  );
});
