/**
 * Sending to plain peers and receiving from them (D12, docs/reference/documents.md#plain-peers).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import type { MemoryLink } from "./memory-links.ts";
import { LinkedNodes, idsOf, linked } from "./linked-nodes.ts";

/** A scripted plain peer at an address. */
function plainPeer(nodes: LinkedNodes, name = "p") {
  const links: MemoryLink[] = [];
  const received: string[] = [];
  nodes.network.listen(name, {
    version: null,
    accept: (link) => {
      links.push(link);
      link.bind({
        message: (text) => received.push(text),
        binary() {},
        drained() {},
        closed() {},
      });
    },
  });
  return {
    links,
    received,
    send: (...texts: readonly string[]) => {
      for (const text of texts) must(links.at(-1)).send(text);
    },
  };
}

/** Starts the node `a` and lets it dial a plain peer. */
async function dialed(address = "p") {
  const nodes = new LinkedNodes();
  const plain = plainPeer(nodes);
  const a = nodes.node("a", { peers: [address] });
  await nodes.pass(10);
  return { nodes, plain, a };
}

const transaction = (id: number, payload = "[]", source = "p"): string =>
  JSON.stringify({ Source: source, Id: id, Payload: payload });

suite("plain listeners (D12)", () => {
  test("a listener receives all transactions in the node's arrival order, then new ones", async () => {
    const { nodes, a, b } = linked({ a: [], b: ["a"] });
    a.exchange.write(2);
    await nodes.pass(100);
    b.exchange.write(2);
    await nodes.pass(100);
    a.exchange.write(1);
    const listener = nodes.listen(a);
    await nodes.pass(100);
    b.exchange.write(1);
    await nodes.pass(100);
    assert.deepEqual(listener.ids, ["a:1", "a:2", "b:1", "b:2", "a:3", "b:3"]);
    assert.equal(listener.texts[0], '{"Source":"a","Id":1,"Payload":"[]"}');
  });

  test("a listener receives only transactions after its vector clock, and all of unlisted sources", async () => {
    const { nodes, a, b } = linked({ a: [], b: ["a"] });
    a.exchange.write(3);
    b.exchange.write(2);
    await nodes.pass(100);
    const listener = nodes.listen(a, { a: 2, other: 7 });
    await nodes.pass(100);
    assert.deepEqual(listener.ids.toSorted(), ["a:3", "b:1", "b:2"]);
  });

  test("a listener can subscribe to a document that does not exist yet", async () => {
    const { nodes, a } = linked({ a: [] });
    const listener = nodes.listen(a, {}, "later");
    await nodes.pass(100);
    a.exchange.write(1);
    a.exchange.write(2, "later");
    await nodes.pass(100);
    assert.deepEqual(listener.ids, ["a:1", "a:2"]);
  });

  test("buffers a bounded amount for a stalled listener, and sends the rest later (P8)", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(5_000, "default", "x".repeat(1_000));
    const listener = nodes.listen(a);
    const { far } = listener;
    far.stuck = true;
    await nodes.pass(100);
    const bound = limits.documentLinkBufferMaxBytes + 2 * limits.documentBatchMaxBytes;
    assert.ok(far.bufferedBytes <= bound, `${far.bufferedBytes} bytes are buffered`);
    assert.ok(a.only.backlog > 3_000);
    far.stuck = false;
    far.flush();
    await nodes.pass(1_000);
    assert.deepEqual(listener.ids, idsOf("a", 5_000));
    assert.equal(a.only.backlog, 0);
  });

  test("skips and reports messages over 32 KiB, and sends a listener the rest", async () => {
    const { nodes, a } = linked({ a: [] });
    const around = Buffer.byteLength(transaction(2, "", "a"));
    const room = limits.documentPlainMaxBytes - around;
    a.exchange.write(1);
    a.exchange.write(1, "default", "x".repeat(room));
    a.exchange.write(1, "default", "x".repeat(room + 1));
    // Each character takes two bytes in UTF-8.
    a.exchange.write(1, "default", "ы".repeat(room / 2 + 1));
    a.exchange.write(1);
    const listener = nodes.listen(a);
    await nodes.pass(100);
    assert.deepEqual(listener.ids, ["a:1", "a:2", "a:5"]);
    assert.equal(Buffer.byteLength(must(listener.texts[1])), limits.documentPlainMaxBytes);
    assert.match(a.only.trouble, /^2 transactions are too large for plain peers; the latest, a:4/);
    assert.equal(a.only.backlog, 0);
  });

  test("ignores all messages from a listener", async () => {
    const { nodes, a } = linked({ a: [] });
    const listener = nodes.listen(a);
    await nodes.pass(10);
    listener.link.send(transaction(1));
    listener.far.arriveBinary(1);
    await nodes.pass(100);
    assert.deepEqual(a.exchange.arrivals, []);
    assert.equal(a.only.state, "up");
  });

  test("disconnects listeners when the node stops", async () => {
    const { nodes, a } = linked({ a: [] });
    const listener = nodes.listen(a);
    await nodes.pass(10);
    a.links.stop();
    await nodes.pass(10);
    assert.match(must(listener.closedReason), /1001: the node is stopping/);
    assert.deepEqual(a.status(), []);
  });
});

