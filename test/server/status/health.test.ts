/** A member is healthy only if it replicates; every node reports that, and what waits for it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { FollowerLag } from "../../../src/cluster/health/follower-lag.ts";
import { healthError, readinessError } from "../../../src/node/readiness.ts";
import { registryOf } from "../../../src/server/metrics/metrics-registry.ts";
import { databaseMetrics } from "../../../src/server/metrics/node-metrics.ts";
import { statusOf } from "../../../src/server/status/node-status.ts";
import { membersOf } from "../../../src/server/members.ts";
import type { Machine } from "../../cluster/machines.ts";
import { enough, none } from "../../node/disk-space.ts";
import { MemberWorld, type StartOptions } from "../member-world.ts";

const hourMs = 3_600_000;
const spread = (cluster: StartOptions["cluster"] = {}): StartOptions => ({
  placement: "spread",
  partitions: 4,
  cluster: { rebalanceAfterMs: 500, rebuildAfterMs: hourMs, deadAfterMs: 2_000, ...cluster },
});

class HealthWorld extends MemberWorld {
  readonly #logs = new Map<string, string[]>();

  static async start(hosts: string, options: StartOptions = {}): Promise<HealthWorld> {
    const world = new HealthWorld();
    for (const host of hosts.split("")) await world.add(host, { ...options, founds: host === "a" });
    await world.pass(4_000);
    return world;
  }

  override machine(host: string): Machine {
    const machine = super.machine(host);
    const lines: string[] = [];
    const log = (_fields: object, message: string): void => void lines.push(message);
    machine.logger = { ...silentLogger, info: log, warn: log };
    this.#logs.set(host, lines);
    return machine;
  }

  at(host: string): Machine {
    return must(this.all.findLast(({ address }) => address.host === host));
  }

  /** Returns the matching lines since the last call. */
  logged(host: string, pattern = /./): string[] {
    return must(this.#logs.get(host))
      .splice(0)
      .filter((line) => pattern.test(line));
  }

  status(host: string) {
    return this.time.drive(
      statusOf(this.context(host), { address: "", connections: 0 }, { placement: true }),
    );
  }

  waits(host: string): string {
    return must(this.at(host).node.cluster.health).waits().join("\n");
  }

  strict(host: string): string {
    return healthError(this.at(host).node)?.message ?? "passes";
  }

  /** Waits until every running node reports these healths of the members. */
  async agree(healths: string, maxMs: number): Promise<void> {
    const reports = ({ address }: Machine): boolean =>
      membersOf(this.context(address.host))
        .map(({ health }) => health)
        .join(" ") === healths;
    await this.within(maxMs, () => this.all.filter(({ isUp }) => isUp).every(reports));
  }

  remove(at: string, name: string, force = false): Promise<number> {
    return this.time.drive(this.at(at).node.cluster.removeMember({ name, force }));
  }
}

