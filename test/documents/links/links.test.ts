/**
 * Links between Truba nodes: routing, identity and relaying (docs/reference/documents.md#peers).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { must } from "../../../src/base/assert.ts";
import { LinkedNodes, idsOf, pair, linked } from "./linked-nodes.ts";

/** Finds the link that has carried transactions. */
function carrierOf({ network }: LinkedNodes) {
  return must(
    network.links.find(({ near, far }) =>
      [...near.sentTexts, ...far.sentTexts].some((text) => text[0] === "["),
    ),
  );
}

suite("links between two Truba nodes", () => {
  test("two nodes exchange earlier and later transactions, in order for each source", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(3);
    const b = nodes.node("b", { peers: ["a"] });
    b.exchange.write(2);
    await nodes.pass(100);
    a.exchange.write(2);
    b.exchange.write(1);
    await nodes.pass(100);
    for (const { exchange } of [a, b]) {
      const log = exchange.log();
      assert.deepEqual(
        log.filter((id) => id.startsWith("a")),
        idsOf("a", 5),
      );
      assert.deepEqual(
        log.filter((id) => id.startsWith("b")),
        idsOf("b", 3),
      );
    }
    assert.deepEqual(a.exchange.duplicateCount + b.exchange.duplicateCount, 0);
  });

  test("one link carries all documents, including those created later", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(1, "notes");
    const b = nodes.node("b", { peers: ["a"] });
    await nodes.pass(100);
    b.exchange.write(2, "plans");
    await nodes.pass(100);
    assert.deepEqual(b.exchange.log("notes"), ["a:1"]);
    assert.deepEqual(a.exchange.log("plans"), ["b:1", "b:2"]);
    assert.equal(nodes.network.links.length, 1);
  });

  test("transactions have three fields, plus Document if they are not for the default document", async () => {
    const { nodes, a } = pair();
    a.exchange.write(1);
    a.exchange.write(1, "notes");
    await nodes.pass(100);
    const batches = must(nodes.network.links[0]).near.sentTexts.filter((text) => text[0] === "[");
    assert.deepEqual(
      batches.flatMap((text) => JSON.parse(text) as unknown[]),
      [
        { Source: "a", Id: 1, Payload: "[]" },
        { Document: "notes", Source: "a", Id: 1, Payload: "[]" },
      ],
    );
  });

  test("a linked peer becomes a known node and reports its clock and vector clock", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(1);
    const b = nodes.node("b", { peers: ["a"] });
    b.exchange.write(1, "notes");
    a.exchange.tentative = true;
    await nodes.pass(1_200);
    assert.deepEqual([...a.exchange.knownNodes], ["b"]);
    assert.deepEqual([...b.exchange.knownNodes], ["a"]);
    assert.deepEqual(b.exchange.said("a"), { a: 1 });
    assert.equal(a.exchange.clockOf("b", "notes")?.count, 1);
  });

  test("D10: all nodes learn of a new member before they receive its clocks", async () => {
    const { nodes, far } = linked({ far: [], middle: ["far"] });
    await nodes.pass(1_200);
    nodes.node("late", { peers: ["middle"] });
    await nodes.pass(1_200);
    assert.deepEqual([...far.exchange.knownNodes].toSorted(), ["late", "middle"]);
  });

  test("requests the clock of a node two links away through the node in between", async () => {
    const { nodes, far, near } = linked({ far: [], middle: ["far"], near: ["middle"] });
    await nodes.pass(3_000);
    near.exchange.tentative = true;
    far.exchange.write(1);
    const writtenMs = nodes.clock.wallMs();
    await nodes.pass(8_000);
    const { clock } = must(near.exchange.clockOf("far"));
    assert.ok(clock.ms > writtenMs + 3_000, "the idle node far keeps sending its clock");
    near.exchange.tentative = false;
    await nodes.pass(15_000);
    const haves = (): number =>
      nodes.network.links
        .flatMap((link) => [...link.near.sentTexts, ...link.far.sentTexts])
        .filter((text) => text.includes('"have"')).length;
    const count = haves();
    await nodes.pass(10_000);
    assert.equal(haves(), count, "no node requests clocks once all is final");
  });

  test("sends clocks with every heartbeat while a change is tentative, and none when idle", async () => {
    const { nodes, a, b } = pair();
    a.exchange.write(1);
    a.exchange.tentative = true;
    await nodes.pass(3_000);
    const before = must(a.exchange.clockOf("b")).clock.ms;
    await nodes.pass(limits.documentHeartbeatMs);
    assert.equal(must(a.exchange.clockOf("b")).clock.ms - before, limits.documentHeartbeatMs);
    a.exchange.tentative = false;
    await nodes.pass(3_000);
    const { near } = must(nodes.network.links[0]);
    const haves = (): number => near.sentTexts.filter((text) => text.includes('"have"')).length;
    const count = haves();
    await nodes.pass(10_000);
    assert.equal(haves(), count);
    assert.equal(b.exchange.log().length, 1);
  });

  test("nodes that dial each other use one of the two links, and the other if it breaks", async () => {
    const { nodes, a, b } = linked({ a: ["b"], b: ["a"] });
    await nodes.pass(2_000);
    assert.equal(a.status().filter(({ state }) => state === "up").length, 2);
    a.exchange.write(5);
    await nodes.pass(100);
    assert.equal(b.exchange.duplicateCount, 0);
    assert.deepEqual(b.exchange.log(), idsOf("a", 5));
    const carrier = carrierOf(nodes);
    nodes.network.forget(carrier.to);
    carrier.near.break();
    a.exchange.write(5);
    await nodes.pass(100);
    assert.deepEqual(b.exchange.log(), idsOf("a", 10));
  });

  test("when one of two links breaks, its unsent transactions move to the other immediately", async () => {
    const { nodes, a, b } = linked({ a: ["b"], b: ["a"] });
    await nodes.pass(2_000);
    for (const { near, far } of nodes.network.links) near.stuck = far.stuck = true;
    a.exchange.write(5);
    await nodes.pass(10);
    const carrier = carrierOf(nodes);
    for (const { near, far } of nodes.network.links) near.stuck = far.stuck = false;
    nodes.network.forget("a");
    nodes.network.forget("b");
    carrier.near.break();
    await nodes.pass(20);
    assert.deepEqual(b.exchange.log(), idsOf("a", 5));
  });

  test("measures round trip time and clock skew, and keeps the link despite a large skew", async () => {
    const { nodes, a } = pair();
    await nodes.pass(1_500);
    assert.equal(a.only.roundTripMs, 2);
    assert.equal(a.only.skewMs, 0);
    const { far } = must(nodes.network.links[0]);
    far.tamper = (text) =>
      text.includes('"pong"') ? [text.replace(/"wallMs":\d+/, '"wallMs":4000000000000')] : [text];
    await nodes.pass(1_000);
    assert.ok((a.only.skewMs ?? 0) > 1e12);
    assert.equal(a.only.state, "up");
  });
});

