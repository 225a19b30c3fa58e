/** Checks the "Failover" table of docs/operations/cluster.md on a virtual clock. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { type Machine, type Machines, threeNodes } from "./machines.ts";

/** Makes a client of the machine lease a task for an hour. */
async function lease(
  world: Machines,
  { node: { requests } }: Machine,
  cutOff = () => {},
): Promise<void> {
  const context = { owner: requests.openOwner({ cutOff }) };
  const queue = "default";
  await world.time.drive(requests.call("queue.push", { queue, payload: Buffer.of(1) }, context));
  await world.time.drive(requests.call("queue.pop", { queue, leaseMs: 3_600_000 }, context));
}

function leased({ node }: Machine): number {
  return node.partitions.reduce((sum, { stack }) => sum + stack.queues.totals.leased, 0);
}

suite("cluster: waiters at several nodes", () => {
  const queue = "default";

  async function threeWorkers() {
    const { world, a, b, c } = await threeNodes();
    const takers: string[] = [];
    const subscriptions = [a, b, c].map(({ node: { requests }, address }) =>
      requests.takes.tasks({ queue, credit: 100 }, requests.openOwner(), {
        items: (tasks) => takers.push(...tasks.map(() => address.host)),
        ended: (error) => assert.fail(error),
      }),
    );
    const { requests } = a.node;
    const context = { owner: requests.openOwner() };
    const push = () =>
      world.time.drive(requests.call("queue.push", { queue, payload: Buffer.of(1) }, context));
    return { world, takers, subscriptions, push };
  }

  test("distributes single tasks to the workers of all nodes in turn, not only the leader's", async () => {
    const { world, takers, push } = await threeWorkers();
    for (let task = 0; task < 30; task++) {
      await push();
      await world.pass(100);
    }
    const shares = ["a", "b", "c"].map((host) => takers.filter((one) => one === host).length);
    assert.deepEqual(shares, [10, 10, 10]);
  });

  test("a node takes a task after a short wait if the workers it yielded to have disconnected", async () => {
    const { world, takers, subscriptions, push } = await threeWorkers();
    await push();
    await world.pass(100);
    for (const subscription of subscriptions.slice(1)) subscription.close();
    await push();
    await world.within(limits.popYieldMs + 10, () => takers.join("") === "aa");
  });
});