suite("the health of members", () => {
  for (const placement of ["full", "spread"] as const)
    test(`a voter with a full disk counts as missing, with the placement ${placement}`, async () => {
      await using world = await HealthWorld.start("abc", { placement });
      const metrics = () =>
        registryOf(databaseMetrics(world.at("a").node, undefined), false).metrics();
      world.at("c").node.setDiskSpace(none);
      await world.agree("healthy healthy disk-full", 300);
      assert.match(world.strict("b"), /2 of 3 voters healthy \(disk-full: c\)/);
      assert.match(must((await world.status("b")).warning), /disk-full: c|c has a full disk/);
      assert.match(await metrics(), /^truba_member_healthy\{member="c"\} 0$/m);
      assert.match(await metrics(), /^truba_partitions_under_replicated 2$/m);
      world.at("b").node.setDiskSpace(none);
      await world.agree("healthy disk-full disk-full", 300);
      assert.match(await metrics(), /^truba_partitions_unavailable 2$/m);
      for (const host of "bc") world.at(host).node.setDiskSpace(enough);
      await world.within(1_000, () => world.strict("b") === "passes");
    });

  test("a slow disk is healthy, and a frozen one is not", async () => {
    await using world = await HealthWorld.start("abc");
    world.logged("b");
    world.at("c").syncMs = 1_000;
    for (let count = 0; count < 60; count++) {
      await world.at("a").set("key", `${count}`);
      await world.pass(200);
    }
    assert.deepEqual(world.logged("b", /^c (is|has)/), []);
    world.at("c").syncMs = 12_000;
    await world.at("a").set("key", "last");
    await world.agree("healthy healthy disk-stalled", 7_000);
    world.at("c").syncMs = 0;
    await world.agree("healthy healthy healthy", 14_000);
  });

  test("a spread node is not ready while its frozen disk makes it refuse a partition", async () => {
    await using world = await HealthWorld.start("abc", spread());
    const frozen = world.at("c");
    frozen.syncMs = 100;
    for (let count = 0; count < 10; count++) await frozen.set("key", "slow");
    frozen.syncMs = 12_000;
    await assert.rejects(frozen.set("key", "last"), { code: "UNKNOWNOUTCOME" });
    assert.equal(readinessError(frozen.node)?.code, "NOQUORUM");
    assert.equal(readinessError(world.at("b").node), undefined);
    frozen.syncMs = 0;
    await world.within(14_000, () => readinessError(frozen.node) === undefined);
  });

  test("a follower that receives no entries is behind, also for the next leader", async (context) => {
    await using world = await HealthWorld.start("abc", { partitions: 1 });
    const { mock } = context.mock.method(must(world.at("c").node.raftGroups[0]), "step", () => {});
    await world.at("a").set("key", "value");
    await world.agree("healthy healthy behind", 11_000);
    must(world.at("a").node.raftGroups[0]).transferLeadership(
      must(world.at("b").node.raftGroups[0]).replica,
    );
    await world.pass(1_000);
    assert.ok(world.at("b").leads);
    assert.match(world.strict("a"), /\(behind: c\)/);
    mock.restore();
    await world.agree("healthy healthy healthy", 2_000);
  });

  for (const [host, healths] of [
    ["a", "disconnected healthy disconnected"],
    ["b", "healthy disconnected disconnected"],
  ] as const)
    test(`all nodes report the same about a cut link between ${host} and c`, async () => {
      await using world = await HealthWorld.start("abc");
      world.network.partition(host, "c");
      await world.agree(healths, 7_000);
      await world.pass(1_000);
      const { warning, placement } = await world.status("a");
      assert.match(must(warning), new RegExp(`^${host} has no direct link to c`));
      for (const other of "abc") {
        const status = await world.status(other);
        assert.deepEqual(
          [status.warning, status.placement?.warnings],
          [warning, placement?.warnings],
        );
        assert.notEqual(world.strict(other), "passes");
      }
      world.network.healAll();
      await world.agree("healthy healthy healthy", 7_000);
    });

  test("a member that accepts no connections is named, and gets replicas once it does", async () => {
    await using world = await HealthWorld.start("abc", spread({ rebalanceAfterMs: 5_000 }));
    world.network.refuse("d", true);
    await world.add("d", spread());
    await world.agree("healthy healthy healthy undialable", 5_000);
    await world.pass(2_000);
    assert.match(
      world.waits("d"),
      /^balancing needs d, which cannot be dialed at d:1 from a, b, c .*--advertise/,
    );
    assert.equal(world.at("d").node.replicas.length, 0);
    world.network.refuse("d", false);
    await world.within(8_000, () => world.at("d").node.replicas.length === 3);
  });

  test("a healthy voter is not removed while the majority depends on it", async () => {
    await using world = await HealthWorld.start("abcd", spread({ rebalanceAfterMs: hourMs }));
    world.at("c").node.setDiskSpace(none);
    await world.pass(1_000);
    await assert.rejects(world.remove("a", "b"), /no healthy majority \(disk-full: c\)/);
    await world.remove("a", "c");
    await world.within(10_000, () => world.names("a") === "abd");
  });
});

/** The distinct verdicts of a minute, at 1,000 entries per ms. */
const verdicts = (lag: FollowerLag, delayMs: number): boolean[] => {
  const seen = new Set<boolean>();
  for (let ms = 0; ms < 60_000; ms += 100) {
    lag.advance(100, { state: "replicate", match: 1_000 * (ms - delayMs) }, 1_000 * ms);
    seen.add(lag.isBehind);
  }
  return [...seen];
};

suite("a follower's lag", () => {
  test("the verdict follows the delay, and stays as it is between the two thresholds", () => {
    assert.deepEqual(verdicts(new FollowerLag(false), 8_000), [false]);
    assert.deepEqual(verdicts(new FollowerLag(false), 11_000), [false, true]);
    assert.deepEqual(verdicts(new FollowerLag(true), 8_000), [true]);
    assert.deepEqual(verdicts(new FollowerLag(true), 1_000), [true, false]);
  });
});