suite("peer identity", () => {
  test("a node that dials itself stops dialing, logs no warning and waits for no peer", async () => {
    const nodes = new LinkedNodes();
    const told: string[] = [];
    const logger = {
      debug() {},
      info() {},
      warn: (_: object, text: string) => told.push(text),
      error: (_: object, text: string) => told.push(text),
    };
    const a = nodes.node("a", { peers: ["a"], logger });
    await nodes.pass(100_000);
    assert.equal(nodes.network.dials, 1);
    assert.equal(a.exchange.expected, 0);
    assert.equal(a.only.trouble, "this address is the node itself");
    assert.deepEqual(told, []);
    assert.deepEqual(a.exchange.members(), []);
  });

  test("two nodes with the same source name reject each other with SOURCECONFLICT", async () => {
    const nodes = new LinkedNodes();
    const a = nodes.node("a", { peers: ["b"], source: "same" });
    const b = nodes.node("b", { source: "same" });
    a.exchange.write(2);
    await nodes.pass(1_000);
    assert.match(
      a.only.trouble,
      /SOURCECONFLICT: another node has the same name as this node, same/,
    );
    assert.match(b.only.trouble, /SOURCECONFLICT/);
    assert.deepEqual(b.exchange.log(), []);
    assert.ok(nodes.network.dials <= 2);
    assert.equal(a.exchange.expected, 1);
  });

  test("reports SOURCECONFLICT for a peer that runs on a copy of the data directory", async () => {
    const nodes = new LinkedNodes();
    const a = nodes.node("a", { peers: ["b"], source: "same", nodeId: 7 });
    nodes.node("b", { source: "same", nodeId: 7 });
    await nodes.pass(1_000);
    assert.match(a.only.trouble, /SOURCECONFLICT: .*a data directory must not be copied/);
  });

  test("rejects the second of two peers with the same source name", async () => {
    const { nodes, a } = linked({ a: ["b", "c"] });
    nodes.node("b", { source: "same" });
    nodes.node("c", { source: "same" });
    await nodes.pass(1_000);
    const states = a.status().map(({ state }) => state);
    assert.deepEqual(states.toSorted(), ["up", "waiting"]);
    assert.ok(
      a.status().some(({ trouble }) => trouble === "SOURCECONFLICT: two nodes are named same"),
    );
  });

  test("a restarted node replaces its old links immediately", async () => {
    const { nodes, b } = linked({ b: [] });
    const first = nodes.node("a", { peers: ["b"], nodeId: 9 });
    await nodes.pass(500);
    // Node a dies without closing its link, and restarts with its data.
    nodes.network.cut("a", "b");
    nodes.network.heal("a", "b");
    const again = nodes.node("a", { peers: ["b"], exchange: first.exchange });
    await nodes.pass(500);
    assert.equal(b.status().length, 1);
    b.exchange.write(1);
    await nodes.pass(100);
    assert.deepEqual(again.exchange.log(), ["b:1"]);
  });
});

