/** A replica frees its old state before it loads a peer's checkpoint, and never shows an empty one. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { HttpPort } from "../../src/server/http/http-port.ts";
import { emptyCluster } from "../cluster/machines.ts";
import { type MemberClient, MemberClients } from "../server/member-clients.ts";
import { isFreed } from "../support/garbage.ts";
import { set } from "./node-world.ts";

/** Stops in the middle of a follower's load, in which each read takes ten seconds. */
async function loadingFollower(
  prepare: (follower: MemberClient) => Promise<unknown>,
  hasLed = false,
) {
  const memory = { maxBytes: 2 ** 26, machineBytes: 2 ** 40 };
  const cluster = await emptyCluster({ partitions: 1, memory });
  const clients = new MemberClients(cluster);
  await cluster.pass(2_000);
  const first = await cluster.leader();
  const host = hasLed ? first : must(cluster.others(first)[0]);
  const follower = await clients.connect(host);
  await follower.ask("SET a old; QUEUE.CREATE known");
  await prepare(follower);
  const state = new WeakRef(host.partition().state);
  const before = { position: host.partition().position, bytes: host.partition().state.usedBytes };
  host.cutOff = true;
  await cluster.within(10_000, () => cluster.others(host).some(({ leads }) => leads));
  const leader = await clients.connect(await cluster.leader());
  await leader.ask("SET a new; QUEUE.PUSH known first");
  await cluster.outgrowLog(set(0, 20_000));
  host.checkpointReadMs = 10_000;
  host.cutOff = false;
  await cluster.within(10_000, () => !host.partition().hasState);
  const finish = async (): Promise<void> => {
    assert.equal(host.installed, 0);
    host.checkpointReadMs = 0;
    await cluster.within(60_000, () => host.installed === 1);
    await cluster.pass(2_000);
    await cluster.expectEqual();
    assert.equal(host.fatal, undefined);
  };
  const stop = () => clients[Symbol.asyncDispose]();
  return { cluster, follower, state, before, finish, [Symbol.asyncDispose]: stop };
}

suite("a replica that loads a peer's checkpoint", () => {
  test("has freed its old state, but keeps that memory and its waiting workers", async () => {
    await using story = await loadingFollower((follower) =>
      follower.ask("HELLO 3; GET a; QUEUE.SUBSCRIBE known CREDIT 1"),
    );
    const { host, wire } = story.follower;
    assert.ok(await isFreed(story.state));
    await story.cluster.pass(3_000);
    const { position, state } = host.partition();
    assert.deepEqual({ position, bytes: state.usedBytes }, story.before);
    await story.finish();
    assert.match(wire.take(), /first/);
  });

  test("has freed it although a request keeps the partition, or a former leader's duty waits", async () => {
    for (const hasLed of [false, true]) {
      const kept: Partition[] = [];
      await using story = await loadingFollower((follower) => {
        kept.push(follower.host.partition());
        return follower.ask("SET soon x PX 200");
      }, hasLed);
      assert.ok(await isFreed(story.state), `hasLed: ${hasLed}`);
      assert.throws(() => kept[0]?.stack, { code: "LOADING" });
      await story.finish();
    }
  });

  test("refuses writes and reads as a node that is catching up", async () => {
    await using story = await loadingFollower(async () => {});
    const { follower } = story;
    const commands = [
      ["SET b 1", "QUEUE.PUSH known x", "QUEUE.POP known"],
      ["GET a", "MGET a b", "DBSIZE", "SCAN 0", "QUEUE.STATS known", "QUEUE.LIST"],
    ].flat();
    for (const mode of ["READONLY", "READWRITE"]) {
      await follower.ask(mode);
      for (const command of commands)
        assert.match(await follower.ask(command), /^-LOADING/, `${mode}, ${command}`);
    }
    await story.finish();
    assert.equal(await follower.ask("SET b 1; GET a"), "+OK new");
  });

  test("stops cleanly, and catches up after its restart", async () => {
    await using story = await loadingFollower(async () => {});
    const { host } = story.follower;
    host.checkpointReadMs = 0;
    await host.restart("stop");
    await story.cluster.pass(2_000);
    await story.cluster.expectEqual();
  });

  test("is not ready, and still reports its status and metrics", async () => {
    await using story = await loadingFollower(async () => {});
    const { cluster, follower } = story;
    const { context } = follower;
    const { access } = context;
    const port = new HttpPort({ context, access, origins: [], processMetrics: false });
    const app = port.injectable({ host: "127.0.0.1", port: 8080 });
    const statusOf = async (path: string): Promise<number | undefined> => {
      let status: number | undefined;
      void app.inject(path).then(({ statusCode }) => (status = statusCode));
      await cluster.within(8_000, () => status !== undefined);
      return status;
    };
    assert.equal(await statusOf("/metrics"), 200);
    assert.equal(await statusOf("/health/ready"), 503);
    assert.equal(await statusOf("/v1/status"), 200);
    assert.match(await follower.ask("INFO"), /loading:1.*truba_totals_incomplete:1/);
    await story.finish();
    assert.equal(await statusOf("/health/ready"), 200);
    await app.close();
  });
});
