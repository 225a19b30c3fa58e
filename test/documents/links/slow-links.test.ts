/**
 * Links to Truba nodes that are down, slow or half-open (docs/reference/documents.md#peers, P8).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { idsOf, linkedPair, pair, linked } from "./linked-nodes.ts";

suite("unreachable and slow peers", () => {
  test("keeps redialing a peer that is down, at most 30 s apart, and withholds finality meanwhile", async () => {
    const { nodes, a } = linked({ a: ["b"] });
    await nodes.pass(120_000);
    const { dials } = nodes.network;
    assert.ok(dials > 8 && dials < 60, `${dials} dials in two minutes`);
    assert.equal(a.only.state, "waiting");
    assert.match(a.only.trouble, /ECONNREFUSED b/);
    assert.ok((a.only.retryInMs ?? -1) >= 0 && (a.only.retryInMs ?? 0) <= 30_100);
    assert.equal(a.exchange.expected, 1);
    const b = nodes.node("b");
    b.exchange.write(1);
    await nodes.pass(31_000);
    assert.equal(a.only.state, "up");
    assert.equal(a.exchange.expected, 0);
    assert.deepEqual(a.exchange.log(), ["b:1"]);
  });

  test("reconnects a broken link promptly and resumes without resending", async () => {
    const { nodes, a, b } = pair();
    a.exchange.write(1_000);
    await nodes.pass(15_000);
    must(nodes.network.links[0]).near.break();
    a.exchange.write(3);
    await nodes.pass(1_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 1_003));
    assert.equal(b.exchange.duplicateCount, 0);
    assert.equal(a.only.transactionsSent, 1_003);
  });

  test("a link that breaks while catching up resumes after the last durable transaction", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(5_000, "default", "x".repeat(1_000));
    const b = nodes.node("b", { peers: ["a"] });
    b.exchange.durableMs = 100;
    for (let broken = 0; broken < 3; broken++) {
      await nodes.pass(3);
      while (nodes.network.links.length === broken) await nodes.pass(10);
      await nodes.pass(150);
      must(nodes.network.links.at(-1)).near.break();
    }
    const partly = b.exchange.log().length;
    assert.ok(partly < 5_000, `all ${partly} arrived before the link was broken`);
    await nodes.pass(10_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 5_000));
  });

  test("buffers a bounded amount for a stalled peer, and sends the rest later (P8)", async () => {
    const { nodes, a, b, near } = await linkedPair();
    near.stuck = true;
    a.exchange.write(5_000, "default", "x".repeat(1_000));
    await nodes.pass(2_000);
    const bound = limits.documentLinkBufferMaxBytes + 2 * limits.documentBatchMaxBytes;
    assert.ok(near.bufferedBytes <= bound, `${near.bufferedBytes} bytes are buffered`);
    assert.ok(near.bufferedBytes >= limits.documentLinkBufferMaxBytes);
    assert.ok(a.only.backlog > 3_000);
    near.stuck = false;
    near.flush();
    await nodes.pass(2_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 5_000));
    assert.equal(a.only.backlog, 0);
  });

  test("a node with a slow disk limits how much it reads from a link (P8)", async () => {
    const { nodes, a, b } = pair();
    b.exchange.durableMs = 500;
    a.exchange.write(20_000, "default", "x".repeat(1_000));
    await nodes.pass(400);
    const arrived = b.exchange.arrivals.reduce((sum, { ids }) => sum + ids.length, 0);
    assert.ok(arrived * 1_000 < 2 * limits.documentLinkBufferMaxBytes, `${arrived} arrived`);
    await nodes.pass(30_000);
    assert.equal(b.exchange.log().length, 20_000);
    assert.equal(a.only.state, "up");
  });

  test("a link survives a disk stall that is longer than the silence timeout", async () => {
    const { nodes, a, b } = pair();
    b.exchange.durableMs = 25_000;
    a.exchange.write(4_000, "default", "x".repeat(1_000));
    await nodes.pass(24_000);
    assert.deepEqual(b.exchange.log(), []);
    assert.equal(nodes.network.links.length, 1);
    await nodes.pass(150_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 4_000));
    assert.equal(nodes.network.links.length, 1);
  });

  test("both ends detect a half-open connection after ten seconds and reconnect", async () => {
    const { nodes, a, b } = pair();
    await nodes.pass(500);
    nodes.network.cut("a", "b");
    await nodes.pass(9_000);
    assert.equal(a.only.state, "up");
    await nodes.pass(3_000);
    assert.notEqual(a.only.state, "up");
    assert.deepEqual(b.status(), []);
    a.exchange.write(2);
    b.exchange.write(2);
    nodes.network.heal("a", "b");
    await nodes.pass(31_000);
    assert.deepEqual([...a.exchange.log()].toSorted(), [...b.exchange.log()].toSorted());
  });

  test("keeps a link whose heartbeats are delayed by three seconds in each direction", async () => {
    const { nodes, a } = pair();
    await nodes.pass(500);
    // A round trip takes six heartbeats, which is less than the silence timeout.
    const { near, far } = must(nodes.network.links[0]);
    near.latencyMs = far.latencyMs = 3_000;
    await nodes.pass(60_000);
    assert.equal(a.only.state, "up");
    assert.equal(nodes.network.links.length, 1);
  });
});
