/** A lost leader, disk or partition affects only the requests that need it, and none hangs. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { fill } from "../../simulator/cluster/checkers/partial-failure.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { tagsOf } from "../../simulator/cluster/workloads/state-book.ts";
import { must } from "../../src/base/assert.ts";
import type { TrubaError } from "../../src/base/errors.ts";
import { isTriedAgain } from "../../src/client/caller.ts";
import { detached } from "../../src/machines/owner.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { messageTypes } from "../../src/raft/vocabulary.ts";
import { kinds } from "../node/requests/requests-world.ts";
import { GatewayWorld } from "../node/routing/gateway-world.ts";
import { MemberClients } from "../server/member-clients.ts";
import { type Machine, Machines, threeNodes } from "./machines.ts";

const hourMs = 3_600_000;
const queue = "default";
const [firstTag = "", secondTag = ""] = tagsOf(2);

/** Starts a request. `code` becomes "ok" or the code of its error. */
function begin<V extends Verb>({ node }: Machine, verb: V, request: RequestOf<V>) {
  const call = { code: "pending" };
  node.requests.call(verb, request, { owner: detached }).then(
    () => (call.code = "ok"),
    (error: TrubaError) => (call.code = error.code),
  );
  return call;
}

function burst(machine: Machine, key: string, count: number) {
  return Array.from({ length: count }, (_, at) =>
    begin(machine, "record.set", { key, value: Buffer.from(String(at)) }),
  );
}

const codesOf = (calls: readonly { code: string }[]): string =>
  [...new Set(calls.map(({ code }) => code))].join();

/** Drops the Raft messages of partition 0, which so loses its majority while the other keeps it. */
function loseFirstPartition(machines: readonly Machine[]): void {
  for (const { node } of machines) {
    const send = node.peers.send.bind(node.peers);
    node.peers.send = (partition, messages) => send(partition, partition === 0 ? [] : messages);
  }
}

function takeSessions({ node: { requests } }: Machine): string[] {
  const seen: string[] = [];
  requests.takes.sessions({ kinds: ["job"], credit: 1 }, requests.openOwner(), {
    items: () => seen.push("session"),
    ended: ({ code }) => seen.push(code),
  });
  return seen;
}

suite("cluster: a burst without a leader", () => {
  test("writes of many batches wait through a failover, and keep their order", () =>
    withLimits({ batchMaxOperations: 4 }, async () => {
      const { world, a, c } = await threeNodes();
      a.kill();
      await world.pass(20);
      const writes = burst(c, "key", 50);
      await world.pass(2_000);
      assert.equal(codesOf(writes), "ok");
      assert.equal(await c.get("key"), "49");
    }));

  test("writes of many batches get NOQUORUM if no leader appears, and are never applied", () =>
    withLimits({ batchMaxOperations: 4 }, async () => {
      const { world, a, b, c } = await threeNodes();
      for (const machine of [a, b]) machine.kill();
      await world.pass(20);
      const writes = burst(c, "key", 50);
      await world.pass(4_000);
      assert.equal(codesOf(writes), "NOQUORUM");
      assert.equal(c.node.load.operations, 0);
      await a.startAgain();
      assert.equal(await c.get("key"), "first");
    }));
});

suite("cluster: one partition without a majority", () => {
  test("its pending writes do not use up the capacity of the other partition", () =>
    withLimits({ pipelineMaxOperations: 20 }, async () => {
      const { world, c } = await threeNodes();
      loseFirstPartition(world.all);
      const lost = burst(c, `{${firstTag}}`, 100);
      const healthy = burst(c, `{${secondTag}}`, 100);
      await world.pass(1_000);
      assert.deepEqual([codesOf(lost), codesOf(healthy)], ["pending", "ok"]);
      assert.equal(await c.get(`{${secondTag}}`), "99");
      await world.pass(4_000);
      assert.equal(codesOf(lost), "UNKNOWNOUTCOME,NOQUORUM");
      assert.equal(c.node.load.operations, 0);
    }));

  test("its waiting pops fail, and later pops and reads fail without a wait", async () => {
    const { world, c } = await threeNodes();
    begin(c, "queue.create", { queue: firstTag });
    await world.pass(100);
    const waiting = begin(c, "queue.pop", { queue: firstTag, waitMs: 60_000 });
    loseFirstPartition(world.all);
    await world.pass(5_000);
    const pop = begin(c, "queue.pop", { queue: firstTag, waitMs: 60_000 });
    const read = begin(c, "record.get", { key: `{${firstTag}}` });
    await world.pass(1);
    assert.equal(codesOf([waiting, pop, read]), "NOQUORUM");
  });

  test("Redis clients of the other partition pass its backlog, and read several keys", () =>
    withLimits({ pipelineMaxOperations: 20 }, async () => {
      const { world, c } = await threeNodes();
      await using clients = new MemberClients(world);
      const client = await clients.connect(c);
      const key = `{${secondTag}}`;
      loseFirstPartition(world.all);
      burst(c, `{${firstTag}}`, 100);
      const writes = `SET ${key}a 1; MULTI; SET ${key}b 2; EXEC`;
      assert.equal(await client.ask(writes, 1_000), "+OK +OK +QUEUED *1 +OK");
      await world.pass(4_000);
      assert.equal(await client.ask(`EXISTS ${key}a ${key}b`), ":2");
      assert.match(await client.ask("DBSIZE"), /^-NOQUORUM/);
    }));

  test("a node that restarts meanwhile serves the kinds and sessions of the other", async () => {
    const { world, a, b, c } = await threeNodes({ placement: "spread", kinds });
    c.kill();
    loseFirstPartition([a, b]);
    await c.startAgain();
    await world.pass(2_000);
    const seen = takeSessions(c);
    const read = begin(c, "session.kinds", {});
    begin(c, "session.new", { kind: "job", tag: secondTag, afterMs: 0 });
    await world.pass(500);
    assert.deepEqual([read.code, seen], ["ok", ["session"]]);
  });

  test("its due sessions neither end nor starve a subscription at a gateway", async () => {
    const world = new Machines();
    const cluster = { rebalanceAfterMs: hourMs };
    const { a } = await threeNodes({ placement: "spread", kinds, cluster }, world);
    const gateway = await world.join("d", { cluster });
    await world.pass(1_000);
    assert.deepEqual(gateway.node.replicas, []);
    const seen = takeSessions(gateway);
    begin(a, "session.new", { kind: "job", tag: firstTag, afterMs: 1_000 });
    begin(a, "session.new", { kind: "job", tag: secondTag, afterMs: 3_000 });
    await world.pass(500);
    loseFirstPartition(world.all);
    await world.pass(6_000);
    assert.deepEqual(seen, ["session"]);
  });
});

