import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { connect as connectSocket, createServer, Socket } from "node:net";
import { suite, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { acceptedConnection } from "../../../src/base/network/accepted-connection.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { networkContract, RecordingEnd } from "../../contract/network.ts";
import { freePort, listenLocally } from "../../support/resources.ts";

networkContract("NodeNetwork", () => ({
  network: new NodeNetwork(),
  run: (promise) => promise,
  pass: (ms) => wait(ms),
}));

suite("NodeNetwork", () => {
  test("reports a reset by the peer as one closed event, even while paused", async () => {
    const network = new NodeNetwork();
    const ends: RecordingEnd[] = [];
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      ends.push(new RecordingEnd(connection));
    });
    const socket = connectSocket(listener.address.port, "127.0.0.1");
    await new Promise((resolve) => socket.once("connect", resolve));
    while (ends.length === 0) await wait(1);
    ends[0]?.connection.pause();
    socket.resetAndDestroy();
    const [end] = ends;
    assert.ok(end !== undefined);
    await end.untilTold("closed");
    assert.deepEqual(end.told, ["closed"]);
    await listener.close();
  });

  test("reports closed for a connection that was destroyed before it was bound", async () => {
    const network = new NodeNetwork();
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (connection) =>
      connection.destroy(),
    );
    const connection = await network.connect(listener.address);
    connection.destroy();
    await wait(20);
    const end = new RecordingEnd(connection);
    await end.untilTold("closed");
    assert.deepEqual(end.told, ["closed"]);
    await listener.close();
  });

  test("falls back to the stream API when a socket's handle has no file descriptor", async (t) => {
    const server = createServer({ pauseOnConnect: true });
    t.after(() => server.close());
    const accepted = new Promise<Socket>((resolve) => server.once("connection", resolve));
    const address = { host: "127.0.0.1", port: await listenLocally(server) };
    const client = new RecordingEnd(await new NodeNetwork().connect(address));
    t.after(() => client.connection.destroy());
    const socket = await accepted;
    Object.defineProperty(Reflect.get(socket, "_handle"), "fd", { value: -1 });
    const end = new RecordingEnd(acceptedConnection(socket, Buffer.alloc(16)));
    client.connection.writeText("ping");
    end.connection.writeText("hello");
    await Promise.all([end.untilReceived("ping"), client.untilReceived("hello")]);
    assert.deepEqual([socket.bytesRead, socket.bytesWritten], [4, 5]);
  });

  const noTimers = existsSync("/proc/net/tcp") ? false : "only Linux exposes socket timers";
  test("enables TCP keepalive on both ends of a connection", { skip: noTimers }, async () => {
    const network = new NodeNetwork();
    const ends: RecordingEnd[] = [];
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      ends.push(new RecordingEnd(connection));
    });
    const connection = await network.connect(listener.address);
    while (ends.length === 0) await wait(1);
    const port = listener.address.port.toString(16).toUpperCase().padStart(4, "0");
    // Selects both ends of the established connection (state 01). Timer 02 is keepalive.
    const timers = readFileSync("/proc/net/tcp", "utf8")
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter((cells) => `${cells[1]} ${cells[2]}`.includes(`:${port}`) && cells[3] === "01")
      .map((cells) => cells[5]?.slice(0, 2));
    assert.deepEqual(timers, ["02", "02"]);
    connection.destroy();
    for (const end of ends) end.connection.destroy();
    await listener.close();
  });

  test("an outgoing connection turns Nagle's algorithm off", async (t) => {
    const { mock } = t.mock.method(Socket.prototype, "setNoDelay");
    const network = new NodeNetwork();
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (one) => one.destroy());
    (await network.connect(listener.address)).destroy();
    await listener.close();
    assert.deepEqual(mock.calls[0]?.arguments, [true]);
  });

  test("connecting to a closed port or an unknown host fails with the system's error code", async () => {
    const network = new NodeNetwork();
    const listener = await network.listen({ host: "127.0.0.1", port: await freePort() }, () => {});
    await listener.close();
    await assert.rejects(network.connect(listener.address), { code: "ECONNREFUSED" });
    const nobody = { host: "name.invalid", port: 1 };
    await assert.rejects(network.connect(nobody), (error: unknown) => {
      return (
        error instanceof Error && "code" in error && /ENOTFOUND|EAI_AGAIN/.test(String(error.code))
      );
    });
  });
});
