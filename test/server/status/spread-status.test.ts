/** The status that any node of a spread cluster reports, including a node without replicas. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { responseIn, textIn } from "../../../src/client/resp/resp-responses.ts";
import { healthError, readinessError } from "../../../src/node/readiness.ts";
import type { KeyPlace } from "../../../src/protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import type { ClusterStatus } from "../../../src/protocol/cluster-status.ts";
import { heartbeatOf } from "../../../src/server/status/heartbeat.ts";
import { jsonSchemaOf } from "../../../src/server/http/json-schema.ts";
import { registryOf } from "../../../src/server/metrics/metrics-registry.ts";
import { databaseMetrics } from "../../../src/server/metrics/node-metrics.ts";
import { nodeStatus } from "../../../src/protocol/node-status.ts";
import { statusOf } from "../../../src/server/status/node-status.ts";
import { nameInPartition, upTo } from "../../support/numbered.ts";
import { assertMatches } from "../http/schema-check.ts";
import { MemberWorld, type StartOptions } from "../member-world.ts";

const partitions = 4;
const hourMs = 3_600_000;
/** One key for each partition. */
const keys = upTo(partitions).map((partition) =>
  nameInPartition("key-", { partition, partitions }),
);

class SpreadMembers extends MemberWorld {
  /** Starts a cluster with one record in every partition. */
  static async start(hosts: string, options: StartOptions): Promise<SpreadMembers> {
    const world = new SpreadMembers();
    const cluster = { rebalanceAfterMs: 500, rebuildAfterMs: hourMs, ...options.cluster };
    const shared = { partitions, placement: "spread", ...options, cluster } as const;
    for (const host of hosts.split("")) await world.add(host, { ...shared, founds: host === "a" });
    await world.pass(hosts.length > 2 ? 6_000 : 1_000);
    await world.command(
      "a",
      keys.map((key) => ["SET", key, "value"]),
    );
    await world.pass(1_000);
    return world;
  }

  async reply(host: string, ...command: string[]): Promise<RespReply> {
    return (await this.command(host, [["HELLO", "3"], command])).at(-1) ?? null;
  }

  async text(host: string, ...command: string[]): Promise<string> {
    return textIn((await this.command(host, [command]))[0]);
  }

  async status(host: string): Promise<ClusterStatus> {
    return responseIn(await this.reply(host, "TRUBA.STATUS")) as ClusterStatus;
  }

  async where(host: string, key: string): Promise<KeyPlace["nodes"]> {
    return (responseIn(await this.reply(host, "TRUBA.WHERE", key)) as KeyPlace).nodes;
  }

  metrics(host: string): Promise<string> {
    return registryOf(databaseMetrics(this.context(host).node, undefined), false).metrics();
  }

  /** Returns the names of the members that hold the partition. */
  holders(partition: number): string[] {
    const { replicas } = must(this.context("a").node.cluster.places()[partition]);
    return replicas.map(({ name }) => name);
  }
}

/** Starts a cluster in which `a` holds all replicas and `b` holds none. */
function gatewayWorld(): Promise<SpreadMembers> {
  const cluster = { rebalanceAfterMs: hourMs, deadAfterMs: hourMs };
  return SpreadMembers.start("ab", { replicationFactor: 1, cluster });
}

suite("a node without any replica", () => {
  test("a node without replicas reports the cluster's totals and lists, and its own metrics", async () => {
    await using world = await gatewayWorld();
    await world.command("a", [
      ["QUEUE.CREATE", "emails"],
      ["QUEUE.PUSH", "emails", "hello"],
      ["SESSION.CREATEKIND", "checkout"],
      ["SESSION.NEW", "checkout", "DETACHED", "AFTER", "0"],
    ]);
    await world.pass(1_000);
    const http = { address: "b:2", connections: 0 };
    const answer = await world.time.drive(statusOf(world.context("b"), http));
    const status = JSON.parse(JSON.stringify(answer)) as Record<string, unknown>;
    const { records, tasks, queuesCount, incomplete, partitions: own } = status;
    assert.deepEqual([records, queuesCount, incomplete, own], [4, 1, undefined, []]);
    assert.deepEqual(tasks, { waiting: 1, delayed: 0, leased: 0, dead: 0 });
    assert.match(JSON.stringify(status["queues"]), /"queue":"emails"/);
    assert.match(JSON.stringify(status["kinds"]), /"kind":"checkout".*"stored":1.*"due":1/);
    assertMatches(jsonSchemaOf(nodeStatus, "response"), status, "the status");
    const info = await world.text("b", "INFO");
    for (const line of ["db0:keys=4,", "truba_records:4", "incomplete:0", "truba_replicas:0"])
      assert.ok(info.includes(line), line);
    assert.match(await world.metrics("b"), /^truba_replicas 0$[^]*^truba_records 0$/m);
    assert.match(await world.metrics("b"), /^truba_forwarded_reads_total [1-9]/m);
    assert.match(await world.metrics("a"), /^truba_replicas 4$[^]*^truba_leaders 4$/m);
    assert.match(heartbeatOf(world.context("b")).warning ?? "", /each partition has one replica/);
  });

  test("a gateway marks its totals as incomplete and fails TRUBA.WHERE while no replica is up", async () => {
    await using world = await gatewayWorld();
    world.kill("a");
    await world.pass(200);
    const { incomplete, placement } = await world.status("b");
    assert.equal(incomplete, true);
    const warning = /^partitions 0-3 have no reachable replica \(down: a\)/;
    assert.match(placement?.warnings.join() ?? "", warning);
    assert.match(heartbeatOf(world.context("b")).warning ?? "", warning);
    assert.match(await world.text("b", "INFO"), /truba_totals_incomplete:1/);
    assert.match(await world.metrics("b"), /^truba_partitions_unavailable 4$/m);
    const refusal = await world.reply("b", "TRUBA.WHERE", "key");
    assert.equal(refusal instanceof RespError && refusal.code, "NOQUORUM");
  });

  test("a gateway returns its status in bounded time when its host goes silent", async () => {
    await using world = await gatewayWorld();
    must(world.all[0]).cutOff = true;
    const startMs = world.time.monotonicMs();
    assert.equal((await world.status("b")).incomplete, true);
    assert.ok(world.time.monotonicMs() - startMs < 1_200);
  });
});