suite("dialed plain peers (D12)", () => {
  test("reads only the three known fields from a dialed plain peer, and never sends to it", async () => {
    const nodes = new LinkedNodes();
    const plain = plainPeer(nodes);
    const a = nodes.node("a", { peers: ["p"] });
    a.exchange.write(3);
    await nodes.pass(10);
    plain.send(transaction(1), transaction(2), '{"Id":3,"Extra":{},"Payload":"[]","Source":"p"}');
    await nodes.pass(60_000);
    assert.deepEqual(a.exchange.log().slice(3), idsOf("p", 3));
    assert.deepEqual(plain.received, []);
    assert.equal(plain.links.length, 1);
    assert.deepEqual([a.only.kind, a.only.state, a.only.trouble], ["plain", "up", ""]);
    assert.equal(a.exchange.expected, 0);
    assert.deepEqual(a.exchange.arrivals[0]?.from, { source: null, kind: "plain" });
  });

  test("batches the transactions that a plain peer sends in one turn", async () => {
    const { nodes, plain, a } = await dialed();
    for (let id = 1; id <= 500; id++) plain.send(transaction(id));
    await nodes.pass(10);
    assert.equal(a.exchange.log().length, 500);
    assert.ok(a.exchange.arrivals.length < 5, `${a.exchange.arrivals.length} arrivals`);
  });

  test("accepts a plain peer's log as a single array", async () => {
    const { nodes, plain, a } = await dialed();
    plain.send(`[${transaction(1)},${transaction(2)}]`);
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log(), idsOf("p", 2));
  });

  test("the address HOST:PORT/d/NAME links a plain peer to the named document", async () => {
    const { nodes, plain, a } = await dialed("p/d/notes");
    plain.send(transaction(1));
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log("notes"), ["p:1"]);
  });

  test("counts and reports a plain peer's invalid messages, and accepts its valid ones", async () => {
    const { nodes, plain, a } = await dialed();
    const garbage = ["", "{", "null", "3", '"x"', "{}", "[[]]", transaction(-1), transaction(1.5)];
    plain.send(transaction(1), ...garbage, transaction(2));
    const { near } = must(nodes.network.links[0]);
    near.arriveBinary(7);
    await nodes.pass(100);
    assert.deepEqual(a.exchange.log(), idsOf("p", 2));
    assert.equal(a.only.state, "up");
    assert.match(a.only.trouble, /sent 10 messages that are not transactions; last problem: /);
  });

  test("keeps known transactions and reports it when a restarted plain peer reuses Ids", async () => {
    const { nodes, plain, a } = await dialed();
    plain.send(transaction(1), transaction(2));
    await nodes.pass(10);
    must(plain.links[0]).break();
    await nodes.pass(2_000);
    plain.send(transaction(1, "[1]"), transaction(2, "[2]"), transaction(3, "[3]"));
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log(), idsOf("p", 3));
    assert.equal(a.exchange.forgedCount, 2);
    assert.match(
      a.only.trouble,
      /a different transaction with the existing Id 1 of p in default.*reusing Ids/,
    );
  });

  test("reports a gap in a plain peer's Ids until the missing transactions arrive", async () => {
    const { nodes, plain, a } = await dialed();
    plain.send(transaction(1), transaction(4));
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log(), ["p:1"]);
    assert.equal(a.only.trouble, "transactions p:2 to p:3 are missing; later ones are held back");
    plain.send(transaction(3), transaction(2));
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log(), idsOf("p", 4));
    assert.equal(a.only.trouble, "");
  });

  test("reconnects to a plain peer to fetch rejected transactions until they can be stored", async () => {
    const { nodes, plain, a } = await dialed();
    plain.send(transaction(1));
    await nodes.pass(10);
    a.exchange.refusal = new TrubaError("DISKFULL", "no room");
    plain.send(transaction(2));
    await nodes.pass(10);
    assert.match(a.only.trouble, /rejected the peer's transactions for default: DISKFULL/);
    const connected = plain.links.length;
    for (let round = 0; round < 100 && plain.links.length < connected + 3; round++) {
      const { length } = plain.links;
      await nodes.pass(1_000);
      if (plain.links.length > length) plain.send(transaction(1), transaction(2));
    }
    assert.deepEqual(a.exchange.log(), ["p:1"]);
    a.exchange.refusal = undefined;
    const { length } = plain.links;
    for (let round = 0; round < 31 && plain.links.length === length; round++)
      await nodes.pass(1_000);
    plain.send(transaction(1), transaction(2), transaction(3));
    await nodes.pass(10);
    assert.deepEqual(a.exchange.log(), idsOf("p", 3));
    assert.equal(a.only.state, "up");
    assert.equal(a.only.trouble, "");
  });

  test("ignores duplicates when a plain peer resends its whole log on every connection", async () => {
    const nodes = new LinkedNodes();
    const plain = plainPeer(nodes);
    const a = nodes.node("a", { peers: ["p"] });
    for (let round = 1; round <= 3; round++) {
      await nodes.pass(2_000);
      plain.send(...Array.from({ length: round * 10 }, (_, at) => transaction(at + 1)));
      await nodes.pass(10);
      must(plain.links.at(-1)).break();
    }
    assert.deepEqual(a.exchange.log(), idsOf("p", 30));
    assert.equal(a.only.transactionsReceived, 60);
  });

  test("D12: two nodes sync through a plain relay and store each transaction once", async () => {
    const { nodes, a, b } = linked({ a: ["p"], b: ["p"] });
    const subscribers: MemoryLink[] = [];
    const wal: string[] = [];
    const seen = new Set<string>();
    nodes.network.listen("p", {
      version: null,
      accept: (link) => {
        subscribers.push(link);
        link.bind({ message() {}, binary() {}, drained() {}, closed() {} });
        for (const text of wal) link.send(text);
      },
    });
    const take = (text: string): void => {
      if (seen.has(text)) return;
      seen.add(text);
      wal.push(text);
      for (const subscriber of subscribers) subscriber.send(text);
    };
    for (const node of [a, b]) {
      const listener = nodes.listen(node);
      listener.texts.push = (...texts) => {
        texts.forEach(take);
        return 0;
      };
    }
    a.exchange.write(3);
    await nodes.pass(2_000);
    b.exchange.write(3);
    await nodes.pass(2_000);
    for (const { exchange } of [a, b])
      assert.deepEqual([...exchange.log()].toSorted(), [...idsOf("a", 3), ...idsOf("b", 3)]);
  });
});
