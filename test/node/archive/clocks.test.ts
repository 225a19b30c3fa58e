/** An archive whose writer's clock is wrong for a while. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Site } from "./archive-machines.ts";
import { archiveTasks, frequentBases } from "./reading/archived-data.ts";

const dayMs = 86_400_000;

/** Each process has its own wall clock, so this one stays right. */
async function momentAfterPiece(site: Site): Promise<number> {
  await site.pass(5_000);
  return site.moment();
}

for (const [name, jumpMs] of Object.entries({ ahead: dayMs, behind: -dayMs }))
  test(`moments restore on both sides of a piece from a clock that was ${name}`, async () => {
    const site = new Site();
    const machine = await site.running();
    const beforeMs = await momentAfterPiece(site);
    await archiveTasks(site, machine, [2]);
    machine.environment.clock.jumpWall(jumpMs);
    await archiveTasks(site, machine, [3]);
    machine.environment.clock.jumpWall(-jumpMs);
    await archiveTasks(site, machine, [4]);
    const afterMs = await momentAfterPiece(site);
    await archiveTasks(site, machine, [5]);
    assert.deepEqual(await site.restoredTasks(beforeMs), [1]);
    assert.deepEqual(await site.restoredTasks(afterMs), [1, 2, 3, 4]);
    await assert.rejects(site.restore(await momentAfterPiece(site)), /after the end/);
  });

for (const [name, jumpMs] of Object.entries({ ahead: 30 * dayMs, behind: -30 * dayMs }))
  test(`a base from a clock that is weeks ${name} leaves the earlier moments as they were`, async () => {
    const site = new Site();
    const machine = await site.running(frequentBases);
    const firstMs = await site.moment();
    await archiveTasks(site, machine, [2, 3, 4, 5]);
    const last = site.keys("bases").at(-1);
    machine.environment.clock.jumpWall(jumpMs);
    await archiveTasks(site, machine, [6, 7, 8]);
    assert.notEqual(site.keys("bases").at(-1), last);
    assert.deepEqual(await site.restoredTasks(firstMs), [1]);
  });
