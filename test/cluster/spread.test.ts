/** Spread clusters of real nodes: replicas move as members change, and every node serves. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { HostOptions, MemberHost } from "../../simulator/members/member-host.ts";
import { must } from "../../src/base/assert.ts";
import type { PartitionPlace, Placement } from "../../src/cluster/cluster-view.ts";
import { partitionDirectory } from "../../src/node/replicas/partition-directory.ts";
import { healthError } from "../../src/node/readiness.ts";
import { nameInPartition, upTo } from "../support/numbered.ts";
import { World, why, wipe } from "./member-hosts.ts";

const partitions = 4;
const never = 3_600_000;
/** One key for each partition. */
const keys = upTo(partitions).map((partition) => nameInPartition("key", { partition, partitions }));

class SpreadWorld extends World {
  readonly #options: HostOptions;

  constructor(options: HostOptions) {
    super(1);
    const cluster = { rebalanceAfterMs: 500, rebuildAfterMs: 5_000, ...options.cluster };
    this.#options = { partitions, placement: "spread", ...options, cluster };
  }

  get running(): MemberHost[] {
    return this.hosts.filter(({ node }) => node !== undefined);
  }

  /** The number of open replicas on each running node. */
  get counts(): number[] {
    return this.running.map(({ node }) => must(node).replicas.length);
  }

  get ledCounts(): number[] {
    return this.running.map(
      ({ node }) => must(node).replicas.filter(({ ledTerm }) => ledTerm > 0).length,
    );
  }

