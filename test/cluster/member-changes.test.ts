/** Clusters that are created with one configuration, and members that are replaced or removed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { HostOptions, MemberHost } from "../../simulator/members/member-host.ts";
import { recoverOnto } from "../../simulator/members/recovery.ts";
import { must } from "../../src/base/assert.ts";
import { sectionKinds } from "../../src/cluster/links/frames.ts";
import { dial } from "../../src/cluster/links/link.ts";
import { World, why, wipe } from "./member-hosts.ts";

/** A running cluster that holds a record. The first host leads. */
async function clusterOf(count: number, options: HostOptions = {}, isShared = true) {
  const world = new World(1);
  const all = Array.from({ length: count }, (_, number) => number);
  const hosts = all.map((at) => world.launch(at, isShared ? all : at === 0 ? [] : [0], options));
  await world.until(() => hosts.every(({ isReady }) => isReady));
  await world.pass(1_000);
  await world.set(world.host(0), "first");
  return { world, hosts, a: world.host(0), b: world.host(1), c: world.host(2), d: world.host(3) };
}

/** Lists the members that a node knows. Voters are marked with a star. */
function membersOf({ node }: MemberHost): string {
  const members = must(node).cluster.nodes();
  return members
    .map(({ name, votes }) => `${name}${votes ? "*" : ""}`)
    .toSorted()
    .join(" ");
}

suite("cluster: one configuration for all nodes", () => {
  test("nodes with the same --join list create one cluster once all of them are running", async () => {
    const world = new World(1);
    const hosts = [0, 1].map((at) => world.launch(at, [0, 1, 2]));
    await world.pass(15_000);
    assert.deepEqual(world.host(0).files.paths(), []);
    assert.match(world.host(1).warnings.join(), /also empty; the node that advertises h0:8765/);
    hosts.push(world.launch(2, [0, 1, 2]));
    await world.until(() => hosts.every(({ isReady }) => isReady));
    assert.equal(membersOf(world.host(2)), "h0* h1* h2*");
    for (const { node } of hosts) assert.equal(node?.cluster.level, 6);
  });

  test("the founding node rejects writes until all listed nodes have joined, even after a restart", async () => {
    const world = new World(1);
    const [a, , c] = [0, 1, 2].map((at) => world.launch(at, [0, 1, 2]));
    await world.until(() => a?.node !== undefined);
    wipe(must(c));
    for (const _ of ["before", "after"]) {
      await world.pass(3_000);
      await assert.rejects(world.set(must(a), "x"), { code: "NOQUORUM", message: /all 3 nodes/ });
      await assert.rejects(world.set(world.host(1), "x"), { code: "NOQUORUM" });
      assert.match(why(must(a)), /all 3 nodes/);
      a?.end("powerLoss");
      a?.start();
    }
    c?.start();
    await world.until(() => a?.isReady === true);
    await world.set(must(a), "x");
  });

  test("nodes with different --join lists or secrets create no cluster", async () => {
    const world = new World(1);
    const [a, b] = [world.launch(0, [0, 1]), world.launch(1, [1, 0])];
    await world.pass(3_000);
    assert.deepEqual([a.node, b.node], [undefined, undefined]);
    assert.match(a.warnings.join(), /different --join list: h1:8765,h0:8765/);
    b.end("kill");
    world.launch(1, [0, 1], { cluster: { admits: (secret) => secret === "right" } });
    await world.until(() => a.refusal !== undefined);
    assert.match(must(a.refusal), /requires the cluster secret/);
  });

  test("rejects a --join list that names only the node itself", async () => {
    const world = new World(1);
    const a = world.launch(0, [0, 0]);
    await world.until(() => !a.isRunning);
    assert.match(must(a.refusal), /--join lists only this node/);
  });

  for (const [protocol, request, refusal] of [
    ["RESP", "*1\r\n$4\r\nPING\r\n", /^-LOADING .*--join/],
    ["the line protocol", "GET key\n", /^Error: .*--join/],
  ] as const)
    test(`a node that is waiting to join rejects a client of ${protocol} in that protocol`, async () => {
      const world = new World(1);
      const { address } = world.launch(0, [0, 1]);
      await world.pass(100);
      const connection = await world.result(world.network.host("client").connect(address));
      let answer = "";
      const data = (chunk: Uint8Array) => void (answer += Buffer.from(chunk).toString());
      connection.bind({ data, drained() {}, ended() {}, closed() {} });
      connection.writeText(request);
      await world.until(() => answer.endsWith("\r\n"));
      assert.match(answer, refusal);
    });

  test("an empty node that a member has contacted founds no cluster, even if all listed nodes are empty", async () => {
    const { world, hosts } = await clusterOf(3);
    const d = world.launch(3, [0, 1, 2]);
    await world.until(() => d.isReady);
    for (const host of hosts) wipe(host);
    world.host(0).start();
    await world.pass(6_000);
    for (const host of hosts) host.start();
    await world.pass(6_000);
    assert.ok(hosts.every(({ node, isRunning }) => isRunning && node === undefined));
  });
});

