/** Links over real WebSockets: admission, input and closing (docs/reference/documents.md#peers). */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { until } from "../../support/checks.ts";
import { idsOf } from "../../documents/links/linked-nodes.ts";
import { tokenOf } from "../ports.ts";
import { type Client, SocketWorld } from "./socket-world.ts";
import { ticksDuring } from "../../support/durations.ts";

const show = (secret: string) => ({ authorization: `Bearer ${secret}` });

const idsIn = ({ texts }: Client): readonly string[] =>
  texts.map((text) => {
    const { Source, Id } = JSON.parse(text) as { Source: string; Id: number };
    return `${Source}:${Id}`;
  });

suite("clients of /ws", () => {
  test("/ws sends the whole log and then new transactions, as messages with three fields", async () => {
    await using world = await SocketWorld.start();
    world.exchange.write(3);
    const client = await world.connect("/ws");
    await until(() => client.texts.length === 3);
    world.exchange.write(1);
    await until(() => client.texts.length === 4);
    assert.deepEqual(idsIn(client), idsOf("a", 4));
    assert.equal(client.texts[0], '{"Source":"a","Id":1,"Payload":"[]"}');
    assert.equal(client.headers["truba-documents"], undefined);
  });

  test("?since= skips known transactions, and /d/NAME/ws serves another document", async () => {
    await using world = await SocketWorld.start();
    world.exchange.write(5);
    world.exchange.write(2, "notes");
    const since = encodeURIComponent('{"a":3,"b":9}');
    const late = await world.connect(`/ws?since=${since}`);
    const notes = await world.connect("/d/notes/ws");
    await until(() => late.texts.length === 2 && notes.texts.length === 2);
    assert.deepEqual(idsIn(late), ["a:4", "a:5"]);
    // The path selects the document, because a plain peer understands only three fields.
    assert.equal(notes.texts[0], '{"Source":"a","Id":1,"Payload":"[]"}');
  });

  test("an invalid /ws request gets a problem response before the upgrade", async () => {
    await using world = await SocketWorld.start();
    await assert.rejects(world.connect("/elsewhere"), /404: NOROUTE/);
    await assert.rejects(world.connect("/ws?since=3"), /400: BADVALUE/);
    await assert.rejects(world.connect("/ws?truba=0"), /400: BADVALUE/);
    await assert.rejects(world.connect("/d/a%2Fb/ws"), /400: BADDOCUMENTNAME/);
    await assert.rejects(world.connect("/ws", { host: "evil.example" }), /403: BADORIGIN/);
  });

  test("/ws accepts only its own and the listed origins, on loopback too", async () => {
    const origins = ["https://allowed.example"];
    for (const loopback of [true, false]) {
      await using world = await SocketWorld.start({ loopback, origins });
      for (const origin of ["https://page.example", "null", "http://127.0.0.1:1"])
        await assert.rejects(world.connect("/ws", { origin }), /403: BADORIGIN/);
      for (const origin of [...origins, `http://127.0.0.1:${world.port}`])
        await world.connect("/ws", { origin });
    }
  });

  test("without tokens, a forwarded upgrade is refused, for a stream and for a node", async () => {
    await using world = await SocketWorld.start();
    for (const path of ["/ws", "/ws?truba=1"])
      for (const headers of [{ "x-forwarded-for": "203.0.113.9" }, { host: "203.0.113.9" }])
        await assert.rejects(world.connect(path, headers), /403: BADORIGIN/);
  });

  test("a browser page cannot connect as a node, even from the node's own origin", async () => {
    await using world = await SocketWorld.start();
    const own = { origin: `http://127.0.0.1:${world.port}` };
    await assert.rejects(world.connect("/ws?truba=1", own), /403: BADORIGIN/);
  });

  test("with tokens, /ws requires the read role for a stream and the peer role for a node", async () => {
    const tokens = [tokenOf("reader", "read"), tokenOf("writer", "write"), tokenOf("node", "peer")];
    await using world = await SocketWorld.start({ tokens });
    await assert.rejects(world.connect("/ws"), /401: NOAUTH/);
    await assert.rejects(world.connect("/ws", show("guess")), /401: WRONGPASS/);
    await assert.rejects(world.connect("/ws", show("node")), /403: NOPERM/);
    await world.connect("/ws", show("reader"));
    await assert.rejects(world.connect("/ws?truba=1"), /401: NOAUTH/);
    await assert.rejects(world.connect("/ws?truba=1", show("writer")), /403: NOPERM/);
    const node = await world.connect("/ws?truba=1", show("node"));
    assert.equal(node.headers["truba-documents"], "1");
  });

  test("P8: links over the limit get MAXCONNECTIONS", async () => {
    await using world = await SocketWorld.start();
    const clients: Client[] = [];
    for (let at = 0; at < limits.documentLinksMaxCount; at++)
      clients.push(await world.connect("/ws"));
    await assert.rejects(world.connect("/ws"), /503: MAXCONNECTIONS/);
    must(clients[0]).socket.terminate();
    await until(() => world.links.acceptedCount < limits.documentLinksMaxCount);
    clients.push(await world.connect("/ws"));
    for (const { socket } of clients) socket.terminate();
  });

  test("P8: /ws ignores messages from a plain client and closes on an oversized one", async () => {
    await using world = await SocketWorld.start();
    const client = await world.connect("/ws");
    client.socket.send('{"Source":"x","Id":1,"Payload":"[]"}');
    client.socket.send(Buffer.from([1, 2, 3]));
    await sleep(50);
    assert.deepEqual(world.exchange.log(), []);
    assert.deepEqual(world.exchange.arrivals, []);
    client.socket.send("x".repeat(70_000));
    assert.equal(await client.closed, 1009);
  });
});