suite("relaying between nodes", () => {
  test("the middle node of a chain relays transactions and clocks in both directions", async () => {
    const { nodes, a, b, c } = linked({ a: [], b: ["a"], c: ["b"] });
    a.exchange.tentative = b.exchange.tentative = c.exchange.tentative = true;
    a.exchange.write(3);
    c.exchange.write(3);
    await nodes.pass(200);
    for (const { exchange } of [a, b, c])
      assert.deepEqual([...exchange.log()].toSorted(), [...idsOf("a", 3), ...idsOf("c", 3)]);
    await nodes.pass(3_000);
    assert.equal(a.exchange.clockOf("c")?.count, 3);
    assert.equal(c.exchange.clockOf("a")?.count, 3);
  });

  test("no node in a chain receives its own transactions back", async () => {
    const { nodes, a, b, c, d } = linked({ a: [], b: ["a"], c: ["b"], d: ["c"] });
    await nodes.pass(500);
    a.exchange.write(5);
    d.exchange.write(5);
    await nodes.pass(5_000);
    assert.equal(d.exchange.log().length, 10);
    assert.deepEqual(
      [a, b, c, d].map(({ exchange }) => exchange.duplicateCount),
      [0, 0, 0, 0],
    );
  });

  test("stops relaying a source once the peer has gained a direct link to it", async () => {
    const { nodes, b, c } = linked({ b: [], c: ["b"] });
    await nodes.pass(500);
    const a = nodes.node("a", { peers: ["b", "c"] });
    await nodes.pass(500);
    a.exchange.write(5);
    await nodes.pass(1_500);
    for (const { exchange } of [b, c]) {
      assert.deepEqual(exchange.log(), idsOf("a", 5));
      assert.equal(exchange.duplicateCount, 0);
    }
  });

  test("no node in a triangle relays transactions that the peer receives directly", async () => {
    const { nodes, a, b, c } = linked({ a: [], b: ["a"], c: ["a", "b"] });
    await nodes.pass(500);
    a.exchange.write(50);
    await nodes.pass(5_000);
    for (const { exchange } of [b, c]) {
      assert.equal(exchange.log().length, 50);
      assert.equal(exchange.duplicateCount, 0);
    }
  });

  test("relays a source after two heartbeats if the peer's direct link delivers nothing", async () => {
    const { nodes, a, c } = linked({ a: [], b: ["a"], c: ["a", "b"] });
    await nodes.pass(500);
    const [direct] = nodes.network.between("a", "c");
    // The direct link drops all transactions from a to c.
    must(direct).far.tamper = (text) => (text[0] === "[" ? [] : [text]);
    a.exchange.write(5);
    await nodes.pass(1_500);
    assert.deepEqual(c.exchange.log(), []);
    await nodes.pass(3_500);
    assert.deepEqual(c.exchange.log(), idsOf("a", 5));
  });
});