suite("six nodes at replication factor 2", () => {
  test("status shows three replicas for each key, and the partitions affected by dead nodes", async () => {
    await using world = await SpreadMembers.start("abcdef", { replicationFactor: 2 });
    const { placement, advice } = await world.status("f");
    assert.deepEqual(
      placement?.nodes.map(({ replicas }) => replicas),
      [2, 2, 2, 2, 2, 2],
    );
    assert.deepEqual([placement.warnings, advice], [[], undefined]);
    for (const [partition, key] of keys.entries()) {
      const nodes = await world.where("f", key);
      assert.deepEqual(
        nodes.map(({ role }) => role),
        ["leader", "follower", "follower"],
      );
      assert.deepEqual(
        nodes.map(({ name }) => name),
        world.holders(partition),
      );
    }
    const victim = must(world.holders(1).find((name) => name !== "a"));
    const spared = keys.findIndex((_, partition) => !world.holders(partition).includes(victim));
    const { node } = world.context("a");
    assert.equal(typeof heartbeatOf(world.context("a")).placement, "number");
    assert.equal(healthError(node), undefined);
    world.kill(victim);
    await world.pass(3_000);
    const weakened = (await world.status("a")).placement?.warnings.join() ?? "";
    assert.match(weakened, new RegExp(`too few replicas \\(down: ${victim}\\)`));
    assert.match(await world.metrics("a"), /^truba_partitions_under_replicated 2$/m);
    assert.equal((await world.where("a", must(keys[1]))).length, 2);
    assert.deepEqual([readinessError(node)?.code, healthError(node)?.code], [undefined, "LOADING"]);
    assert.equal(heartbeatOf(world.context("a")).warning, undefined, "two voters are up");
    const waited = async (partition: number) =>
      (
        await world.command("a", [
          ["SET", must(keys[partition]), "again"],
          ["WAIT", "2", "0"],
        ])
      )[1];
    assert.deepEqual([await waited(spared), await waited(1)], [2, 1]);

    world.kill(must(world.holders(1).find((name) => name !== "a" && name !== victim)));
    await world.pass(4_000);
    assert.match(heartbeatOf(world.context("a")).warning ?? "", /no leader \(down: ., .\)/);
    const info = await world.text("a", "CLUSTER", "INFO");
    assert.match(info, /cluster_state:ok[^]*cluster_slots_fail:(4096|8192)/);
    assert.equal((await world.status("a")).totals.records, 4);
  });
});

suite("full placement with more nodes than replicas", () => {
  test("status suggests spread placement, and CONFIG SET turns it on and off", async () => {
    await using world = await SpreadMembers.start("abcd", { placement: "full" });
    const counts = async () => (await world.status("d")).placement?.nodes.map((it) => it.replicas);
    assert.match((await world.status("d")).advice ?? "", /truba set placement spread/);
    assert.deepEqual(
      [await counts(), heartbeatOf(world.context("d")).placement],
      [undefined, undefined],
    );
    const refusal = await world.reply("d", "CONFIG", "SET", "placement", "thin");
    assert.match(refusal instanceof RespError ? refusal.text : "", /must be full or spread/);
    for (const [placement, each] of [
      ["spread", 3],
      ["full", 4],
    ] as const) {
      assert.equal(await world.text("d", "CONFIG", "SET", "placement", placement), "OK");
      await world.pass(5_000);
      assert.deepEqual(await counts(), [each, each, each, each]);
      assert.deepEqual(responseIn(await world.reply("b", "CONFIG", "GET", "placement")), {
        placement,
      });
    }
  });
});
