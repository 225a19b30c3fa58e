/** Documents of real processes, with crashes and plain peers (P6, docs/reference/documents.md). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import { byRound } from "../../support/round.ts";
import {
  PlainPeer,
  converged,
  add,
  type DocumentNode,
  documentNode,
} from "../../support/processes/document-node.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { freePort } from "../../support/resources.ts";

/** Starts two nodes that list each other as peers. */
async function pair() {
  const http = `127.0.0.1:${await freePort()}`;
  const a = await documentNode("a", { peers: [http] });
  const b = await documentNode("b", { http, peers: [a.host] });
  return {
    a,
    b,
    async [Symbol.asyncDispose]() {
      for (const node of [a, b]) await node[Symbol.asyncDispose]();
    },
  };
}

suite("documents in several processes (P6)", { skip: notBuilt }, () => {
  test("P1 D8: after kill -9 of a node, both nodes have all acknowledged changes in one order", async () => {
    await using both = await pair();
    const { a, b } = both;
    await a.replace(add("/a", []), add("/b", []));
    await converged([a, b]);
    const acknowledged: string[] = [];
    const stop = new AbortController();
    const write = async (node: DocumentNode): Promise<void> => {
      for (let at = 0; !stop.signal.aborted; at++) {
        const word = `${node.name}${at}`;
        try {
          const { status } = await node.tryReplace(add(`/${node.name}/-`, word));
          if (status === 200) acknowledged.push(word);
        } catch {
          await sleep(20);
        }
      }
    };
    const writers = [write(a), write(b)];
    for (const victim of byRound({ short: [a, b], long: [a, b, a, b] })) {
      await sleep(300);
      await victim.kill();
      await sleep(100);
      await victim.start();
    }
    await sleep(300);
    await eventually(() => acknowledged.length > 100).finally(() => stop.abort());
    await Promise.all(writers);
    const held = (await converged([a, b])) as { a: string[]; b: string[] };
    const words = new Set([...held.a, ...held.b]);
    const lost = acknowledged.filter((word) => !words.has(word));
    assert.deepEqual(lost, []);
    assert.equal(words.size, held.a.length + held.b.length, "a change was applied twice");
  });

  test("D8: a chain of nodes reports converged only while both ends agree, also after restarts", async () => {
    await using a = await documentNode("a");
    await using b = await documentNode("b", { peers: [a.host] });
    await using c = await documentNode("c", { peers: [b.host] });
    await a.replace(add("/x", 1));
    await a.agrees("converged");
    await c.agrees("converged");
    await c.kill();
    await a.replace(add("/x", 2));
    const isThere = async (): Promise<boolean> =>
      (await a.status()).members.some(
        ({ source, vclock }) => source === "b" && vclock?.["a"] === 2,
      );
    await eventually(isThere, () => "a knows that b has it");
    assert.equal((await a.status()).agreement, "catching up");
    await a.kill();
    await a.start();
    await b.agrees("catching up");
    await a.agrees("not heard");
    await c.start();
    for (const node of [a, b, c]) await node.agrees("converged");

    // A verdict becomes final across the chain within seconds.
    await c.replace(add("/y", 1));
    await converged([a, b, c]);
    using deadline = new Deadline(10_000);
    const { final, verdict } = JSON.parse(await a.patch([add("/z", 1)], "default?wait=stable"));
    assert.deepEqual({ final, verdict }, { final: true, verdict: { kind: "ok" } });
    assert.equal(deadline.isOver, false);
  });

  test("a node that is paused for longer than a heartbeat interval catches up afterwards", async () => {
    await using both = await pair();
    const { a, b } = both;
    await a.replace(add("/x", 0));
    await converged([a, b]);
    b.signal("SIGSTOP");
    for (let at = 1; at <= 20; at++) await a.replace({ op: "replace", path: "/x", value: at });
    await sleep(2_000);
    b.signal("SIGCONT");
    assert.deepEqual(await converged([a, b]), { x: 20 });
    for (const node of [a, b]) assert.equal((await node.end("SIGTERM")).code, 0);
  });
});

