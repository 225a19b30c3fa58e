/** Keep-alive on an idle WebSocket. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { WebSocket } from "ws";
import { SocketWorld } from "./socket-world.ts";

suite("an idle WebSocket", () => {
  test("an idle WebSocket is pinged every 15 s, so that proxies do not close it", async (t) => {
    t.mock.timers.enable({ apis: ["setInterval"] });
    await using world = await SocketWorld.start();
    const socket = new WebSocket(`ws://127.0.0.1:${world.port}/ws`);
    await once(socket, "open");
    for (let i = 0; i < 3; i++) {
      const pinged = once(socket, "ping");
      t.mock.timers.tick(15_000);
      await pinged;
    }
    assert.equal(socket.readyState, WebSocket.OPEN);
    socket.close();
    await once(socket, "close");
  });
});