  add(number: number, options: HostOptions = {}, join = number === 0 ? [] : [0]): MemberHost {
    return this.launch(number, join, { ...this.#options, ...options });
  }

  /** Waits until each running node holds one of `counts` replicas, and nothing moves. */
  async settle(...counts: number[]): Promise<void> {
    const isSettled = (host: MemberHost): boolean =>
      host.node !== undefined &&
      healthError(host.node) === undefined &&
      counts.includes(host.node.replicas.length) &&
      placesOf(host).every(
        ({ wanted, replicas }) => replicas.length === wanted && replicas.every(({ move }) => !move),
      );
    await this.until(() => this.hosts.every((host) => !host.isRunning || isSettled(host)), 30_000);
  }

  async write(host: MemberHost, value: string): Promise<void> {
    for (const key of keys) await this.set(host, value, key);
  }

  /** Asserts that every running node reads the value from every partition. */
  async expect(value: string): Promise<void> {
    for (const host of this.running)
      for (const key of keys) assert.equal(await this.get(host, key), value, `${host.name} ${key}`);
  }
}

/** Starts one node, writes to every partition, and then lets the other nodes join. */
async function clusterOf(count: number, options: HostOptions = {}): Promise<SpreadWorld> {
  const world = new SpreadWorld(options);
  const first = world.add(0);
  await world.until(() => first.isReady);
  await world.write(first, "first");
  await world.result(must(first.node).checkpoint());
  const others = Array.from({ length: count - 1 }, (_, at) => world.add(at + 1));
  await world.until(() => others.every(({ isReady }) => isReady));
  return world;
}

function placesOf({ node }: MemberHost): readonly PartitionPlace[] {
  return must(node).cluster.places();
}

function holdersOf(host: MemberHost, partition: number): string[] {
  return must(placesOf(host)[partition]).replicas.map(({ name }) => name);
}

/** Returns the partitions for which the machine has checkpoint files. */
function storedOn({ files, dataDirectory }: MemberHost): number[] {
  const has = (partition: number): boolean =>
    files
      .paths()
      .some((path) => path.startsWith(`${partitionDirectory(dataDirectory, partition)}/`));
  return [...keys.keys()].filter(has);
}

const heldBy = ({ node }: MemberHost): number[] => must(node).replicas.map(({ id }) => id);
const lacking = (host: MemberHost) => [...keys.keys()].filter((at) => !heldBy(host).includes(at));

suite("cluster: a member without replicas", () => {
  const options = { replicationFactor: 1, cluster: { rebalanceAfterMs: never } };

  test("a member without replicas serves all partitions and reports their totals, even after a restart", async () => {
    const world = await clusterOf(2, options);
    const gateway = world.host(1);
    assert.deepEqual(world.counts, [4, 0]);
    await world.write(gateway, "second");
    gateway.end("powerLoss");
    gateway.start();
    await world.until(() => gateway.isReady);
    await world.expect("second");
    assert.deepEqual(
      placesOf(gateway).map(({ totals, replicas }) => [totals?.records, replicas[0]?.name]),
      keys.map(() => [1, "h0"]),
    );
  });

  test("a member without replicas admits new members and changes the roster", async () => {
    const world = await clusterOf(2, options);
    const third = world.add(2, {}, [1]);
    await world.until(() => third.isReady);
    await world.result(must(third.node).cluster.setReplicationFactor(3));
    await world.settle(4);
    await world.expect("first");
  });

  test("without any leader a node is unhealthy, and the only replica is never replaced", async () => {
    const world = await clusterOf(3, options);
    const [a, b] = [world.host(0), world.host(1)];
    a.end("kill");
    await world.pass(8_000);
    assert.equal(must(healthError(must(b.node))).code, "NOQUORUM");
    assert.deepEqual(world.counts, [0, 0]);
    a.start();
    await world.until(() => world.running.length === 3 && b.isReady && a.isReady);
    await world.expect("first");
  });
});

suite("cluster: choosing the placement", () => {
  test("a single node stores its placement and rejects a later option that contradicts it", async () => {
    const world = new SpreadWorld({ placement: undefined });
    const host = world.host(0);
    const restart = async (placement?: Placement): Promise<string | undefined> => {
      host.end("powerLoss");
      world.add(0, { placement });
      await world.until(() => host.isReady || host.refusal !== undefined);
      return host.refusal ?? host.node?.cluster.placement;
    };
    assert.deepEqual([await restart(), await restart("full")], ["full", "full"]);
    assert.match(must(await restart("spread")), /placement is full.*truba set placement spread/);
    await restart();
    await must(host.node).cluster.setPlacement("spread");
    assert.deepEqual([await restart(), await restart("full")], ["spread", "spread"]);
  });

  test("a node configured with a different placement cannot join the cluster", async () => {
    const world = await clusterOf(1, { placement: undefined });
    const other = world.add(1, { placement: "spread" });
    await world.until(() => other.refusal !== undefined);
    assert.match(must(other.refusal), /placement is full/);
  });
});

suite("cluster: spread placement", () => {
  test("three nodes hold all partitions, and three more get their share of replicas and leaders", async () => {
    const world = await clusterOf(3);
    await world.settle(4);
    assert.deepEqual(world.ledCounts, [4, 0, 0]);
    const { placementVersion } = must(world.host(0).node).cluster;
    for (const number of [3, 4, 5]) world.add(number);
    const moves = new Set<string>();
    await world.until(() => {
      for (const { replicas } of placesOf(world.host(0))) {
        assert.equal(replicas.filter(({ role }) => role !== "learner").length, 3);
        for (const { move, percent } of replicas) moves.add(`${move} ${percent}`);
      }
      return world.counts.join() === "2,2,2,2,2,2" && Math.max(...world.ledCounts) === 1;
    });
    await world.settle(2);
    assert.ok(moves.has("arriving 0") && moves.has("draining undefined"), [...moves].join());
    await world.expect("first");
    await world.pass(1_000);
    const versions = new Set(world.running.map(({ node }) => node?.cluster.placementVersion));
    assert.equal(versions.size, 1);
    assert.ok(!versions.has(placementVersion));
    assert.deepEqual(storedOn(world.host(0)), heldBy(world.host(0)));
  });

  test("nodes with the same --join list create a spread cluster", async () => {
    const world = new SpreadWorld({});
    for (const number of [0, 1, 2, 3]) world.add(number, {}, [0, 1, 2, 3]);
    await world.settle(3);
    await world.write(world.host(3), "first");
    await world.expect("first");
  });

  test("with replication factor 1 replicas move, and losing one partition spares the others", async () => {
    const world = await clusterOf(4, { replicationFactor: 1 });
    await world.settle(1);
    await world.expect("first");
    const holder = (at: number) => must(world.running.find((host) => heldBy(host)[0] === at));
    const [first, lost] = [holder(0), holder(3)];
    lost.end("kill");
    await world.pass(8_000);
    assert.deepEqual([why(first), holdersOf(first, 3)], ["ready", [lost.name]]);
    assert.match(must(healthError(must(first.node))).message, /partition 3 has no leader/);
    await assert.rejects(world.get(first, keys[3]), { code: "NOQUORUM" });
    await assert.rejects(world.remove(first, lost), { code: "BADCHANGE", message: /partition 3/ });
    first.end("kill");
    first.start();
    await world.until(() => first.isReady);
    lost.start();
    await world.settle(1);
    await world.expect("first");
  });

  test("a dead node's replicas are rebuilt elsewhere, and it deletes its old ones when it returns", async () => {
    const world = await clusterOf(4);
    await world.settle(3);
    const [dead, b] = [world.host(0), world.host(1)];
    dead.end("powerLoss");
    await world.pass(6_000);
    assert.deepEqual([world.counts, why(b)], [[3, 3, 3], "ready"]);
    assert.match(must(healthError(must(b.node))).message, /has 2 of 3 voters healthy/);
    await world.settle(4);
    await world.write(b, "second");
    assert.equal(storedOn(dead).length, 3);
    dead.start();
    await world.until(() => dead.node?.replicas.length === 0 && storedOn(dead).length === 0);
    await world.settle(3);
    await world.expect("second");
  });

  test("a spare node takes over after dead-after, and is ready once the votes have moved", async () => {
    const world = await clusterOf(3, { cluster: { rebuildAfterMs: never } });
    await world.settle(4);
    world.host(2).end("kill");
    const spare = world.add(3);
    await world.until(() => spare.isReady);
    for (const { replicas } of placesOf(spare)) {
      const voters = replicas.filter(({ role }) => role !== "learner").map(({ name }) => name);
      assert.deepEqual(voters.toSorted(), ["h0", "h1", "h3"]);
    }
  });

  test("a spread cluster removes one member and replaces a wiped one", async () => {
    const world = await clusterOf(5);
    await world.settle(2, 3);
    const [leaving, wiped] = [world.host(0), world.host(1)];
    await world.remove(world.host(4), leaving);
    await world.until(() => leaving.wasRemoved && !leaving.isRunning);
    await world.settle(3);
    wipe(wiped);
    world.add(1, {}, [2]);
    await world.until(() => wiped.isReady, 20_000);
    assert.equal(must(wiped.node).cluster.nodes().length, 4);
    await world.settle(3);
    await world.expect("first");
  });

  for (const [replicationFactor, share] of [
    [3, 3],
    [1, 1],
  ] as const)
    test(`a cluster with replication factor ${replicationFactor} switches from full to spread and back`, async () => {
      const world = await clusterOf(4, { placement: undefined, replicationFactor });
      const { cluster, peers } = must(world.host(3).node);
      await world.result(cluster.setPlacement("full"));
      assert.equal(peers.directory.forwards, false);
      await world.result(cluster.setPlacement("spread"));
      await world.settle(share);
      await world.until(() => world.ledCounts.join() === "1,1,1,1");
      await world.write(world.host(1), "second");
      await world.result(cluster.setPlacement("full"));
      await world.settle(4);
      await world.until(() => world.ledCounts.includes(4));
      await world.expect("second");
    });

  test("leaders on different nodes agree on log time, even if their wall clocks differ", async () => {
    const world = await clusterOf(4);
    await world.until(() => world.ledCounts.join() === "1,1,1,1");
    world.host(1).clock?.jumpWall(3_600_000);
    world.host(2).clock?.jumpWall(-3_600_000);
    world.host(3).clock?.jumpWall(900);
    await world.pass(1_500);
    await world.write(world.host(0), "second");
    const times = world.running.flatMap(({ node }) => [
      must(node).requests.logTimeMs,
      ...must(node).replicas.map(({ timestamp }) => timestamp),
    ]);
    assert.ok(Math.max(...times) - Math.min(...times) < 250, times.join());
    assert.ok(Math.abs(must(times[0]) - world.time.wallMs()) < 5_000);
  });

  test("lowering the replication factor removes replicas", async () => {
    const world = await clusterOf(4);
    await world.settle(3);
    await world.result(must(world.host(2).node).cluster.setReplicationFactor(1));
    await world.settle(1);
    await world.expect("first");
  });

  test("replicated() counts the running replicas of the partitions that were written", async () => {
    const world = await clusterOf(4, { cluster: { rebuildAfterMs: never } });
    await world.settle(3);
    const [asker, dead] = [world.host(1), world.host(2)];
    const counted = (written?: number[]): Promise<number> =>
      world.result(
        must(asker.node).cluster.replicated({ count: 3, timeoutMs: 200, partitions: written }),
      );
    await world.write(asker, "second");
    assert.deepEqual([await counted(), await counted(lacking(asker))], [3, 3]);
    const spared = lacking(dead);
    dead.end("kill");
    await world.pass(1_000);
    assert.deepEqual([await counted(), await counted(spared)], [2, 3]);
  });
});
