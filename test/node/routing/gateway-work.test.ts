import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import { slotOfAscii } from "../../../src/slots/slots.ts";
import type { Notice } from "../../../src/protocol/notice.ts";
import type { DeliveredTask } from "../../../src/protocol/verbs/requests.ts";
import { refusal } from "../../support/checks.ts";
import { kinds } from "../requests/requests-world.ts";
import { GatewayWorld } from "./gateway-world.ts";

const queue = "q";
const payload = Buffer.from("x");

function subscribe(world: GatewayWorld, host: string, credit: number) {
  const { requests } = world.at(host).node;
  const seen = { tasks: [] as DeliveredTask[], notices: [] as Notice[], cutOffs: 0, ended: "" };
  const owner: Owner = requests.openOwner({
    cutOff: () => seen.cutOffs++,
    notice: (notice) => seen.notices.push(notice),
  });
  const subscription = requests.takes.tasks({ queue, credit, leaseMs: 600_000 }, owner, {
    items: (tasks) => seen.tasks.push(...tasks),
    ended: ({ code }) => (seen.ended = code),
  });
  return Object.assign(seen, { owner, subscription });
}

/** Makes a worker on the gateway `host` lease the only task. */
async function holdTask(world: GatewayWorld, host: string) {
  await world.call("a", "queue.create", { queue });
  const worker = subscribe(world, host, 1);
  await world.call("a", "queue.push", { queue, payload });
  await world.within(1_000, () => worker.tasks.length === 1);
  return worker;
}

async function leasedCount(world: GatewayWorld, host = "a"): Promise<number> {
  return (await world.call(host, "queue.stats", { queue })).leased;
}

describe("workers on a node without a replica", () => {
  it("a worker on a gateway receives tasks as they are pushed, within its credit", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    await world.call("a", "queue.create", { queue });
    const worker = subscribe(world, "b", 2);
    await world.pass(5_000);
    for (let i = 0; i < 5; i++) await world.call("a", "queue.push", { queue, payload });
    await world.pass(20);
    assert.equal(worker.tasks.length, 2);
    worker.subscription.credit(10);
    await world.pass(20);
    assert.equal(worker.tasks.length, 5);
    const { position } = world.at("a").partition();
    await world.pass(3_000);
    assert.equal(world.at("a").partition().position, position, "an idle worker writes nothing");
  });

  it("a worker on a gateway shares tasks with workers on the host and on another gateway", async () => {
    await using world = await GatewayWorld.open({ hosts: 1, gateways: 2 });
    await world.call("a", "queue.create", { queue });
    const workers = ["a", "b", "c"].map((host) => subscribe(world, host, 1_000));
    for (let i = 0; i < 150; i++) {
      await world.call("a", "queue.push", { queue, payload });
      await world.pass(10);
    }
    const counts = workers.map(({ tasks }) => tasks.length);
    assert.ok(Math.min(...counts) >= 25, counts.join(" "));
  });

  it("a worker on a gateway gets NOQUEUE for a missing queue, and finds it once it is created", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const pop = () => world.call("b", "queue.pop", { queue, waitMs: 1_000 });
    assert.equal((await refusal(pop())).code, "NOQUEUE");
    await world.call("a", "queue.create", { queue });
    await world.call("a", "queue.push", { queue, payload });
    assert.equal((await pop()).tasks.length, 1);
    const worker = subscribe(world, "b", 1);
    await world.call("a", "queue.delete", { queue });
    await world.within(100, () => worker.ended === "NOQUEUE");
  });

  it("a worker on a gateway takes a due session of a kind configured there without waiting", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 }, { kinds });
    const owner = world.at("b").node.requests.openOwner();
    const take = (kind: string) => world.call("b", "session.take", { kinds: [kind] }, owner);
    const { session } = await world.call("a", "session.new", { kind: "job", afterMs: 0 });
    assert.equal((await take("job")).sessions[0]?.session, session);
    assert.deepEqual((await take("job")).sessions, []);
    assert.equal((await refusal(take("none"))).code, "NOKIND");
  });

  it("a worker on a gateway is notified when its task is cancelled", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const worker = await holdTask(world, "b");
    await world.call("a", "queue.cancel", { queue, task: must(worker.tasks[0]).task });
    await world.pass(20);
    assert.deepEqual(
      worker.notices.map(({ type }) => type),
      ["cancelled"],
    );
  });

  it("a worker on a gateway keeps its lease and subscription when the host dies", async () => {
    await using world = await GatewayWorld.open({ hosts: 3 });
    const worker = await holdTask(world, "d");
    worker.subscription.credit(1);
    (await world.leader()).kill();
    await world.pass(30_000);
    await world.call("d", "queue.push", { queue, payload });
    await world.pass(50);
    assert.deepEqual([worker.tasks.length, worker.cutOffs, worker.ended], [2, 0, ""]);
    assert.equal(await leasedCount(world, "d"), 2);
  });

  const ends: Record<string, (world: GatewayWorld, owner: Owner) => Promise<unknown>> = {
    "their connection ends": async (world, owner) => {
      world.at("b").node.requests.closeOwner(owner);
      await world.pass(50);
    },
    "their node is drained": (world) => world.time.drive(world.at("b").node.drain()),
    "their node restarts": async (world) => {
      await world.at("b").restart("kill");
      await world.pass(500);
    },
    "their node is silent for dead-after": async (world) => {
      world.at("b").kill("powerOff");
      await world.pass(8_000);
      assert.equal(await leasedCount(world), 1);
      await world.pass(5_000);
    },
  };
  for (const [when, end] of Object.entries(ends))
    it(`workers on a gateway lose their leases when ${when}`, async () => {
      await using world = await GatewayWorld.open({ hosts: 1 });
      await end(world, (await holdTask(world, "b")).owner);
      assert.equal(await leasedCount(world), 0);
    });

  it("a stopping gateway gives its workers exactly the grace period, even if the host is dead", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    await holdTask(world, "b");
    const graceOf = async (graceMs: number): Promise<number> => {
      const startMs = world.time.monotonicMs();
      await world.time.drive(world.at("b").node.finishWork(graceMs));
      return Math.round((world.time.monotonicMs() - startMs) / 100) * 100;
    };
    assert.equal(await graceOf(500), 500);
    world.at("a").kill("powerOff");
    assert.equal(await graceOf(500), 500);
  });

  it("a gateway disconnects its workers when it resumes from a pause beyond dead-after", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const worker = await holdTask(world, "b");
    world.at("b").clock.pause();
    await world.pass(15_000);
    assert.equal(await leasedCount(world), 0);
    world.at("b").clock.resume();
    await world.within(200, () => worker.cutOffs === 1);
  });

  it("an isolated gateway disconnects its workers before the leader redelivers their tasks", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const worker = await holdTask(world, "b");
    world.at("b").cutOff = true;
    await world.within(9_500, () => worker.cutOffs === 1);
    assert.equal(await leasedCount(world), 1);
  });
});

