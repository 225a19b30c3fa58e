/** The idempotency keys of tasks across a restore. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { recordKinds } from "../../../src/node/backup/backup-format.ts";
import { encodePage } from "../../../src/node/backup/inbox-pages.ts";
import { pluck } from "../../support/checks.ts";
import { RequestsWorld } from "../requests/requests-world.ts";
import { bytesOf, forged, restored } from "./backup-world.ts";
import { keys as queues } from "./spread-world.ts";

const payload = Buffer.from("a");

async function pushToEach(world: RequestsWorld): Promise<void> {
  for (const queue of queues) await world.call("queue.push", { queue, payload });
}

/** The keys of the first or second task of each queue. */
async function keysAt(world: RequestsWorld, index: number): Promise<string[]> {
  const lists = await Promise.all(queues.map((queue) => world.call("queue.peek", { queue })));
  return pluck(lists, "tasks").map((tasks) => must(tasks[index]?.idempotencyKey));
}

suite("idempotency keys after a restore", () => {
  for (const source of ["clients", "the inbox"])
    test(`Q111: restored tasks keep their keys, and each new partition salts the tasks from ${source}`, async () => {
      await using old = await RequestsWorld.open({ partitions: 1 });
      for (const queue of queues) await old.call("queue.create", { queue });
      await pushToEach(old);
      const id = "0190a0a0-0000-7000-8000-000000000000";
      const rows = queues.map((target) => ({
        id,
        verb: "queue.push",
        target,
        options: "{}",
        payload,
      }));
      const inbox =
        source === "clients" ? [] : [{ kind: recordKinds.inbox, body: encodePage(rows) }];
      const backup = forged(await bytesOf(old.node.backups.stream()), (all) =>
        all.splice(1, 0, ...inbox),
      );

      await using world = await restored(backup, { partitions: 2, random: new SeededRandom(8) });
      if (source === "clients") await pushToEach(world);
      const kept = await keysAt(old, 0);
      assert.deepEqual(await keysAt(world, 0), kept);
      const salts = [...kept, ...(await keysAt(world, 1))].map((key) => key.slice(0, 8));
      assert.equal(new Set(salts).size, 3);
    });
});