suite("plain peers of the exercise", { skip: notBuilt }, () => {
  for (const firstId of [1, 0] as const) {
    test(`D12: receives old and new transactions from a dialed plain peer that counts from ${firstId}`, async () => {
      await using plain = await PlainPeer.start("plain", [], { firstId });
      await plain.replace(add("/list", []));
      await plain.replace(add("/list/-", 1));
      await using a = await documentNode("a", { peers: [plain.address] });
      await plain.replace(add("/list/-", 2));
      await a.holds('{"list":[1,2]}');
      assert.equal((await a.vclock())["plain"], 3);
      const [link] = await a.links();
      assert.equal(link?.kind, "plain");
      assert.equal(link?.state, "up");
      assert.equal(link?.trouble, "");
    });
  }

  test("D12: a plain peer that dials in receives the whole log and later transactions", async () => {
    await using a = await documentNode("a");
    await a.replace({ op: "replace", path: "/0", value: [] });
    await a.replace(add("/0/-", "Hello"));
    await using plain = await PlainPeer.start("plain", [a.host]);
    await a.replace(add("/0/-", "World"));
    await eventually(
      async () => JSON.stringify(await plain.document()) === '{"0":["Hello","World"]}',
    );
    const [link] = await a.links();
    assert.deepEqual([link?.kind, link?.direction, link?.state], ["plain", "accepted", "up"]);
  });

  test("a plain peer that ignores pings and close frames stays linked and delays no shutdown", async () => {
    await using plain = await PlainPeer.start("plain");
    await using a = await documentNode("a", { peers: [plain.address] });
    await eventually(async () => (await a.links())[0]?.state === "up");
    const since = (await a.links())[0]?.sinceMs;
    await sleep(12_000);
    const [link] = await a.links();
    assert.deepEqual([link?.state, link?.sinceMs], ["up", since]);
    // A stop that waited for this peer would exceed --shutdown-seconds, and exit with 1.
    assert.equal((await a.end("SIGTERM")).code, 0);
  });

  test("D12: a plain peer relays transactions between two nodes, keeping order and verdicts", async () => {
    const port = await freePort();
    const relay = `127.0.0.1:${port}`;
    // Neither node lists the other as a peer.
    await using a = await documentNode("a", { peers: [relay] });
    await using b = await documentNode("b", { peers: [relay] });
    await using plain = await PlainPeer.start("plain", [a.host, b.host], { port });
    await a.replace(add("/list", []));
    await b.holds('{"list":[]}');
    await Promise.all([
      a.replace(add("/list/-", "a")),
      b.replace(add("/list/-", "b")),
      plain.replace(add("/list/-", "plain")),
    ]);
    const held = (await converged([a, b])) as { list: string[] };
    assert.deepEqual(held.list.toSorted(), ["a", "b", "plain"]);
  });

  test("reports a plain peer that reuses ids after a restart, and keeps the known transactions", async () => {
    const port = await freePort();
    await using before = await PlainPeer.start("plain", [], { port });
    await using a = await documentNode("a", { peers: [before.address] });
    await before.replace(add("/x", "first"));
    await before.replace(add("/y", "second"));
    await a.holds('{"x":"first","y":"second"}');
    await before.end("SIGKILL");
    await using after = await PlainPeer.start("plain", [], { port });
    await after.replace(add("/x", "other"));
    await eventually(async () =>
      /with the existing Id 1 of plain/.test((await a.links())[0]?.trouble ?? ""),
    );
    assert.equal(await a.text(), '{"x":"first","y":"second"}');
    await after.replace(add("/y", "other"));
    await after.replace(add("/z", "third"));
    await a.holds('{"x":"first","y":"second","z":"third"}');
  });
});
