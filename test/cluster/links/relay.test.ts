/** A cut between two members, which a third member bridges. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { dial } from "../../../src/cluster/links/link.ts";
import { helloStart } from "../../../src/cluster/links/messages.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { GatewayWorld, counted } from "../../node/routing/gateway-world.ts";
import { MemberClients } from "../../server/member-clients.ts";
import { type Machine, threeNodes } from "../machines.ts";

/** The hello with which `b` asks `a` for a connection to `c`. */
function relayedHello({ a, b, c }: Record<"a" | "b" | "c", Machine>) {
  return {
    ...a.node.build,
    purpose: "forward",
    cluster: a.node.identity.clusterId,
    from: b.node.identity.nodeId,
    run: b.node.incarnation,
    to: c.node.identity.nodeId,
    relay: a.node.identity.nodeId,
    roster: must(a.node.identity.membership).roster.version,
    secret: "",
  };
}

suite("cluster: one cut link", () => {
  test("a follower that is cut from its leader serves, and its worker keeps its task", async () => {
    const { world, a, b, c } = await threeNodes();
    const lines: string[] = [];
    const log = (_fields: object, text: string): void => void lines.push(text);
    c.logger = { ...silentLogger, info: log, warn: log };
    await c.restart("stop");
    const { requests } = c.node;
    const context = { owner: requests.openOwner({ cutOff: () => assert.fail("cut off") }) };
    const queue = "default";
    await world.time.drive(requests.call("queue.push", { queue, payload: Buffer.of(1) }, context));
    await world.time.drive(requests.call("queue.pop", { queue, leaseMs: 3_600_000 }, context));
    world.network.partition("a", "c");
    await world.pass(15_000);
    await c.set("key", "relayed");
    assert.equal(await c.get("key"), "relayed");
    assert.equal(
      (await world.time.drive(requests.call("queue.stats", { queue }, context))).leased,
      1,
    );
    assert.ok(a.leads);
    world.network.healAll();
    await world.within(10_000, () => lines.some((line) => line.endsWith("directly again")));
    assert.equal(lines.filter((line) => /^linked to .* through/.test(line)).length, 1);
    b.kill();
    await c.set("key", "direct");
  });

  test("a checkpoint reaches a replica through a relay", async () => {
    const { world, a, c } = await threeNodes();
    c.kill();
    for (let count = 0; count < 60; count++) await a.set("key", String(count).padEnd(16_000));
    world.network.partition("a", "c");
    await c.startAgain();
    await world.within(10_000, () => c.node.partitions.every(({ serves }) => serves));
    assert.ok(c.installed > 0);
    assert.equal((await c.get("key")).trim(), "59");
  });

  test("a gateway reaches its only host through any member, and then directly again", async () => {
    await using world = await GatewayWorld.open({ hosts: 1, gateways: 3 });
    world.network.partition("a", "b");
    await world.pass(8_000);
    await world.at("b").set("key", "through c");
    world.at("c").kill();
    await world.pass(4_000);
    await world.at("b").set("key", "through d");
    world.network.healAll();
    const answers: Outcome[] = [];
    for (let count = 0; count < 100; count++) {
      world.increment("b", answers);
      if (count === 90) world.at("d").kill();
      await world.pass(100);
    }
    assert.deepEqual(answers, counted(100));
  });

  test("a relay stops copying while the dialer does not read, and then continues", async () => {
    const { world, ...machines } = await threeNodes();
    await using clients = new MemberClients(world);
    const { wire } = await clients.connect(machines.a);
    wire.send(`${helloStart}${JSON.stringify(relayedHello(machines))}\r\n`);
    await world.pass(100);
    assert.match(wire.take(), /^OK /);
    wire.bufferedBytes = 2 ** 24;
    await world.pass(600);
    assert.notEqual(wire.take(), "", "the first heartbeat");
    await world.pass(1_000);
    assert.equal(wire.take(), "");
    wire.takeStalled();
    await world.pass(100);
    assert.notEqual(wire.take(), "", "the later heartbeats");
  });

  test("a node relays only for its own cluster and secret, and only to a member", async () => {
    const { world, a, b, c } = await threeNodes({ cluster: { admits: (given) => given === "" } });
    const hello = relayedHello({ a, b, c });
    const caller = { clock: world.time, network: world.network.host("x", world.time) };
    const call = (fields: object) =>
      world.time.drive(dial(caller, a.address, { ...hello, ...fields }));
    assert.equal((await call({})).welcome.node, hello.to);
    await assert.rejects(call({ secret: "wrong" }), { code: "SECRET" });
    await assert.rejects(call({ cluster: "other" }), { code: "CLUSTER" });
    await assert.rejects(call({ to: 7 }), { code: "BUSY" });
  });
});
