/** The table "Failover" of docs/operations/cluster.md, by a virtual clock. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { type Machine, type Machines, threeNodes } from "./machines.ts";

/** A client of the machine holds a task for an hour. */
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

  test("single tasks go to all nodes in turn, not only to the leader", async () => {
    const { world, takers, push } = await threeWorkers();
    for (let task = 0; task < 30; task++) {
      await push();
      await world.pass(100);
    }
    const shares = ["a", "b", "c"].map((host) => takers.filter((one) => one === host).length);
    assert.deepEqual(shares, [10, 10, 10]);
  });

  test("a task that was left to others who have gone is taken after a short wait", async () => {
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
    test(`${how} of the leader: the next in join order leads within ${maxMs} ms`, async () => {
      const { world, a, b, c } = await threeNodes();
      a.kill(how);
      await world.within(maxMs, () => b.leads);
      assert.equal(await c.get("key"), "first");
    });
  }

  test("P2: a leader that was paused answers no read with old data", async () => {
    const { a, c } = await threeNodes();
    a.clock.pause();
    await c.set("key", "second");
    const read = a.get("key");
    a.clock.resume();
    assert.equal(await read, "second");
  });

  test("a leader whose sync takes over 500 ms hands the lead over; at 300 ms it stays", async () => {
    const { world, a, b } = await threeNodes();
    for (a.syncMs of [150, 300, 300]) await b.set("key", "slow");
    await world.pass(2_000);
    assert.ok(a.leads);
    a.syncMs = 20_000;
    await b.set("key", "stalled");
    await world.within(700, () => b.leads);
  });

  test("a leader with a full disk hands the lead over", async () => {
    const { world, a, b } = await threeNodes({ diskReserveBytes: 2 ** 20 });
    a.files.capacityBytes += 2 ** 19 - a.files.freeBytesSync("/srv");
    for (let i = 0; i < 10; i++) await b.set("key", "x".repeat(10_000));
    await world.within(3_000, () => b.leads);
  });

  test("without a majority a node refuses within 5 s, lives for minutes, and goes on after", async () => {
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

  test("a write that enters the log as the majority goes is answered within 5 s, as undecided", async () => {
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

  test("P4: the lease of a dead node's client returns after dead-after, not before", async () => {
    const { world, a, c } = await threeNodes();
    await lease(world, c);
    c.kill();
    await world.pass(8_900);
    assert.equal(leased(a), 1);
    await world.within(2_000, () => leased(a) === 0);
  });

  test("a node that is cut off tells the holder of a lease before the others hand it out", async () => {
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

  test("a node that was paused beyond dead-after tells the holder when it goes on", async () => {
    const { world, a, c } = await threeNodes();
    let told = 0;
    await lease(world, c, () => told++);
    c.clock.pause();
    await world.within(13_000, () => leased(a) === 0);
    c.clock.resume();
    await world.within(1_000, () => told === 1);
    await c.set("key", "second");
  });

  test("a node without a vote that is cut off refuses writes, too", async () => {
    const { world } = await threeNodes();
    const d = await world.join("d");
    for (const host of ["a", "b", "c"]) world.network.partition(host, "d");
    await world.pass(1_100);
    await assert.rejects(d.set("key", "refused"), { code: "NOQUORUM" });
  });

  test("P4: after an orderly stop it returns within a second", async () => {
    const { world, a, c } = await threeNodes();
    await lease(world, c);
    await world.time.drive(c.node.stop());
    await world.within(1_100, () => leased(a) === 0);
  });

  test("a leader's clock that is a day ahead ends no lease; two such clocks do", async () => {
    const { world, a, b, c } = await threeNodes();
    await lease(world, c);
    a.clock.jumpWall(86_400_000);
    await world.pass(3_000);
    assert.equal(leased(a), 1);
    b.clock.jumpWall(86_400_000);
    await world.within(3_000, () => leased(a) === 0);
  });

  // Else a lease seems over when it arrives, and its task is returned without end.
  test("all nodes tell one log time, whatever the clocks of leaders and followers show", async () => {
    const { world, a, b, c } = await threeNodes();
    const spreadMs = (): number => {
      const times = [a, b, c].flatMap(({ node }) => node.partitions.map(({ time }) => time.now()));
      return Math.max(...times) - Math.min(...times);
    };
    c.clock.jumpWall(3_600_000);
    await world.within(1_000, () => spreadMs() < 100);
    b.clock.jumpWall(-3_600_000);
    must(a.node.groups[1]).transferLeadership(must(b.node.groups[1]).raft.id);
    await world.within(1_000, () => must(b.node.partitions[1]).ledTerm > 0);
    a.clock.jumpWall(60_000);
    await world.pass(1_500);
    assert.ok(a.node.requests.logTimeMs >= a.clock.wallMs() - 100);
    assert.ok(spreadMs() < 100, `${spreadMs()} ms apart`);
  });

  test("P8: the log is kept for a dead node up to a bound; then that node gets a checkpoint", async () => {
    const { a, c } = await threeNodes();
    c.kill();
    let segments = 0;
    for (let i = 0; i < 400; i++) {
      await a.set("key", `${i} `.repeat(500));
      segments = Math.max(segments, a.node.wal.liveSegments);
    }
    assert.ok(segments <= 6, `${segments} segments`);
    assert.ok(a.node.checkpoints.completed < 20, "rounds wait while they would free nothing");
    await c.start();
    assert.ok(c.node.peers.checkpoints.installed > 0);
    assert.match(await c.get("key"), /^399 /);
  });

  test("a frame leaves before the leader's own sync", async () => {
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

  test("a stop without a majority waits for it only once", async () => {
    const { world, a, b, c } = await threeNodes();
    await lease(world, a);
    for (const machine of [b, c]) machine.kill();
    const startMs = world.time.monotonicMs();
    await world.time.drive(a.node.drain());
    await world.time.drive(a.node.drain());
    assert.equal(Math.round(world.time.monotonicMs() - startMs), limits.peerSilenceMaxMs);
  });

  test("a follower learns how many nodes hold its write", async () => {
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
