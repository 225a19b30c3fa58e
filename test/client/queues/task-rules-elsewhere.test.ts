/** The rules of single tasks hold through a node without a replica, and in a restored backup. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { text } from "../../../src/client/definitions.ts";
import { must } from "../../../src/base/assert.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { partitionOfSlot, slotOfAscii } from "../../../src/slots/slots.ts";
import { bytesOf, restored } from "../../node/backup/backup-world.ts";
import { Gate, pluck } from "../../support/checks.ts";
import { SpreadWorld, nameOn } from "../spread-world.ts";
import { noTasks } from "../ways.ts";
import { sampleWorld } from "../workflows/stored-workflow.ts";
import { startTask } from "./detached-task.ts";

const timed = { dedup: "timed", dedupRule: { for: "90d" } } as const;
const pending = { dedup: "pending", dedupRule: { for: "pending", replace: true } } as const;
const metadata = "m".repeat(2_048);
const large = "v".repeat(2_000);

async function fill(db: Truba, name: string): Promise<void> {
  const jobs = db.queue(name, { priorities: "any", maxDeliveries: 1, keep: "1h" });
  await jobs.create();
  const hooked = jobs.work({ onDead() {} }, () => {});
  await jobs.result((await jobs.push("")).task);
  await hooked.stop();
  assert.equal((await jobs.stats()).onDead, true);
  await jobs.pushEach([
    { value: large, key: "done", keepDone: true, metadata, priority: 1, ...timed },
    { value: large, key: "done first", keepDone: true },
    { value: large, key: "dead", keepDead: true, metadata, priority: 2 },
    { value: large, key: "removed", keepDead: false, priority: 2 },
    { value: "", priority: 5 },
    { value: "", priority: 5, group: "g" },
    { value: "", priority: 6 },
    { value: "", delay: "1h", ...pending },
  ]);
  for (let i = 0; i < 2; i++) await must(await jobs.pop()).ack({ result: large });
  for (let i = 0; i < 2; i++) await must(await jobs.pop()).nack({ delay: 0 });
}

async function check(db: Truba, name: string): Promise<void> {
  const jobs = db.queue(name, { result: text() });
  const counts = { ...noTasks, delayed: 1, dead: 1 };
  assert.deepEqual(await jobs.count({ priority: 5n }), { ...counts, waiting: 2 });
  assert.equal(await jobs.purge({ keepDelayed: true }), 3);
  for (const taken of [{ key: "done" }, { key: "dead" }, timed])
    assert.equal((await jobs.push("", taken)).duplicate, true);
  assert.equal(await jobs.result({ key: "done" }), large);

  const { task } = await jobs.push("", {
    ...pending,
    key: "new",
    delay: "1h",
    keepDone: { count: 2 },
  });
  assert.deepEqual(await jobs.count(), counts);
  assert.equal(await jobs.cancel(task, { state: "waiting" }), false);
  await assert.rejects(jobs.move(task, { state: "dead", delay: 0 }), /has no dead task/);
  await jobs.move(task, { state: "delayed", delay: 0 });
  await must(await jobs.pop()).ack();
  assert.deepEqual(pluck(await jobs.peek({ state: "done" }), "key"), ["done", "new"]);
  assert.equal(await jobs.cancel({ key: "done" }, { state: "done" }), true);

  assert.equal(await jobs.revive({ match: "dead", keepDeliveries: true }), 1);
  const revived = must(await jobs.pop());
  assert.deepEqual([revived.deliveries, revived.metadata], [2, metadata]);
  await revived.ack();
  const reported = new Gate();
  const worker = jobs.work({ onDead: () => reported.open() }, () => {});
  await reported.opened;
  await worker.stop();
  for (const free of [{ key: "done" }, { key: "removed" }, timed, pending])
    assert.equal((await jobs.push("", free)).duplicate, false);
}

suite("the rules of single tasks", () => {
  test("they hold through a node without a replica", () =>
    SpreadWorld.run("abcd", async (world) => {
      const partition = partitionOfSlot(slotOfAscii("jobs"), 4);
      const host = must(
        world.hosts.find((each) => world.member(each).node.partitions[partition]?.isAbsent),
      );
      for (const other of world.hosts) if (other !== host) world.network.partition("client", other);
      const { db } = await world.connect(host);
      await fill(db, nameOn(partition));
      await check(db, nameOn(partition));
      const { assertRanOnce } = await startTask(db);
      await world.restart(host, "kill", 100);
      await world.pass(2_000);
      await assertRanOnce();
      await db.close();
    }));

  test("they survive a restore that splits partitions, which ends detached leases", async () => {
    const names = ["a", "b", "c"];
    await using before = await sampleWorld();
    for (const name of names) await fill(before.db, name);
    const { assertRanOnce } = await startTask(before.db);
    const backup = await bytesOf(before.world.node.backups.stream());
    await assertRanOnce();
    await using after = await sampleWorld(await restored(backup, { partitions: 12 }));
    for (const name of names) await check(after.db, name);
    const { deliveries, losses } = must(await after.db.queue("jobs").pop());
    assert.deepEqual([deliveries, losses], [1, 0]);
  });
});