suite("cluster: full disks", () => {
  for (const role of ["leader", "follower"])
    test(`a ${role} whose log cannot grow fails what waits there, and catches up later`, async () => {
      const { world, a, b, c } = await threeNodes({ kinds });
      const full = role === "leader" ? a : c;
      const pop = begin(full, "queue.pop", { queue, waitMs: 60_000 });
      const sessions = takeSessions(full);
      fill(full.files);
      const write = burst(full, "other", 1);
      await b.set("key", "second");
      const read = begin(full, "record.get", { key: "key" });
      await world.pass(3_000);
      assert.deepEqual(
        [codesOf(write), read.code, pop.code, sessions],
        ["UNKNOWNOUTCOME", "LOADING", "LOADING", ["LOADING"]],
      );
      assert.throws(() => takeSessions(full), { code: "LOADING" });
      await b.set("key", "third");
      full.files.capacityBytes = 2 ** 40;
      full.files.clearFaults();
      await world.pass(3_000);
      assert.equal(await full.get("key"), "third");
      await full.set("key", "fourth");
    });

  test("a host's full disk ends a gateway's subscription with an error that workers retry", async () => {
    const world = await GatewayWorld.open({ hosts: 1 });
    await world.call("b", "queue.push", { queue, payload: Buffer.of(1) });
    fill(world.at("a").files);
    await assert.rejects(world.at("b").set("key", "sent"), { code: "UNKNOWNOUTCOME" });
    const errors: TrubaError[] = [];
    const sink = { items: () => assert.fail("a task"), ended: errors.push.bind(errors) };
    world.at("b").node.requests.takes.tasks({ queue, credit: 1 }, detached, sink);
    await world.pass(100);
    assert.deepEqual(errors.map(isTriedAgain), [true]);
  });

  test("the responses that wait for a follower's full disk do not grow with time", async () => {
    const { world, a, c } = await threeNodes();
    fill(c.files);
    await a.set("key", "second");
    await world.pass(90_000);
    let count = 0;
    const send = c.node.peers.send.bind(c.node.peers);
    c.node.peers.send = (partition, messages) => {
      count += messages.filter(({ type }) => type === messageTypes.appendResponse).length;
      send(partition, messages);
    };
    c.files.clearFaults();
    await world.pass(2_000);
    assert.equal(await c.get("key"), "second");
    assert.ok(count < 600, `${count} responses`);
  });

  test("a log counts as full when a large batch waits for the next segment", async () => {
    const { world, a, c } = await threeNodes();
    c.files.capacityBytes = 0;
    for (let count = 0; count < 12; count++) await a.set("key", "x".repeat(25_000));
    await world.pass(1_000);
    const read = begin(c, "record.get", { key: "key" });
    await world.pass(3_000);
    assert.equal(read.code, "LOADING");
  });

  test("a leader whose followers cannot write fails its writes, and still serves reads", async () => {
    const { world, a, b, c } = await threeNodes();
    for (const { files } of [b, c]) fill(files);
    const sent = must(burst(a, "key", 1)[0]);
    await world.within(9_000, () => sent.code === "UNKNOWNOUTCOME");
    await assert.rejects(a.set("key", "refused"), { code: "DISKFULL" });
    assert.equal(await a.get("key"), "first");
    b.files.capacityBytes = 2 ** 40;
    b.files.clearFaults();
    await world.pass(2_000);
    await a.set("key", "accepted");
  });
});