describe("a partition without a leader in a spread cluster", () => {
  it("an isolated replica disconnects its idle worker", async () => {
    await using world = await GatewayWorld.open({ hosts: 3 });
    await world.call("c", "queue.create", { queue });
    const worker = subscribe(world, "c", 1);
    for (const other of "abd") world.network.partition("c", other);
    await world.within(10_000, () => worker.cutOffs === 1);
  });

  it("a worker can subscribe to sessions while one partition has no leader", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 }, { kinds, partitions: 2 }, 3_000);
    const { requests, replicas: before, routes } = world.at("a").node;
    await world.within(20_000, () => world.at("a").node.replicas.length < before.length);
    world.at("b").kill();
    await world.pass(5_000);
    await world.time.drive(requests.checkSubscription({ kinds: ["job"] }));
    const unknown = requests.checkSubscription({ kinds: ["none"] });
    assert.equal((await refusal(world.time.drive(unknown))).code, "NOKIND");
    let takenCount = 0;
    const sink = { items: () => takenCount++, ended: assert.fail };
    const taking = requests.takes.sessions(
      { kinds: ["job"], credit: 1 },
      requests.openOwner(),
      sink,
    );
    const tag = ["a", "b"].find((each) => requests.isLocal(slotOfAscii(each)));
    assert.equal(routes.filter(({ local }) => local).length, 1);
    await world.call("a", "session.new", { kind: "job", tag: must(tag), afterMs: 0 });
    await world.within(100, () => takenCount === 1);
    taking.close();
  });
});

describe("moving a replica", () => {
  it("moving a replica keeps leases, waiters and closed kinds, and removes the old writer", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 }, { kinds, partitions: 2 }, 5_000);
    const [a, b] = [world.at("a").node, world.at("b").node];
    await world.call("a", "session.closekind", { kind: "job" });
    // Workers use both partitions on both nodes, so any move takes away some worker's replica.
    const queues = ["a", "b", "c", "d"];
    const held: { host: string; name: string; got: DeliveredTask[] }[] = [];
    for (const name of queues) await world.call("a", "queue.create", { queue: name });
    for (const [host, { requests }] of Object.entries({ a, b }))
      for (const name of queues) {
        const got: DeliveredTask[] = [];
        await world.call("a", "queue.push", { queue: name, payload });
        const owner = requests.openOwner({ cutOff: () => assert.fail("cut off") });
        await world.call(host, "queue.pop", { queue: name, leaseMs: 600_000 }, owner);
        held.push({ host, name, got });
      }
    for (const { host, name, got } of held) {
      const { requests } = world.at(host).node;
      const sink = { items: (tasks: readonly DeliveredTask[]) => got.push(...tasks), ended() {} };
      requests.takes.tasks({ queue: name, credit: 1 }, requests.openOwner(), sink);
    }
    await world.within(20_000, () => a.replicas.length === 1 && b.replicas.length === 1);
    await world.pass(15_000);
    assert.ok(
      held.every(({ got }) => got.length === 0),
      "no lease has ended",
    );
    for (const node of [a, b]) assert.equal(must(node.replicas[0]).writers.length, 1);
    for (const name of queues) {
      assert.equal((await world.call("a", "queue.stats", { queue: name })).leased, 2);
      await world.call("a", "queue.pushmany", { queue: name, payloads: [payload, payload] });
    }
    await world.within(200, () => held.every(({ got }) => got.length === 1));
    for (const tag of queues) {
      const opening = world.call("b", "session.new", { kind: "job", tag });
      assert.equal((await refusal(opening)).code, "KINDCLOSED");
    }
  });
});
