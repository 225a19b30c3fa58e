/** A detached worker in a cluster, in a shared directory and on PostgreSQL. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Truba } from "../../../src/client/truba.ts";
import { open } from "../../../src/index.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { startTask } from "../../client/queues/detached-task.ts";
import { LossyProxy } from "../../client/lossy-proxy.ts";
import { SpreadWorld } from "../../client/spread-world.ts";
import { until } from "../../support/checks.ts";
import { freshLog, instance } from "../../support/postgres/instances.ts";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

suite("Q90: the task of a detached worker outlasts its node", () => {
  test("a worker in a node's process keeps its task while the others take that node for dead", () =>
    SpreadWorld.run("abc", async (world) => {
      const channel = new LocalChannel(world.member("a").node, world.clock, async () => {});
      const { assertRanOnce } = await startTask(new Truba(channel, world));
      world.cutOff("a");
      await world.pass(15_000);
      world.network.healAll();
      await world.pass(3_000);
      await assertRanOnce();
    }));

  test("a takeover of a shared directory keeps the leases of the old owner and the new one", async () => {
    using place = new TemporaryDirectory();
    await using owner = await open(place.path, { shared: true });
    await using other = await open(place.path, { shared: true });
    const left = await startTask(owner);
    const { jobs, assertRanOnce } = await startTask(other);
    await owner.close();
    assert.equal((await jobs.count()).leased, 2);
    await jobs.cancel(left.task.task);
    await assertRanOnce();
  });

  test(
    "an instance keeps its task although it misses its heartbeats",
    { skip: noPostgres },
    async () => {
      await using server = await PostgresServer.create();
      const log = freshLog(server);
      const { host } = new URL(log.url);
      await using proxy = await LossyProxy.before(host);
      const setup = { deadAfterMs: 1_000 };
      await using a = await instance({ ...log, url: log.url.replace(host, proxy.address) }, setup);
      await using b = await instance(log, setup);
      const { task, assertRanOnce } = await startTask(a.db);
      const asked = { queue: "jobs", state: "leased", holders: true } as const;
      proxy.hangs = true;
      await until(
        async () => (await b.channel.call("queue.peek", asked)).tasks[0]?.holder === "detached",
      );
      proxy.hangs = false;
      proxy.cut();
      await task.extend();
      await assertRanOnce();
    },
  );
});
