/** How RESP, HTTP and the metrics show leaving members and missing voters. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { responseIn } from "../../src/client/resp/resp-responses.ts";
import { RespError } from "../../src/protocol/resp/resp-reply.ts";
import { heartbeatOf } from "../../src/server/status/heartbeat.ts";
import { registryOf } from "../../src/server/metrics/metrics-registry.ts";
import { databaseMetrics } from "../../src/server/metrics/node-metrics.ts";
import { statusOf } from "../../src/server/status/node-status.ts";
import { membersOf, warnIfSingleVoter } from "../../src/server/members.ts";
import { del, get } from "./http/exchanges.ts";
import { HttpWorld } from "./http/http-world.ts";
import { MemberWorld } from "./member-world.ts";
import { serverContext, tokenOf } from "./ports.ts";
import { TestServer } from "./test-server.ts";

const warningAt = (world: MemberWorld) => heartbeatOf(world.context("a")).warning ?? "none";

const as = (name: string) => ({ authorization: `Bearer ${name}` });

async function seriesOf(world: MemberWorld, member: string): Promise<string[]> {
  const metrics = databaseMetrics(world.context("a").node, undefined);
  const lines = (await registryOf(metrics, false).metrics()).split("\n");
  return lines.filter((line) => /_(up|leaving)\{/.test(line) && line.includes(`"${member}"`));
}

suite("a leaving member", () => {
  test("a leaving member is listed with its removal step, but not advertised to clients", async () => {
    const world = await MemberWorld.of("a", "b", "c", "leaver");
    const { node } = world.context("leaver");
    // The member never finishes its work, so it stays up and in the leaving state.
    node.peers.own.departure = { finishWork: () => new Promise(() => {}), removed: () => {} };
    const [id] = await world.command("a", [["TRUBA.REMOVEMEMBER", "leaver"]]);
    assert.equal(id, node.identity.nodeId);
    await world.pass(2_000);
    const [, members] = await world.command("a", [["HELLO", "3"], ["TRUBA.MEMBERS"]]);
    assert.ok(Array.isArray(members));
    assert.match(
      JSON.stringify(members.map(responseIn).at(-1)),
      new RegExp(`"up":true.*"id":${node.identity.nodeId},"removal":"finishing its work`),
    );
    const commands = [
      "HEARTBEAT",
      "TRUBA.NODES",
      "ROLE",
      "CLUSTER SLOTS",
      "CLUSTER SHARDS",
      "CLUSTER NODES",
    ];
    for (const command of commands) {
      const words = (await world.command("a", [command.split(" ")]))
        .flat(5)
        .filter((it) => Buffer.isBuffer(it))
        .join(" ");
      assert.match(words, /\bb\b/, command);
      assert.doesNotMatch(words, /leaver/, command);
    }
    assert.equal(heartbeatOf(world.context("leaver")).nodes.length, 3);
  });

  test("a leaving member keeps its metric series until it is removed", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    world.kill("d");
    await world.command("a", [["TRUBA.REMOVEMEMBER", "d"]]);
    assert.deepEqual(await seriesOf(world, "d"), [
      'truba_member_up{member="d"} 0',
      'truba_member_leaving{member="d"} 1',
    ]);
    await world.within(20_000, () => world.names("a") === "abc");
    assert.deepEqual(await seriesOf(world, "d"), []);
  });

  test("a leaving member and its replacement share one metric series but have different ids", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    const context = world.context("a");
    const [a, b, c] = context.node.cluster.nodes();
    assert.ok(a && b && c);
    const replaced = { ...c, node: 7, isUp: false, removal: "moving its votes" };
    context.node.cluster.nodes = () => [a, b, replaced, c];
    assert.deepEqual(await seriesOf(world, "c"), [
      'truba_member_up{member="c"} 1',
      'truba_member_leaving{member="c"} 1',
    ]);
    assert.equal(new Set(membersOf(context).map(({ id }) => id)).size, 4);
  });
});

suite("warnings about voters", () => {
  test("the heartbeat warns about a voter that is down until its vote moves to another node", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    assert.equal(warningAt(world), "none");
    world.kill("b");
    await world.pass(1_000);
    assert.match(warningAt(world), /^a voter is down \(b\); do not stop another node/);
    await world.within(20_000, () => warningAt(world) === "none");
  });

  test("only the status warns about a down voter while enough voters are up for the factor", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    await world.command("a", [["CONFIG", "SET", "replication-factor", "2"]]);
    world.kill("b");
    await world.pass(1_000);
    assert.equal(warningAt(world), "none");
    const status = await statusOf(world.context("a"), { address: "", connections: 0 });
    assert.match(JSON.stringify(status), /"warning":"a voter is down \(b\)/);
  });

  test("the heartbeat warns while replication factor 1 leaves a single voter", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    const set = (factor: string) =>
      world.command("b", [["CONFIG", "SET", "replication-factor", factor]]);
    assert.deepEqual(await set("1"), ["OK"]);
    await world.pass(5_000);
    assert.match(warningAt(world), /only one of 3 members votes.*replication-factor 3/);
    await set("3");
    await world.within(5_000, () => warningAt(world) === "none");
  });

  test("a joining node does not warn of a replication factor that nobody has set", async () => {
    const world = await MemberWorld.of("a");
    const machine = world.machine("b");
    void machine.launch({ cluster: { join: [{ host: "a", port: 1 }] } });
    for (let ms = 0; ms < 10_000 && !machine.isUp; ms++) await world.pass(1);
    const context = serverContext(machine.node, machine.clock);
    assert.equal(context.node.cluster.replicationFactor, 1, "the roster does not list b yet");
    const logger = { ...context.logger, warn: (_facts: object, text: string) => assert.fail(text) };
    warnIfSingleVoter({ node: context.node, logger });
    assert.doesNotMatch(heartbeatOf(context).warning ?? "", /replication factor/);
  });
});

suite("requests to remove a member", () => {
  const tokens = [tokenOf("app", "write"), tokenOf("boss", "admin")];

  test("TRUBA.REMOVEMEMBER needs the admin role and accepts only FORCE after the name", async () => {
    await using server = await TestServer.start({ tokens, gateway: false });
    const wire = server.connect();
    await wire.call("AUTH", "app");
    assert.match(await wire.call("TRUBA.REMOVEMEMBER", "test"), /^-NOPERM/);
    await wire.call("AUTH", "boss");
    assert.match(await wire.call("TRUBA.REMOVEMEMBER", "test", "other"), /^-ERR .* only FORCE/);
    assert.match(await wire.call("TRUBA.REMOVEMEMBER", "test", "force"), /^-BADCHANGE .* last/);
  });

  test("a removal that leaves too few voters requires FORCE", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    const asked = [
      ["TRUBA.REMOVEMEMBER", "c"],
      ["TRUBA.REMOVEMEMBER", "c", "FORCE"],
    ];
    const replies = await world.command("a", asked);
    assert.deepEqual(
      replies.map((reply) => reply instanceof RespError),
      [true, false],
    );
  });

  test("removal over HTTP needs the admin role, validates its input and honours waitMs", async () => {
    await using world = await HttpWorld.start({ tokens, gateway: false });
    await world.problem(del("/v1/members/test", as("app")), "NOPERM", 403);
    await world.problem(del("/v1/members/other", as("boss")), "NOMEMBER", 404);
    await world.problem(del("/v1/members/test?force=yes", as("boss")), "BADVALUE", 400);
    await world.problem(del("/v1/members/test?force=true", as("boss")), "BADCHANGE", 409);
    await world.problem(get("/v1/removals/test", as("app")), "BADVALUE", 400);
    const { json } = await world.good(get("/v1/members", as("app")));
    const id = (json as { members: { id: number }[] }).members[0]?.id;
    const startedMs = performance.now();
    const progress = await world.good(get(`/v1/removals/${id}?waitMs=250ms`, as("app")));
    assert.deepEqual(progress.json, { id: world.node.identity.nodeId, complete: false });
    assert.ok(performance.now() - startedMs >= 240);
  });
});
