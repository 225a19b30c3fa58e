/** The tasks that the replay of a purge finds. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { limits } from "../../../../src/base/limits.ts";
import { detached } from "../../../../src/machines/owner.ts";
import { visitPurgedTasks } from "../../../../src/node/archive/reading/purged-tasks.ts";
import { Site } from "../archive-machines.ts";
import { storeOf } from "./archived-data.ts";

const queue = "default";

async function replayed(site: Site, atMs: number, name = queue) {
  const { environment, files } = site.machine();
  const search = { store: storeOf(site), queue: name, atMs, directory: "tmp" };
  const tasks: number[] = [];
  files.makeDirectorySync("tmp");
  const found = await site.clock.drive(
    visitPurgedTasks(
      environment,
      search,
      async ({ value }) => void tasks.push(Number(value.toString())),
    ),
  );
  assert.deepEqual(files.listSync("tmp"), []);
  return { ...found, tasks };
}

async function purged(site: Site, atMs: number, name = queue): Promise<number[]> {
  return (await replayed(site, atMs, name)).tasks;
}

suite("the purged tasks of an archive", () => {
  test("include a push just before the purge, but no task that is popped during it", async () => {
    const site = new Site();
    const machine = await site.running();
    const all = Array.from({ length: limits.sweepMaxRows + 10 }, (_, at) => at + 1);
    const atMs = await site.moment();
    const { requests } = machine.node;
    const context = { owner: detached };
    const pushes = all
      .slice(1)
      .map((task) =>
        requests.call("queue.push", { queue, payload: Buffer.from(`${task}`) }, context),
      );
    const purge = requests.call("queue.purge", { queue }, context);
    const { tasks } = await machine.call("queue.pop", { queue });
    await site.clock.drive(Promise.all([...pushes, purge]));
    await machine.archived();
    const popped = Number(Buffer.from(must(tasks[0]).payload).toString());
    assert.equal(popped, limits.sweepMaxRows + 1);
    assert.deepEqual(
      await purged(site, atMs),
      all.filter((task) => task !== popped),
    );
  });

  test("are those of the first purge or deletion after the time", async () => {
    const site = new Site();
    const machine = await site.running();
    const firstMs = await site.moment();
    await machine.call("queue.purge", { queue });
    const secondMs = await site.moment();
    await machine.push(2);
    await machine.push(3);
    await machine.call("queue.pop", { queue });
    await machine.call("queue.delete", { queue });
    await site.pass(3_000);
    assert.deepEqual(await purged(site, firstMs), [1]);
    assert.deepEqual(await purged(site, secondMs), [2, 3]);
  });

  test("a value that the base lacks comes from an earlier base, or is counted", async () => {
    const site = new Site();
    const machine = await site.running();
    await site.pass(2_000);
    await machine.call("queue.push", { queue, payload: Buffer.from("2".padStart(9_000, "0")) });
    await machine.churn(3);
    await machine.stop();
    for (const path of machine.files.paths()) {
      const at = Buffer.from(machine.files.contents(path)).indexOf("0".repeat(200));
      if (at >= 0) machine.files.flipBit(path, at + 100, 0);
    }
    await machine.start({ tuning: { basePiecesCount: 4 } });
    await site.pass(5_000);
    assert.equal(machine.report.damagedValues, 1);
    const atMs = await site.moment();
    await machine.call("queue.purge", { queue });
    await machine.stop();
    assert.deepEqual(await purged(site, atMs), [1, 2]);
    site.objects.delete(must(site.keys("parts")[0]));
    const { tasks, damagedCount } = await replayed(site, atMs);
    assert.deepEqual({ tasks, damagedCount }, { tasks: [1], damagedCount: 1 });
  });

  test("a gap soon after the purge is reported", async () => {
    const site = new Site();
    const machine = await site.running();
    const atMs = await site.moment();
    await machine.call("queue.purge", { queue });
    await machine.stop();
    const endMs = must(site.pieces.at(-1)).timeMs;
    assert.equal((await replayed(site, atMs)).gapAtMs, undefined);
    await site.machine().start({ restore: true });
    assert.equal((await replayed(site, atMs)).gapAtMs, endMs);
  });

  test("another queue, a time long before, and a missing piece are refused", async () => {
    const site = new Site();
    const machine = await site.running();
    const earlyMs = await site.moment();
    await machine.stop();
    await site.pass(limits.archivePurgeSearchMs);
    await machine.start();
    const atMs = await site.moment();
    await machine.call("queue.purge", { queue });
    await machine.stop();
    await assert.rejects(purged(site, atMs, "other"), /no purge or deletion of the queue "other"/);
    await assert.rejects(purged(site, earlyMs), /within 10m after/);
    site.objects.delete(must(site.keys("log").at(-2)));
    await assert.rejects(purged(site, atMs), { code: "DATADAMAGED" });
  });
});
