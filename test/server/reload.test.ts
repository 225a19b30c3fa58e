/** How a reload affects open connections. test/cli/node-reload.test.ts covers the files. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { WebSocket } from "ws";
import type { Access, TokenSettings } from "../../src/server/access.ts";
import { until } from "../support/checks.ts";
import { EventReader } from "./http/event-reader.ts";
import { get, post } from "./http/exchanges.ts";
import { HttpWorld } from "./http/http-world.ts";
import { tokenOf } from "./ports.ts";
import { TestServer, request } from "./test-server.ts";

const boss = tokenOf("boss", "admin");
const kept = tokenOf("kept", "write");
const before = [boss, kept, ...["gone", "lowered", "rotated"].map((it) => tokenOf(it, "write"))];
const after = [boss, kept, tokenOf("lowered", "read"), tokenOf("rotated", "write", "another")];
const revoked = ["gone", "lowered", "rotated"];

/** Returns options for a server whose reload replaces `tokens` with `next`. */
function changing(tokens: readonly TokenSettings[], next: typeof tokens, access: () => Access) {
  const rereadFiles = () => {
    access().replace(next);
    return { node: "test", changed: ["tokens"], needsRestart: [] };
  };
  return { tokens, rereadFiles };
}

async function serverWith(tokens: readonly TokenSettings[], next: typeof tokens) {
  const server: TestServer = await TestServer.start(
    changing(tokens, next, () => server.context.access),
  );
  return server;
}

async function enter(server: TestServer, secret: string) {
  const wire = server.connect();
  assert.equal(await wire.call("AUTH", secret), "+OK\r\n");
  return wire;
}

const bearer = (secret: string) => ({ authorization: `Bearer ${secret}` });

suite("a reload on the client port", () => {
  test("a reload closes client connections whose token was removed, rotated or downgraded", async () => {
    await using server = await serverWith(before, after);
    const names = ["kept", ...revoked];
    const resp = await Promise.all(names.map((name) => enter(server, name)));
    const lines = names.map(() => server.connect());
    for (const [at, wire] of lines.entries()) await wire.ask(`AUTH ${names[at]}\n`);
    const anonymous = server.connect();
    await anonymous.call("PING");
    assert.match(await (await enter(server, "boss")).call("TRUBA.RELOAD"), /changed.*tokens/s);
    for (const wires of [resp, lines])
      assert.deepEqual(
        wires.map(({ state }) => state),
        ["open", "destroyed", "destroyed", "destroyed"],
      );
    assert.equal(await resp[0]?.call("SET", "a", "1"), "+OK\r\n");
    assert.match(await anonymous.call("AUTH", "lowered"), /OK/);
    assert.match(await anonymous.call("SET", "a", "2"), /^-NOPERM/);
  });

  test("a reload grants an upgraded role to an open connection", async () => {
    await using server = await serverWith(before, [boss, tokenOf("kept", "admin")]);
    const wire = await enter(server, "kept");
    assert.match(await wire.call("TRUBA.RELOAD"), /^-NOPERM .* admin is needed/);
    await (await enter(server, "boss")).call("TRUBA.RELOAD");
    assert.match(await wire.call("TRUBA.RELOAD"), /changed/);
  });

  test("a client that revokes its own token gets the reply, and its later commands do not run", async () => {
    await using server = await serverWith(before, [tokenOf("heir", "admin")]);
    const wire = await enter(server, "boss");
    const pipeline = [request("SET", "b", "1"), request("TRUBA.RELOAD"), request("SET", "a", "1")];
    const answer = await wire.ask(pipeline.join(""));
    assert.match(answer, /needsRestart\r\n\*0\r\n$/);
    assert.equal(wire.state, "ended");
    assert.equal(await (await enter(server, "heir")).call("GET", "a"), "$-1\r\n");
  });

  test("a reload that adds the first tokens closes every connection", async () => {
    await using server = await serverWith([], [boss]);
    const other = server.connect();
    await other.call("PING");
    await server.connect().call("TRUBA.RELOAD");
    assert.equal(other.state, "destroyed");
    assert.match(await server.connect().call("PING"), /^-NOAUTH/);
  });

  test("TRUBA.RELOAD returns NOTSUPPORTED on a node without configuration files", async () => {
    await using server = await TestServer.start();
    assert.match(await server.connect().call("TRUBA.RELOAD"), /^-NOTSUPPORTED .* embedded/);
  });
});

async function worldWith(next: readonly TokenSettings[]) {
  const world: HttpWorld = await HttpWorld.start(
    changing(before, next, () => world.context.access),
  );
  return world;
}
const reload = (secret: string) => post("/v1/reload", undefined, bearer(secret));

suite("a reload on the HTTP port", () => {
  const path = "/v1/documents/notes/events";

  test("a reload closes event streams and WebSockets whose token has lost a permission", async () => {
    await using world = await worldWith(after);
    const address = await world.listen();
    const names = ["kept", ...revoked];
    const streams = await Promise.all(
      names.map((it) => EventReader.open(address, path, bearer(it))),
    );
    const url = `ws://127.0.0.1:${address.port}${path}`;
    const offered = ["truba", `truba.bearer.${Buffer.from("gone").toString("base64url")}`];
    const sockets = names.map((name) => new WebSocket(url, { headers: bearer(name) }));
    sockets.push(new WebSocket(url, offered));
    await Promise.all(sockets.map((socket) => once(socket, "open")));
    await world.problem(reload("kept"), "NOPERM", 403);
    await world.good(reload("boss"));
    await until(() => streams.slice(1).every(({ ended }) => ended));
    await until(() => sockets.slice(1).every(({ readyState }) => readyState === WebSocket.CLOSED));
    await world.problem(get("/v1/status", bearer("gone")), "WRONGPASS", 401);
    assert.deepEqual([streams[0]?.ended, sockets[0]?.readyState], [false, WebSocket.OPEN]);
  });

  test("a reload ends a revoked token's stream on a connection that another token opened", async () => {
    await using world = await worldWith(after);
    const shared = await EventReader.open(await world.listen(), "/v1/streams", bearer("kept"));
    const { id } = (await shared.next()).data as { id: string };
    for (const [stream, name] of ["kept", "gone"].entries()) {
      await world.good(post(`/v1/streams/${id}`, { stream, path }, bearer(name)), 204);
      assert.equal((await shared.next()).event, `${stream} snapshot`);
    }
    await world.good(reload("boss"));
    assert.equal((await shared.next(2_000)).event, "1 closed");
  });

  test("an HTTP client that revokes its own token still gets the response", async () => {
    await using world = await worldWith([tokenOf("heir", "admin")]);
    const url = `http://127.0.0.1:${(await world.listen()).port}/v1/reload`;
    const ask = () => fetch(url, { method: "POST", headers: bearer("boss") });
    assert.deepEqual(await (await ask()).json(), {
      node: "test",
      changed: ["tokens"],
      needsRestart: [],
    });
    assert.equal((await ask()).status, 401);
  });

  test("POST /v1/reload returns NOTSUPPORTED on a node without configuration files", async () => {
    await using world = await HttpWorld.start();
    await world.problem(post("/v1/reload"), "NOTSUPPORTED", 501);
  });
});
