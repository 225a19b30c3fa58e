/** Who holds a leased task, as another node reports it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { queue as defineQueue } from "../../../src/client/definitions.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { detached } from "../../../src/machines/owner.ts";
import { workersOfQueue } from "../../../src/server/status/queue-status.ts";
import { SpreadWorld } from "../../client/spread-world.ts";
import { newWorld } from "../../machines/queues/queue-world.ts";
import { pluck } from "../../support/checks.ts";

const queue = "jobs";
const leased = { queue, state: "leased", holders: true } as const;

test("a leased task keeps its worker and its start through extensions and a reclaim", () =>
  SpreadWorld.run("abcd", async (world) => {
    const { db } = await world.connect("a");
    const jobs = db.queue(defineQueue(queue, { lease: "20s" }));
    await jobs.create();
    await jobs.pushMany(["1", "2"]);
    const names = ["mailer", "é".repeat(100)];
    for (const name of names) {
      // Without spare credit, it does not subscribe again after the reclaim.
      jobs.work({ name, concurrency: 1, prefetch: 1 }, () => new Promise(() => {}));
      await world.pass(1_000);
    }
    const seenAt = async (host: string) => {
      const { node, context } = world.member(host);
      const { tasks } = await node.requests.call("queue.peek", leased, { owner: detached });
      const { workers } = await workersOfQueue(context, { queue });
      const connection = must(workers[0]);
      assert.deepEqual(pluck(tasks, "worker"), names);
      assert.deepEqual(pluck(tasks, "holder"), [connection.holder, connection.holder]);
      assert.match(String(connection.name), /^mailer, é/);
      return { connection, first: must(tasks[0]), starts: pluck(tasks, "leasedAtMs") };
    };
    const before = await seenAt("d");
    assert.equal(before.first.leasedAtMs, before.first.dueAtMs - 20_000);
    await world.restart(before.connection.node, "kill", 1_000);
    await world.pass(12_000);
    for (const host of world.hosts) {
      const after = await seenAt(host);
      assert.deepEqual(after.starts, before.starts);
      assert.ok(after.first.dueAtMs > before.first.dueAtMs);
      assert.notEqual(after.connection.holder, before.connection.holder);
    }
  }));

test("a lease that began below feature level 4 has a holder, and no start", () => {
  const world = newWorld();
  for (const level of [3, 4]) {
    world.replica.writer.write(levelOperation(level), undefined);
    world.replica.commit(world.now);
    world.push({ queue });
    world.pop(queue, 1);
  }
  const { tasks } = world.queues.read("queue.peek", leased);
  assert.deepEqual(
    tasks.map(({ holder, leasedAtMs }) => `${holder} ${typeof leasedAtMs}`),
    ["detached undefined", "detached number"],
  );
});
