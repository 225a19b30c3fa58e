import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { connect as connectSocket, createServer, Socket } from "node:net";
import { suite, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { acceptedConnection } from "../../../src/base/network/accepted-connection.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { networkContract, RecordingEnd } from "../../contract/network.ts";
import { listenLocally } from "../../resources.ts";

networkContract("NodeNetwork", () => ({
  network: new NodeNetwork(),
  run: (promise) => promise,
  pass: (ms) => wait(ms),
}));

suite("NodeNetwork", () => {
  test("a reset by the peer is closed, once, also in a pause, and no error escapes", async () => {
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

  test("a connection that was over before it was bound is told closed", async () => {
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

  test("a socket whose handle has another shape is served by its streams", async (t) => {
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

  const noTimers = existsSync("/proc/net/tcp") ? false : "Linux tells the timers of sockets";
  test("both ends ask a silent peer whether it is there", { skip: noTimers }, async () => {
    const network = new NodeNetwork();
    const ends: RecordingEnd[] = [];
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      ends.push(new RecordingEnd(connection));
    });
    const connection = await network.connect(listener.address);
    while (ends.length === 0) await wait(1);
    const port = listener.address.port.toString(16).toUpperCase().padStart(4, "0");
    // Both ends of an established connection (01), each with its timer: 02 = keepalive.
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

  test("a host that is not there is the operating system's error", async () => {
    const network = new NodeNetwork();
    const listener = await network.listen({ host: "127.0.0.1", port: 0 }, () => {});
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
