/** Blocking reads work at any node of a cluster, and a task's due time follows the wall clock. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { open } from "../../../src/embedded/open.ts";
import { detached } from "../../../src/machines/owner.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { emptyCluster } from "../../cluster/machines.ts";
import { pluck } from "../../support/checks.ts";
import { set } from "../node-world.ts";

const queue = "jobs";
const context = { owner: detached };

suite("waiting at a follower for a task's result and event", () => {
  for (const byCheckpoint of [false, true]) {
    test(`a follower delivers an awaited result and event that arrive by ${byCheckpoint ? "checkpoint" : "log"}`, async () => {
      const cluster = await emptyCluster();
      const leader = await cluster.leader();
      await cluster.pass(300);
      const follower = must(cluster.others(leader)[0]);
      const call = <V extends Verb>(verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> =>
        cluster.time.drive(leader.node.requests.call(verb, request, context));
      await call("queue.create", { queue, keepMs: 600_000 });
      const { task } = await call("queue.push", { queue, payload: Buffer.from("x") });
      const { requests } = follower.node;
      const waitMs = 60_000;
      const waits = Promise.all([
        requests.call("queue.task", { queue, task, waitMs }, context),
        requests.call("queue.events", { queue, waitMs }, context),
      ]);
      await cluster.pass(200);
      const startMs = cluster.time.monotonicMs();
      follower.cutOff = byCheckpoint;
      const { tasks: leases } = await call("queue.pop", { queue });
      await call("queue.ack", { queue, leases, result: Buffer.from("7") });
      if (byCheckpoint) {
        await cluster.outgrowLog(set(0, 20_000));
        follower.cutOff = false;
      }
      const [{ state, result }, { events }] = await cluster.time.drive(waits);
      assert.ok(cluster.time.monotonicMs() - startMs < waitMs / 2, "woken, not timed out");
      await cluster.pass(100);
      assert.equal(follower.installed, byCheckpoint ? 1 : 0);
      assert.deepEqual([state, result], ["done", Buffer.from("7")]);
      assert.deepEqual(pluck(events, "type"), ["done", "empty"]);

      const stopped = assert.rejects(requests.call("queue.events", { queue, waitMs }, context), {
        code: "STOPPED",
      });
      await cluster.pass(200);
      await cluster.stop();
      await stopped;
    });
  }
});

test("a task is due at its wall clock time, even while log time is a day ahead", async () => {
  const clock = new VirtualClock();
  await using db = await open({ memory: true, clock });
  const jobs = db.queue("default");
  clock.shiftWall(86_400_000);
  await jobs.pop();
  clock.shiftWall(-86_400_000);
  await jobs.push("soon", { at: clock.wallMs() + 60_000 });
  await clock.advance(59_999);
  assert.equal(await jobs.pop(), undefined);
  await clock.advance(1);
  assert.equal((await jobs.popMany(9)).length, 1);
  await jobs.push("past", { at: clock.wallMs() - 1 });
  assert.equal((await jobs.popMany(9)).length, 1);
});
