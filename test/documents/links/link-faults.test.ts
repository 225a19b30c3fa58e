/** Links to Truba nodes that break the protocol (docs/reference/documents.md#peers). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { idsOf, linkedPair, pair, linked } from "./linked-nodes.ts";
import type { MemoryLink } from "./memory-links.ts";

function loseNextBatch(link: MemoryLink): void {
  let batches = 0;
  link.tamper = (text) => (text[0] === "[" && batches++ === 0 ? [] : [text]);
}

suite("misbehaving peers", () => {
  const breaks: readonly (readonly [string, string, RegExp])[] = [
    ["invalid JSON", "{", /not JSON/],
    ["a message that is a number", "3", /neither an array nor an object with a type/],
    ["a transaction without an Id", '[{"Source":"b","Payload":"[]"}]', /Id is undefined/],
    ["a negative Id", '[{"Source":"b","Id":-1,"Payload":"[]"}]', /Id is -1/],
    ["an Id beyond 2^53", '[{"Source":"b","Id":9007199254740993,"Payload":"[]"}]', /Id is 9007/],
    ["a payload that is not a string", '[{"Source":"b","Id":1,"Payload":[]}]', /Payload is a list/],
    ["an empty source", '[{"Source":"","Id":1,"Payload":"[]"}]', /Source is ""/],
    [
      "a document name with a slash",
      '[{"Document":"a/b","Source":"b","Id":1,"Payload":"[]"}]',
      /Document is "a\/b"/,
    ],
    [
      "a second hello",
      '{"type":"hello","version":1,"source":"b","node":2,"run":"","via":""}',
      /second hello/,
    ],
    [
      "a clock beyond 2^48",
      '{"type":"have","documents":[{"document":"default","vclock":{},"clocks":{"b":[281474976710656,0,1]}}]}',
      /have is malformed/,
    ],
    [
      "a malformed hash",
      '{"type":"have","documents":[{"document":"default","vclock":{},"clocks":{},"hash":"x"}]}',
      /have is malformed/,
    ],
  ];
  for (const [what, text, problem] of breaks) {
    test(`closes the link, reports the error and redials late after ${what}`, async () => {
      const { nodes, a, near, far } = await linkedPair();
      far.send(text);
      await nodes.pass(50);
      assert.equal(near.closedWith?.code, 1002);
      assert.equal(a.only.state, "waiting");
      assert.match(a.only.trouble, /^protocol violation: /);
      assert.match(a.only.trouble, problem);
      assert.ok((a.only.retryInMs ?? 0) >= limits.documentRedialMaxMs / 2 - 100);
      assert.deepEqual(a.exchange.log(), []);
    });
  }

  test("closes the link with code 1003 after a binary message", async () => {
    const { near } = await linkedPair();
    near.arriveBinary(100);
    assert.equal(near.closedWith?.code, 1003);
  });

  test("ignores unknown message types, which a later version may send", async () => {
    const { nodes, a, far } = await linkedPair();
    for (const type of ["later", "constructor", "__proto__"]) far.send(JSON.stringify({ type }));
    await nodes.pass(100);
    assert.equal(a.only.state, "up");
  });

  test("ignores duplicate transactions and reorders those that arrive out of order", async () => {
    const { nodes, a, b, near } = await linkedPair();
    let held: string | undefined;
    // Swaps each pair of batches, and delivers every batch twice.
    near.tamper = (text) => {
      if (text[0] !== "[") return [text];
      if (held === undefined) {
        held = text;
        return [];
      }
      const texts = [text, held, text, held];
      held = undefined;
      return texts;
    };
    for (let turn = 0; turn < 10; turn++) {
      a.exchange.write(2);
      await nodes.pass(10);
    }
    await nodes.pass(5_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 20));
    assert.ok(b.exchange.duplicateCount > 0);
  });

  test("requests missing transactions immediately, without waiting for a heartbeat", async () => {
    const { nodes, a, b, near } = await linkedPair();
    loseNextBatch(near);
    a.exchange.write(3);
    await nodes.pass(5);
    a.exchange.write(1);
    await nodes.pass(20);
    assert.deepEqual(b.exchange.log(), idsOf("a", 4));
  });

  test("resends a lost last batch after it stays unconfirmed for two heartbeats", async () => {
    const { nodes, a, b, near } = await linkedPair();
    loseNextBatch(near);
    a.exchange.write(3);
    await nodes.pass(1_000);
    assert.deepEqual(b.exchange.log(), []);
    await nodes.pass(4_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 3));
  });

  test("rejects and reports a different payload for a known Id", async () => {
    const { nodes, a } = pair();
    a.exchange.write(3);
    await nodes.pass(100);
    must(nodes.network.links[0]).far.send('[{"Source":"a","Id":2,"Payload":"[1]"}]');
    await nodes.pass(100);
    assert.equal(a.exchange.forgedCount, 1);
    assert.match(a.only.trouble, /a different transaction with the existing Id 2 of a in default/);
    assert.equal(a.only.state, "up");
  });

  test("reports a peer that cannot store transactions, and resends them after its retry delay", async () => {
    const { nodes, a, b } = pair();
    b.exchange.refusal = new TrubaError("DISKFULL", "the disk is full", { retryAfterMs: 2_000 });
    a.exchange.write(3);
    await nodes.pass(1_000);
    assert.match(
      a.only.trouble,
      /the peer rejects transactions for default: DISKFULL: the disk is full/,
    );
    assert.ok(b.exchange.arrivals.length <= 2, `${b.exchange.arrivals.length} attempts`);
    assert.equal(a.only.backlog > 0 || b.exchange.log().length === 0, true);
    b.exchange.refusal = undefined;
    await nodes.pass(4_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 3));
  });

  test("rejects a peer with another protocol version, reports both versions and redials late", async () => {
    const { nodes, a } = linked({ a: ["b"] });
    nodes.network.listen("b", { version: 2, accept: () => {} });
    await nodes.pass(1_000);
    assert.match(a.only.trouble, /link protocol version 2; this node uses version 1/);
    assert.ok((a.only.retryInMs ?? 0) > 10_000);
    assert.equal(a.exchange.expected, 1);
  });

  test("disconnects a Truba peer that sends no hello within ten seconds", async () => {
    const { nodes, a } = linked({ a: ["b"] });
    nodes.network.listen("b", {
      version: 1,
      accept: (link) => link.bind({ message() {}, binary() {}, drained() {}, closed() {} }),
    });
    await nodes.pass(5_000);
    assert.equal(a.only.state, "connecting");
    await nodes.pass(6_500);
    assert.equal(nodes.network.links[0]?.near.closedWith?.code, 1001);
  });
});

suite("links and trimmed history", () => {
  test("an empty peer receives the document's base in pieces, then the later transactions", async () => {
    const { nodes, a } = linked({ a: [] });
    a.exchange.write(1_000, "default", "x".repeat(1_000));
    a.exchange.trimmed = 900;
    const b = nodes.node("b", { peers: ["a"] });
    await nodes.pass(500);
    a.exchange.write(1);
    await nodes.pass(500);
    assert.deepEqual(b.exchange.log(), idsOf("a", 1_001));
    const { far } = must(nodes.network.links[0]);
    const pieces = far.sentTexts.filter((text) => text.includes('"base"'));
    assert.ok(pieces.length > 3, `${pieces.length} pieces`);
  });

  test("reports a peer that needs trimmed history, and still accepts its transactions", async () => {
    const { nodes, a, b } = linked({ a: [], b: ["a"] });
    a.exchange.write(2);
    await nodes.pass(500);
    must(nodes.network.links[0]).near.break();
    a.exchange.write(5);
    a.exchange.trimmed = 6;
    await nodes.pass(2_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 2));
    assert.match(a.only.trouble, /cannot send default to the peer: HISTORYTRIMMED/);
    b.exchange.write(1);
    await nodes.pass(500);
    assert.ok(a.exchange.log().includes("b:1"));
  });

  test("rejects pieces of a base that arrive out of order", async () => {
    const { nodes, a, far } = await linkedPair();
    const piece = { type: "base", document: "default", part: 2, parts: 2, text: "[]" };
    far.send(JSON.stringify(piece));
    await nodes.pass(100);
    assert.match(a.only.trouble, /sent the base of default out of order/);
    assert.deepEqual(a.exchange.log(), []);
  });
});