suite("cluster: a wiped node", () => {
  test("a wiped node rejoins under its name with a new source, and is ready once it votes", async () => {
    const { world, hosts } = await clusterOf(3);
    for (const host of hosts) {
      wipe(host);
      host.start();
      await world.until(() => host.isReady, 2_000);
      assert.equal(membersOf(host), "h0* h1* h2*");
      assert.match(must(host.node?.identity.source), /^h\d~[0-9a-f]{8}$/);
    }
    assert.equal(await world.get(world.host(0)), "first");
    assert.deepEqual(world.host(2).node?.cluster.removedSources, ["h0", "h1", "h2"]);
  });

  test("a wiped node with a new name is ready only after it takes over the absent member's vote", async () => {
    const { world, a, b, c, d } = await clusterOf(3);
    wipe(c);
    world.launch(3, [0]);
    await world.pass(1_500);
    assert.deepEqual([a, b, d].map(why), [
      "ready",
      "ready",
      "the node is waiting for its promotion to voter",
    ]);
    await world.until(() => d.isReady);
    assert.equal(membersOf(d), "h0* h1* h2 h3*");
    // A serving node without a vote stays ready while a voter is absent.
    const e = world.launch(4, [0]);
    await world.until(() => e.isReady);
    await world.pass(200);
    b.end("kill");
    assert.equal(await world.within(3_000, () => !e.isReady), false);
  });

  test("a wiped node is ready only when its documents have caught up", async () => {
    const { world, c } = await clusterOf(3);
    wipe(c);
    c.start();
    await world.until(() => c.node !== undefined);
    const { own } = must(c.node).peers;
    const { documents } = own;
    own.documents = { isDrained: () => true, isCaughtUp: () => false };
    await world.pass(2_000);
    assert.match(why(c), /its documents to catch up/);
    own.documents = documents;
    await world.until(() => c.isReady);
  });

  test("a wiped node cannot replace its member from another address", async () => {
    const { world, c, d } = await clusterOf(3);
    wipe(c);
    world.launch(3, [0], { name: "h2" });
    await world.until(() => !d.isRunning);
    assert.match(must(d.refusal), /member named h2 at h2:8765; to replace it, advertise that/);
  });

  test("wiped nodes without a majority wait, suggest truba recover, and join the recovered node", async () => {
    const { world, hosts, a, b, c } = await clusterOf(3);
    for (const host of [a, b]) wipe(host);
    for (const host of [a, b]) host.start();
    await world.pass(12_000);
    assert.deepEqual([a.node, b.node], [undefined, undefined]);
    assert.match(a.warnings.join(), /cannot reach a majority.*truba recover/);
    c.end("kill");
    await recoverOnto(world, [c]);
    c.start();
    await world.until(() => hosts.every(({ isReady }) => isReady));
    assert.equal(await world.get(a), "first");
    // The sources get a suffix, because the plain names already appear as authors in the documents.
    for (const { name, node } of hosts)
      assert.match(must(node).documents.source, RegExp(`^${name}~`));
  });

  test("a wiped node that founded a second cluster stops when the first contacts it, and keeps its data", async () => {
    const { world, a, b } = await clusterOf(3, {}, false);
    wipe(a);
    for (const other of ["h1", "h2"]) world.network.partition("h0", other);
    a.start();
    await world.until(() => a.isReady);
    await world.set(a, "astray");
    world.network.healAll();
    await world.until(() => !a.isRunning);
    const advice = /former cluster \w+ is still running at (h[12]:8765).*--join \1.*truba recover/;
    assert.match(must(a.refusal), advice);
    for (const other of ["h1", "h2"]) world.network.partition("h0", other);
    a.start();
    await world.until(() => !a.isRunning, 100);
    assert.match(must(a.refusal), advice);
    // After a recovery its data can be served, and contact by the old members does not stop it.
    await recoverOnto(world, [a]);
    world.network.healAll();
    a.start();
    b.end("kill");
    b.start();
    await world.pass(6_000);
    assert.deepEqual([await world.get(a), await world.get(b)], ["astray", "first"]);
  });

  for (const [difference, options] of [
    ["name", { name: "other" }],
    ["cluster name", { clusterName: "Other" }],
    ["secret", { cluster: { admits: () => false } }],
  ] as const)
    test(`a wiped node with a different ${difference} is not stopped by its former cluster`, async () => {
      const { world, a } = await clusterOf(3, {}, false);
      wipe(a);
      world.launch(0, [], options);
      await world.pass(6_000);
      assert.ok(a.isReady);
    });

  test("a wiped node that another node has joined is not stopped by its former cluster", async () => {
    const { world, a } = await clusterOf(3, {}, false);
    wipe(a);
    for (const other of ["h1", "h2"]) world.network.partition("h0", other);
    a.start();
    const d = world.launch(3, [0]);
    await world.until(() => d.isReady);
    world.network.healAll();
    await world.pass(6_000);
    assert.ok(a.isReady);
  });
});