suite("the handshake of a Truba node", () => {
  test("a peer that offers a newer protocol version is answered with the current one", async () => {
    await using world = await SocketWorld.start();
    const client = await world.connect("/ws?truba=7");
    assert.equal(client.headers["truba-documents"], "1");
  });

  test("an invalid hello closes the link with 1002, and a binary message with 1003", async () => {
    await using world = await SocketWorld.start();
    const garbage = await world.connect("/ws?truba=1");
    garbage.socket.send("hello");
    assert.equal(await garbage.closed, 1002);
    const binary = await world.connect("/ws?truba=1");
    binary.socket.send(Buffer.from("{}"));
    assert.equal(await binary.closed, 1003);
    assert.equal(world.links.acceptedCount, 0);
  });

  test("P8: an oversized message closes the link with 1009, even if it is small when compressed", async () => {
    await using world = await SocketWorld.start();
    const client = await world.connect("/ws?truba=1");
    // This compresses to a few kilobytes.
    client.socket.send("x".repeat(limits.documentMessageMaxBytes + 1));
    assert.equal(await client.closed, 1009);
  });

  test("P8: a message with too many fragments closes the connection", async () => {
    await using world = await SocketWorld.start();
    const client = await world.connect("/ws?truba=1");
    client.socket.send("[", { fin: false });
    for (let at = 0; at < 5_000; at++) client.socket.send(" ", { fin: false });
    assert.equal(await client.closed, 1008);
  });
});

/** Sends a raw HTTP request and returns the response. */
async function ask(port: number, lines: readonly string[], body = ""): Promise<string> {
  const socket = connectTcp(port, "127.0.0.1");
  socket.setEncoding("latin1");
  let answer = "";
  socket.on("data", (piece: string) => (answer += piece));
  socket.write([...lines, "host: 127.0.0.1", "", body].join("\r\n"));
  await until(() => /\r\n\r\n.*\S/s.test(answer));
  socket.destroy();
  return answer;
}

suite("other upgrade requests", () => {
  test("an h2c upgrade request, as Java clients send, is served as plain HTTP/1.1", async () => {
    await using world = await SocketWorld.start();
    const upgrade = ["connection: Upgrade, HTTP2-Settings", "upgrade: h2c", "http2-settings: AAM"];
    const get = await ask(world.port, ["GET /x?y=1 HTTP/1.1", ...upgrade]);
    assert.match(get, /^HTTP\/1\.1 200 OK\r\n.*GET \/x\?y=1 /s);
    const post = ["POST /x HTTP/1.1", ...upgrade, "content-length: 5"];
    assert.match(await ask(world.port, post, "hello"), /^HTTP\/1\.1 200 OK\r\n.*POST \/x hello/s);
  });

  test("a client with an old WebSocket version is told the supported one (RFC 6455 §4.4)", async () => {
    await using world = await SocketWorld.start();
    const answer = await ask(world.port, [
      "GET /ws HTTP/1.1",
      "connection: Upgrade",
      "upgrade: websocket",
      "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==",
      "sec-websocket-version: 7",
    ]);
    assert.match(answer, /^HTTP\/1\.1 (400|426) /);
    assert.match(answer, /sec-websocket-version: 13/i);
  });
});

suite("closing the port", () => {
  test("closing the port promptly ends all WebSockets, even those that ignore the close frame", async () => {
    const world = await SocketWorld.start();
    const polite = await world.connect("/ws");
    const deaf = await world.connect("/ws");
    deaf.socket.pause();
    const ticks = await ticksDuring(() => world[Symbol.asyncDispose]());
    assert.ok(ticks < 250, `${ticks} ticks`);
    assert.equal(await polite.closed, 1001);
    deaf.socket.terminate();
    await once(deaf.socket, "close").catch(() => {});
  });
});