suite("what a cluster waits for", () => {
  test("a dead member without replicas does not block balancing", async () => {
    await using world = await HealthWorld.start("abc", spread({ rebalanceAfterMs: 3_000 }));
    await world.add("d", spread());
    await world.pass(500);
    assert.match(world.waits("a"), /^balancing begins when .* --rebalance-after/);
    world.kill("d");
    await world.add("e", spread());
    await world.within(10_000, () => world.at("e").node.replicas.length === 3);
    await world.pass(2_000);
    assert.equal(world.waits("a"), "");
  });

  test("a rebuild and a removal name their obstacles", async () => {
    await using world = await HealthWorld.start("abcd", spread());
    world.kill("d");
    await world.pass(1_500);
    assert.match(
      world.waits("a"),
      /^the rebuild of partitions .* --rebuild-after has passed; start d,/,
    );
    await world.at("d").startAgain();
    world.at("c").node.setDiskSpace(none);
    await world.pass(1_000);
    await world.remove("a", "d", true);
    await world.pass(3_000);
    const { nodes } = await world.status("a");
    assert.match(must(nodes[3]?.removal), /needs a healthy member .*; check c, or add a node/);
  });

  test("a removal says that a member with a full disk cannot give up its replicas", async (context) => {
    await using world = await HealthWorld.start("abcd");
    const { node } = world.at("c");
    node.setDiskSpace(none);
    context.mock.method(node.identity, "storeMembership", () => {
      throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    });
    await world.remove("a", "c");
    await world.pass(2_000);
    assert.match(world.waits("b"), /^c cannot give up partitions 0, 1 while its disk is full/);
  });

  test("status points to truba recover when most voters return without their data", async () => {
    await using world = await HealthWorld.start("abcde", spread());
    const [first = [], ...others] = world
      .at("a")
      .node.cluster.places()
      .map(({ replicas }) => replicas.map(({ name }) => name));
    // The founder and the majority of partition 0 must stay, so that the wiped nodes can join.
    const pairs = others.map((names) => names.filter((name) => name !== "a").slice(0, 2));
    const wiped = must(pairs.find((pair) => pair.some((name) => !first.includes(name))));
    for (const host of wiped) world.kill(host);
    await world.pass(2_000);
    assert.match(world.waits("a"), /^no majority of partitions? .* start or reconnect ., .,/);
    for (const host of wiped)
      void world
        .machine(host)
        .launch({ name: host, partitions: 4, cluster: { join: [{ host: "a", port: 1 }] } });
    await world.pass(4_000);
    const { waits, nodes } = await world.status("a");
    const advice = /returned without data; .*"truba recover"/;
    assert.match(must(waits?.[0]), advice);
    assert.match(must(nodes.find(({ removal }) => removal)?.removal), advice);
    const own = must(wiped[0]);
    assert.deepEqual(world.logged(own, new RegExp(`${own} is down`)), [
      `the former ${own} is down`,
    ]);
  });
});

suite("the log of a cluster", () => {
  test("an election and a lost majority take one line each, for all partitions", async () => {
    await using world = await HealthWorld.start("abc", { partitions: 8 });
    world.logged("c");
    world.kill("a");
    await world.pass(2_000);
    world.kill("b");
    await world.pass(8_000);
    assert.deepEqual(world.logged("c", /^(?!lost the link|cannot reach)/), [
      "a is down",
      "b was elected leader of partitions 0-7, after a",
      "b is down",
      'no majority of partitions 0-7 is reachable; start or reconnect a, b, or run "truba recover" if the data there is lost',
    ]);
    await world.at("a").startAgain();
    await world.pass(1_000);
    assert.match(world.logged("c").join("\n"), /a is healthy again\nregained the majority of part/);
  });

  test("a join, a move and a removal are logged with the members' names", async () => {
    const options = { ...spread(), partitions: 1 };
    await using world = await HealthWorld.start("abc", options);
    world.logged("a");
    await world.add("d", options);
    await world.pass(1_000);
    await world.remove("a", "c");
    await world.pass(3_000);
    assert.deepEqual(world.logged("a", /^(?!lost the link)/), [
      "d joined the cluster",
      "started removing c",
      "started moving partition 0 from c to d",
      "finished moving partition 0 from c to d",
      "removed c from the cluster",
    ]);
  });
});