suite("cluster: removing a member", () => {
  test("a removed leader transfers leadership, stops, keeps its files, and cannot restart", async () => {
    const { world, a, b } = await clusterOf(4);
    await world.remove(a, a);
    assert.equal(why(a), "the node is leaving the cluster");
    await world.until(() => !a.isRunning, 2_000);
    assert.deepEqual([a.wasRemoved, a.refusal, membersOf(b)], [true, undefined, "h1* h2* h3*"]);
    const paths = a.files.paths();
    a.start();
    await world.until(() => !a.isRunning);
    assert.match(must(a.refusal), /was removed .* its files are kept/);
    assert.deepEqual(a.files.paths(), paths);
  });

  test("a cluster shrinks from three members to one, even when the sole voter leaves", async () => {
    const { world, a, b, c } = await clusterOf(3);
    await world.remove(a, c);
    await world.until(() => membersOf(a) === "h0* h1");
    assert.equal(a.node?.identity.membership?.isReplaceable, false);
    await world.remove(b, a);
    await world.until(() => !a.isRunning);
    b.end("powerLoss");
    b.start();
    await world.until(() => b.isReady);
    assert.deepEqual([membersOf(b), await world.get(b)], ["h1*", "first"]);
  });

  test("a running member is removed only after another member has its documents", async () => {
    const { world, a, d } = await clusterOf(4);
    const { own } = must(d.node).peers;
    const { documents } = own;
    own.documents = { isDrained: () => false, isCaughtUp: () => true };
    await world.remove(a, d);
    await world.pass(5_000);
    const steps = must(a.node)
      .cluster.nodes()
      .flatMap(({ removal }) => removal ?? []);
    assert.deepEqual(steps, ["finishing its work and handing over its documents"]);
    await assert.rejects(world.set(d, "x"), { code: "SHUTTINGDOWN" });
    own.documents = documents;
    await world.until(() => d.wasRemoved);
  });

  test("a dead member is removed after dead-after, and rejected when it returns", async () => {
    const { world, a, b } = await clusterOf(4);
    b.end("kill");
    await world.remove(a, b);
    await world.pass(1_000);
    assert.match(membersOf(a), /h1/);
    await world.until(() => membersOf(a) === "h0* h2* h3*", 2_000);
    for (const join of [[0], []]) {
      world.launch(1, join);
      await world.until(() => !b.isRunning);
      assert.match(must(b.refusal), /refused by .* was removed/);
    }
    b.wipe();
    world.launch(1, [0]);
    await world.until(() => b.isReady);
    assert.match(must(b.node?.identity.source), /^h1~/);
  });
});

suite("cluster: rosters and addresses", () => {
  test("a node ignores an older roster from a peer", async () => {
    const { world, a, b } = await clusterOf(3);
    const { clusterId: cluster, membership } = must(a.node).identity;
    const { roster } = must(membership);
    const caller = { purpose: "link", version: "1", maxLevel: 6, from: 9, run: 9, to: 0 };
    const network = world.network.host("peer");
    const hello = { ...caller, cluster, roster: 0, secret: "" };
    const { link } = await world.result(dial({ network, clock: world.time }, b.address, hello));
    const older = { ...roster, version: roster.version - 1, factor: 1 };
    link.send(sectionKinds.roster, JSON.stringify(older));
    const hasChanged = () => b.node?.identity.membership?.roster.version !== roster.version;
    assert.equal(await world.within(300, hasChanged), false);
  });

  test("five voters recover at new addresses when --join names only a lagging one", async () => {
    const { world, hosts, a } = await clusterOf(5, { replicationFactor: 5 });
    world.host(4).end("kill");
    await world.set(a, "second");
    for (const host of hosts) host.end("kill");
    for (const host of hosts) host.address = { ...host.address, port: 2 };
    for (const { number } of hosts) world.launch(number, [4]);
    await world.until(() => hosts.every(({ isReady }) => isReady));
    assert.equal(await world.get(world.host(4)), "second");
  });

  test("a member starts although a --join address belongs to another cluster", async () => {
    const { world, a, b, c } = await clusterOf(3);
    const stranger = world.launch(3, [], { clusterName: "Other" });
    b.end("kill");
    world.launch(1, [3]);
    await world.until(() => b.isReady);
    for (const host of [a, b, c]) host.end("kill");
    b.start();
    await world.until(() => !b.isRunning);
    assert.match(must(b.refusal), /"Other".*do not delete this directory/);
    assert.ok(stranger.isReady);
  });
});
