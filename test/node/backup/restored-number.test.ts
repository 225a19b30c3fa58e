/** The operation number at which a restored partition continues. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { restoredNumber } from "../../../src/node/backup/restored-number.ts";
import { RequestsWorld } from "../requests/requests-world.ts";
import { bytesOf, environmentOf, filledWorld } from "./backup-world.ts";

const wallMs = Date.UTC(2027, 0, 1);
/** 100,000 for each second of 2026. */
const line = 365 * 86_400 * 100_000;

function numberOf(given: Partial<Record<"nowMs" | "number" | "bump" | "seed", number>>): number {
  const { nowMs = wallMs, number = 50, bump, seed = 1 } = given;
  const clock = new SimulatedClock({ wallMs: nowMs });
  const moment = { number, timestamp: wallMs - 1_000, position: 1, seed: 0 };
  return restoredNumber({ clock, random: new SeededRandom(seed) }, { id: 0, moment }, bump);
}

suite("the numbers after a restore", () => {
  test("each restore begins above the earlier ones, whichever backup it reads", async () => {
    await using world = await filledWorld();
    const older = await bytesOf(world.node.backups.stream());
    await world.call("record.set", { key: "key", value: Buffer.from("later") });
    const newer = await bytesOf(world.node.backups.stream());
    let highest = 0;
    for (const [minutes, backup] of [newer, older, newer, newer].entries()) {
      await using copy = new RequestsWorld({ partitions: undefined });
      const clock = new SimulatedClock({ wallMs: copy.clock.wallMs() + (minutes + 1) * 60_000 });
      copy.files.makeDirectorySync("data");
      const environment = environmentOf({ clock, files: copy.files });
      await clock.drive(restoreBackup(environment, { chunks: [backup], directory: "data" }));
      await copy.start();
      const { task } = await copy.call("queue.push", { queue: "q", payload: Buffer.from("x") });
      assert.ok(task > highest, `restore ${minutes} gave ${task} after ${highest}`);
      highest = task + 1_000_000;
    }
  });

  test("a partition continues at the clock's number, also with a small bump", () => {
    assert.equal(numberOf({}), line);
    assert.equal(numberOf({ number: line - 1 }), line);
    assert.equal(numberOf({ bump: 2 ** 37 }), line);
    assert.equal(numberOf({ nowMs: wallMs + 1_000 }), line + 100_000);
  });

  for (const [when, given, least] of [
    ["the partition is ahead of the clock's number", { number: line }, line + 2 ** 36],
    ["the bump leads beyond the clock's number", { bump: 2 ** 45 }, 2 ** 45 + 50],
    ["the clock is behind the backup", { nowMs: wallMs - 2_000 }, line - 200_000],
    ["the clock says 1970", { nowMs: 0 }, 2 ** 36 + 50],
    ["the clock says 2099", { nowMs: Date.UTC(2099, 0, 1) }, 2 ** 36 + 50],
  ] as const) {
    test(`repeated restores get distant numbers if ${when}`, () => {
      const [first, second] = [numberOf({ ...given, seed: 1 }), numberOf({ ...given, seed: 2 })];
      for (const number of [first, second])
        assert.ok(Number.isInteger(number) && number >= least && number <= least + 2 ** 40);
      assert.ok(Math.abs(first - second) > 1e9);
    });
  }
});
