/** A detached worker keeps its running tasks for their leases, whatever its connection does. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { giveBackTasks } from "../../../src/client/give-back.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { DeliveredTask } from "../../../src/protocol/verbs/requests.ts";
import { Gate, until } from "../../support/checks.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";
import { LossyProxy } from "../lossy-proxy.ts";
import { SpreadWorld } from "../spread-world.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, noTasks, ways } from "../ways.ts";
import { startTask } from "./detached-task.ts";

const leaseMs = 60_000;
/** Longer than a reservation, and than the client's timeout. */
const outageMs = 35_000;

function onServer(body: (world: SpreadWorld, db: Truba) => Promise<void>): Promise<void> {
  const run = async (world: SpreadWorld) => body(world, (await world.connect("a")).db);
  return SpreadWorld.run("a", run, { placement: "full" });
}

suite("Q90: the task of a detached worker outlasts its connection", () => {
  const faults: Record<string, (world: SpreadWorld) => unknown> = {
    "a cut": (world) => world.network.cut("client", "a"),
    "a long stop of the server": (world) => world.restart("a", "stop", outageMs),
    "a crash of the server": (world) => world.restart("a", "kill", outageMs),
  };
  for (const [name, strike] of Object.entries(faults))
    test(`the worker renews its lease after ${name}`, () =>
      onServer(async (world, db) => {
        const { assertRanOnce } = await startTask(db, { lease: leaseMs });
        await strike(world);
        await world.pass(leaseMs + 1_000);
        await assertRanOnce();
      }));

  test("an acknowledgement and a progress report outlast the client's timeout", () =>
    onServer(async (world, db) => {
      const { task, finish, assertRanOnce } = await startTask(db, { lease: leaseMs });
      const restarted = world.restart("a", "kill", outageMs);
      await world.pass(100);
      finish.open();
      await Promise.all([task.progress(1), restarted]);
      await assertRanOnce();
    }));

  test("the signal aborts when the lease ends, and the next delivery has a loss", () =>
    onServer(async (world, db) => {
      const { jobs, task, runs } = await startTask(db, { lease: 20_000 });
      await jobs.alter({ maxLosses: 2 });
      world.network.partition("client", "a");
      await world.pass(19_900);
      assert.ok(!task.signal.aborted);
      await world.until(() => task.signal.aborted);
      world.network.healAll();
      await world.until(() => runs.length === 2);
      assert.deepEqual([task.losses, runs[1]?.losses, runs[1]?.deliveries], [0, 1, 1]);
    }));

  test("a cancel reaches the worker before a renewal, also after a long outage", () =>
    onServer(async (world, db) => {
      const { jobs, task } = await startTask(db);
      await world.restart("a", "kill", outageMs);
      await world.pass(3_000);
      await jobs.cancel(task.task);
      await world.until(() => task.signal.aborted);
    }));

  test("renewals leave more than half of the lease", () =>
    onServer(async (world, db) => {
      const { task } = await startTask(db, { lease: 1_000 });
      for (let ms = 0; ms < 2_000; ms += 10, await world.pass(10))
        assert.ok(task.leaseEndsAt.getTime() - world.member("a").node.requests.logTimeMs > 500);
    }));

  for (const scheme of ["", "http://"])
    test(`the worker holds its task again after a proxy has cut ${scheme ? "HTTP" : "RESP"}`, async () => {
      await using node = await TestNode.start();
      await using proxy = await LossyProxy.before(scheme ? await node.httpUrl() : node.address);
      await using db = await (scheme ? connectHttp : connect)(scheme + proxy.address);
      const { assertRanOnce } = await startTask(db);
      const channel = new LocalChannel(node.node, new SystemClock(), async () => {});
      const asked = { queue: "jobs", state: "leased", holders: true } as const;
      const holder = async () => (await channel.call("queue.peek", asked)).tasks[0]?.holder;
      const before = await holder();
      proxy.cut();
      await until(async () => ![before, "detached"].includes(await holder()));
      await assertRanOnce();
    });

  test("the option is refused unless it is a boolean", async () => {
    await using node = await TestNode.start();
    for (const way of ways) {
      await using db = await clientOf(node, way);
      const work = (detached: boolean) =>
        db.queue("default").work({ detached, onError() {} }, () => {});
      assert.throws(() => work("yes" as never), { code: "BADVALUE", message: /^detached/ });
    }
  });
});

suite("Q91: closing a detached worker", () => {
  for (const closed of ["worker", "db"] as const)
    test(`${closed}.close leaves a running task to its lease, and returns a prefetched one`, () =>
      onServer(async (world, db) => {
        const { worker } = await startTask(db, { lease: 5_000, prefetch: 2 });
        const jobs = (await world.connect("a")).db.queue("jobs");
        await jobs.push("b");
        await world.pass(100);
        assert.equal((await jobs.count()).leased, 2);
        await { worker, db }[closed].close();
        await world.pass(4_000);
        assert.deepEqual(await jobs.count(), { ...noTasks, waiting: 1, leased: 1 });
        await world.pass(2_000);
        assert.deepEqual([(await jobs.pop())?.losses, (await jobs.pop())?.losses], [1, 0]);
      }));

  test("a task that is on its way over RESP goes back", () =>
    onServer(async (world, db) => {
      const other = await world.connect("a", { network: world.network.host("other") });
      const jobs = other.db.queue("default");
      db.queue("default").work({ detached: true }, () => {});
      await world.pass(100);
      world.network.partition("client", "a");
      await jobs.push("a");
      await world.pass(100);
      assert.equal((await jobs.count()).leased, 1);
      await Promise.all([db.close(), world.pass(100).then(() => world.network.healAll())]);
      assert.equal((await jobs.pop({ wait: 1_000 }))?.deliveries, 1);
    }));

  test("a task that is on its way over HTTP goes back", async (t) => {
    const { fetch } = globalThis;
    const returning = new Gate();
    t.mock.method(globalThis, "fetch", async (url: string, init: RequestInit) => {
      if (init.method === "DELETE") await returning.opened;
      if (url.endsWith("nack")) {
        returning.open();
        await sleep(50);
      }
      return fetch(url, init);
    });
    await using node = await TestNode.start();
    await using other = await clientOf(node, "in process");
    await using db = await clientOf(node, "over HTTP");
    const worker = db.queue("default").work({ detached: true, lease: "1h" }, () => {});
    await until(() => node.node.requests.takes.waiting > 0);
    worker.close();
    await other.queue("default").push("a");
    await db.close();
    assert.deepEqual(await other.queue("default").count(), { ...noTasks, waiting: 1 });
  });

  test("a node that stops with its worker returns the task of a pending pop", async () => {
    const setup = { clock: new SystemClock(), files: new MemoryFileSystem(), partitions: 1 };
    const queue = "default";
    for (let turns = 0; turns < 4; turns++) {
      const node = await openNode({ ...setup, random: new SystemRandom() });
      const channel = new LocalChannel(node, setup.clock, () => stopNode(node));
      const { leased } = await channel.call("queue.count", { queue });
      await channel.call("queue.push", { queue, payload: Buffer.from("a") });
      const items = (tasks: readonly DeliveredTask[]) => void giveBackTasks(channel, queue, tasks);
      channel.tasks({ queue, credit: 1, detached: true }, { items, ended() {} });
      for (let turn = 0; turn < turns; turn++) await nextTurn();
      await channel.close();
      assert.equal(leased, 0);
    }
  });
});