suite("cluster: failover", () => {
  for (const [how, maxMs] of [
    ["kill", 150],
    ["powerOff", 800],
  ] as const) {
    test(`after a ${how} of the leader, the next node in join order leads within ${maxMs} ms`, async () => {
      const { world, a, b, c } = await threeNodes();
      a.kill(how);
      await world.within(maxMs, () => b.leads);
      assert.equal(await c.get("key"), "first");
    });
  }

  test("P2: a leader that was paused serves no stale read", async () => {
    const { a, c } = await threeNodes();
    a.clock.pause();
    await c.set("key", "second");
    const read = a.get("key");
    a.clock.resume();
    assert.equal(await read, "second");
  });

  test("a leader transfers leadership if a sync takes over 500 ms, but not at 300 ms", async () => {
    const { world, a, b } = await threeNodes();
    for (a.syncMs of [150, 300, 300]) await b.set("key", "slow");
    await world.pass(2_000);
    assert.ok(a.leads);
    a.syncMs = 20_000;
    await b.set("key", "stalled");
    await world.within(700, () => b.leads);
  });

  test("a leader with a full disk transfers leadership", async () => {
    const { world, a, b } = await threeNodes({ diskReserveBytes: 2 ** 20 });
    a.files.capacityBytes += 2 ** 19 - a.files.freeBytesSync("/srv");
    for (let i = 0; i < 10; i++) await b.set("key", "x".repeat(10_000));
    await world.within(3_000, () => b.leads);
  });

  test("a node without a majority rejects requests within 5 s, keeps redialing, and recovers", async () => {
    const { world, a, b, c } = await threeNodes();
    b.kill();
    c.kill();
    const sinceMs = world.time.monotonicMs();
    await world.pass(5);
    await assert.rejects(a.set("key", "refused"), { code: "NOQUORUM" });
    assert.ok(world.time.monotonicMs() - sinceMs < 5_000);
    await assert.rejects(a.get("key"), { code: "NOQUORUM" });
    await world.pass(120_000);
    const times = a.dialed.filter(({ host }) => host === "c").map(({ atMs }) => atMs);
    const pauses = times.slice(1).map((atMs, at) => atMs - (times[at] ?? 0));
    assert.ok(pauses.slice(-10).every((ms) => ms > 2_000 && ms <= limits.peerRedialMaxMs + 100));
    await c.start();
    assert.equal(await a.get("key"), "first");
  });

  test("a write in flight when the majority is lost fails with UNKNOWNOUTCOME within 5 s", async () => {
    const { world, a, b, c } = await threeNodes();
    b.kill("powerOff");
    c.kill("powerOff");
    const sinceMs = world.time.monotonicMs();
    await assert.rejects(a.set("key", "second"), { code: "UNKNOWNOUTCOME", message: /majority/ });
    assert.ok(world.time.monotonicMs() - sinceMs < 5_000);
    await c.start();
    await a.set("other", "x");
    assert.equal(await c.get("key"), "second");
  });

  test("P4: a lease held on a dead node is released after dead-after, not before", async () => {
    const { world, a, c } = await threeNodes();
    await lease(world, c);
    c.kill();
    await world.pass(8_900);
    assert.equal(leased(a), 1);
    await world.within(2_000, () => leased(a) === 0);
  });

  test("an isolated node notifies a lease holder before the other nodes redeliver the task", async () => {
    const { world, a, c } = await threeNodes();
    let told = 0;
    await lease(world, c, () => told++);
    c.node.requests.openOwner({ cutOff: () => assert.fail("it holds nothing") });
    for (const host of ["a", "b"]) world.network.partition(host, "c");
    await world.pass(4_000);
    assert.equal(told, 0);
    await world.within(2_500, () => told === 1);
    assert.equal(leased(a), 1);
  });

  test("a node that was paused beyond dead-after notifies lease holders when it resumes", async () => {
    const { world, a, c } = await threeNodes();
    let told = 0;
    await lease(world, c, () => told++);
    c.clock.pause();
    await world.within(13_000, () => leased(a) === 0);
    c.clock.resume();
    await world.within(1_000, () => told === 1);
    await c.set("key", "second");
  });

  test("an isolated non-voting node rejects writes with NOQUORUM", async () => {
    const { world } = await threeNodes();
    const d = await world.join("d");
    for (const host of ["a", "b", "c"]) world.network.partition(host, "d");
    await world.pass(1_100);
    await assert.rejects(d.set("key", "refused"), { code: "NOQUORUM" });
  });

  test("P4: a lease is released within a second after its holder's node stops gracefully", async () => {
    const { world, a, c } = await threeNodes();
    await lease(world, c);
    await world.time.drive(c.node.stop());
    await world.within(1_100, () => leased(a) === 0);
  });

  test("a lease survives one clock that is a day ahead, but expires when two clocks are", async () => {
    const { world, a, b, c } = await threeNodes();
    await lease(world, c);
    a.clock.jumpWall(86_400_000);
    await world.pass(3_000);
    assert.equal(leased(a), 1);
    b.clock.jumpWall(86_400_000);
    await world.within(3_000, () => leased(a) === 0);
  });

  // Otherwise a lease would seem expired on arrival, and its task would be returned endlessly.
  test("all nodes report the same log time, even if their wall clocks differ", async () => {
    const { world, a, b, c } = await threeNodes();
    const spreadMs = (): number => {
      const times = [a, b, c].flatMap(({ node }) => node.partitions.map(({ time }) => time.now()));
      return Math.max(...times) - Math.min(...times);
    };
    c.clock.jumpWall(3_600_000);
    await world.within(1_000, () => spreadMs() < 100);
    b.clock.jumpWall(-3_600_000);
    must(a.node.raftGroups[1]).transferLeadership(must(b.node.raftGroups[1]).raft.id);
    await world.within(1_000, () => must(b.node.partitions[1]).ledTerm > 0);
    a.clock.jumpWall(60_000);
    await world.pass(1_500);
    assert.ok(a.node.requests.logTimeMs >= a.clock.wallMs() - 100);
    assert.ok(spreadMs() < 100, `${spreadMs()} ms apart`);
  });

  test("P8: the log kept for a dead node is bounded, and the node catches up by checkpoint", async () => {
    const { a, c } = await threeNodes();
    c.kill();
    let segments = 0;
    for (let i = 0; i < 400; i++) {
      await a.set("key", `${i} `.repeat(500));
      segments = Math.max(segments, a.node.wal.liveSegments);
    }
    assert.ok(segments <= 6, `${segments} segments`);
    assert.ok(
      a.node.checkpoints.completed < 20,
      "checkpoints are deferred while they would free nothing",
    );
    await c.start();
    assert.ok(c.node.peers.checkpoints.installed > 0);
    assert.match(await c.get("key"), /^399 /);
  });

  test("the leader sends entries to its followers before its own sync", async () => {
    const { a } = await threeNodes();
    const { peers } = a.node;
    const steps: string[] = [];
    const flush = peers.flush.bind(peers);
    const send = peers.send.bind(peers);
    peers.send = (partition, messages) => {
      if (messages.some(({ entries }) => entries.length > 0)) steps.push("gather");
      send(partition, messages);
    };
    peers.flush = () => {
      steps.push("frame");
      flush();
    };
    a.files.onOperation = ({ kind }) => void steps.push(kind);
    await a.set("key", "second");
    assert.match(steps.join(" "), /gather frame write sync/);
  });

  test("repeated drains without a majority wait for the majority only once", async () => {
    const { world, a, b, c } = await threeNodes();
    await lease(world, a);
    for (const machine of [b, c]) machine.kill();
    const startMs = world.time.monotonicMs();
    await world.time.drive(a.node.drain());
    await world.time.drive(a.node.drain());
    assert.equal(Math.round(world.time.monotonicMs() - startMs), limits.peerSilenceMaxMs);
  });

  test("a follower reports how many nodes have replicated its write", async () => {
    const { world, b, c } = await threeNodes();
    const holders = async (): Promise<number> => {
      await b.set("key", "second");
      return world.time.drive(b.node.cluster.replicated({ count: 3, timeoutMs: 50 }));
    };
    assert.equal(await holders(), 3);
    c.clock.pause();
    assert.equal(await holders(), 2);
  });
});
