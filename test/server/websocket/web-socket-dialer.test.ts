/** Dialing over real WebSockets: Truba nodes, plain peers, and other servers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer } from "ws";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Dialed, MessageLinkEvents } from "../../../src/documents/links/message-link.ts";
import { WebSocketDialer, urlOf } from "../../../src/server/websocket/web-socket-dialer.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { until } from "../../support/checks.ts";
import { idsOf } from "../../documents/links/linked-nodes.ts";
import { closedPort, listenLocally } from "../../support/resources.ts";
import { tokenOf } from "../ports.ts";
import { SocketWorld, peerAt } from "./socket-world.ts";

const never = new AbortController().signal;
const asked = new Map([["truba", "1"]]);

const dialPort = (port: number) => new WebSocketDialer().dial(peerAt(port), asked, never);

/** Records the messages and the close reason of a link. */
function listenTo({ link }: Dialed) {
  const told = { texts: [] as string[], closed: undefined as string | undefined };
  const events: MessageLinkEvents = {
    message: (text) => told.texts.push(text),
    binary: () => {},
    drained: () => {},
    closed: (reason) => {
      told.closed = reason;
    },
  };
  link.bind(events);
  return told;
}

/** Starts a WebSocket server that is not a Truba node. */
async function others(handle: (server: WebSocketServer) => void) {
  const server = createServer();
  const sockets = new WebSocketServer({ server });
  handle(sockets);
  const port = await listenLocally(server);
  return {
    port,
    async [Symbol.asyncDispose]() {
      for (const client of sockets.clients) client.terminate();
      await once(server.close(), "close");
    },
  };
}

suite("dialing a peer", () => {
  test("catch-up is compressed to at most 30 bytes per small transaction", async () => {
    await using a = await SocketWorld.start({ source: "a" });
    const patch = '[{"op":"add","path":"/counter","value":1,"~":{"t":[1767225600000,0]}}]';
    a.exchange.write(10_000, "default", patch);
    await using b = await SocketWorld.start({ source: "b", nodeId: 2, peers: [a.peer] });
    await until(() => b.exchange.log().length === 10_000);
    assert.deepEqual(b.exchange.log(), idsOf("a", 10_000));
    const [status] = b.links.status();
    const bytes = must(status).bytesReceived / 10_000;
    assert.ok(bytes <= 30, `${bytes} bytes for each transaction`);
    b.exchange.write(1);
    await until(() => a.exchange.log().length === 10_001);
    const before = must(a.links.status()[0]).bytesSent;
    a.exchange.write(1);
    await until(() => b.exchange.log().length === 10_002);
    // Live transactions are sent uncompressed.
    assert.ok(must(a.links.status()[0]).bytesSent - before < 200);
  });

  test("the dialer sends its parameters in the query and tells Truba nodes from plain peers", async () => {
    let url = "";
    await using plain = await others((server) =>
      server.on("connection", (socket, request) => {
        url = request.url ?? "";
        socket.send("first");
      }),
    );
    const query = new Map([...asked, ["source", "a&b=c"]]);
    const dialed = await new WebSocketDialer().dial(peerAt(plain.port), query, never);
    assert.equal(dialed.version, null);
    assert.equal(url, "/ws?truba=1&source=a%26b%3Dc");
    // A message that arrives before a listener is bound must not be lost.
    await sleep(50);
    const told = listenTo(dialed);
    await until(() => told.texts.length === 1);
    dialed.link.close(1000, "");
    await using world = await SocketWorld.start();
    const truba = await new WebSocketDialer().dial(world.peer, asked, never);
    assert.equal(truba.version, 1);
    listenTo(truba);
    truba.link.close(1000, "");
  });

  test("a non-numeric protocol version is treated as the unsupported version 0", async () => {
    await using odd = await others((server) =>
      server.on("headers", (headers) => headers.push("Truba-Documents: yes")),
    );
    const dialed = await dialPort(odd.port);
    assert.equal(dialed.version, 0);
    listenTo(dialed);
    dialed.link.close(1000, "");
  });

  test("a refused dial reports the status, and the code and message if the body has them", async () => {
    const tokens = [tokenOf("x", "peer", "y")];
    await using world = await SocketWorld.start({ tokens });
    const dial = (token?: string) =>
      new WebSocketDialer({ token }).dial(world.peer, asked, never).then(listenTo);
    await assert.rejects(dial(), /the peer responded with 401 NOAUTH: a token is required/);
    await assert.rejects(dial("wrong"), /the peer responded with 401 WRONGPASS/);
    await dial("y");
    const server = createServer((_, response) => response.writeHead(418).end("{not json"));
    const port = await listenLocally(server);
    const other = dialPort(port);
    await assert.rejects(other, /the peer responded with 418$/);
    server.close();
  });

  test("dialing a closed port fails, and dialing a silent server can be aborted", async () => {
    await assert.rejects(dialPort(await closedPort()), /ECONNREFUSED/);
    const silent = createTcpServer(() => {});
    const port = await listenLocally(silent);
    const abort = new AbortController();
    const dialing = new WebSocketDialer().dial(peerAt(port), asked, abort.signal);
    setTimeout(() => abort.abort(), 50);
    await assert.rejects(dialing);
    silent.close();
  });

  test("a peer that ignores the close frame is disconnected after two seconds", async (t) => {
    await using plain = await others((server) =>
      server.on("connection", (socket) => socket.pause()),
    );
    const dialed = await dialPort(plain.port);
    const told = listenTo(dialed);
    t.mock.timers.enable({ apis: ["setTimeout"] });
    dialed.link.close(1000, "done");
    t.mock.timers.tick(1_999);
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    assert.equal(told.closed, undefined);
    t.mock.timers.tick(1);
    t.mock.timers.reset();
    await until(() => told.closed !== undefined);
  });

  test("P8: an oversized message from a dialed peer closes the link", async () => {
    await using plain = await others((server) =>
      server.on("connection", (socket) =>
        socket.send("x".repeat(limits.documentMessageMaxBytes + 1)),
      ),
    );
    const dialed = await dialPort(plain.port);
    const told = listenTo(dialed);
    await until(() => told.closed !== undefined);
    assert.match(must(told.closed), /Max payload size exceeded/);
    assert.deepEqual(told.texts, []);
  });

  test("a long close reason with multibyte characters is shortened to fit the close frame", async () => {
    await using world = await SocketWorld.start();
    const client = await world.connect("/ws?truba=1");
    client.socket.send(JSON.stringify([{ Source: "ы".repeat(300), Id: 1, Payload: "[]" }]));
    assert.equal(await client.closed, 1002);
  });

  test(
    "dialing over TLS succeeds only if the peer's authority is trusted",
    { skip: noOpenssl },
    async () => {
      using certificates = new Certificates();
      const { server, authority, stranger } = certificates;
      const tls = { ...server, clientAuthorities: undefined };
      await using world = await SocketWorld.start({ tls });
      const peer = peerAt(world.port, true);
      assert.match(urlOf(peer, asked), /^wss:\/\/localhost:\d+\/ws\?truba=1$/);
      const trusting = new WebSocketDialer({ trust: { authorities: authority.certificate } });
      const dialed = await trusting.dial(peer, asked, never);
      assert.equal(dialed.version, 1);
      listenTo(dialed);
      dialed.link.close(1000, "");
      const wrong = new WebSocketDialer({ trust: { authorities: stranger.certificate } });
      await assert.rejects(
        wrong.dial(peer, asked, never),
        /unable to verify|self.signed|certificate/,
      );
    },
  );
});
