/** Browsers cannot set headers on a WebSocket, so a page sends its token as a subprotocol. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { WebSocket } from "ws";
import { tokenOf } from "../ports.ts";
import { SocketWorld } from "./socket-world.ts";

const secret = "a-secret/+~";
const tokens = [tokenOf("page", "read", secret)] as const;

/** Returns the negotiated subprotocol, or the error if the connection fails. */
async function agreed(world: SocketWorld, protocols: readonly string[]): Promise<string> {
  const socket = new WebSocket(`ws://127.0.0.1:${world.port}/ws`, [...protocols]);
  try {
    await once(socket, "open");
    return socket.protocol;
  } catch (error) {
    return String(error);
  } finally {
    socket.terminate();
  }
}

const coded = (text: string) => `truba.bearer.${Buffer.from(text).toString("base64url")}`;

suite("browser authentication on /ws", () => {
  test('a page can send its token as a subprotocol, and the server selects "truba"', async () => {
    await using world = await SocketWorld.start({ tokens });
    assert.equal(await agreed(world, ["truba", coded(secret)]), "truba");
  });

  test("a page with a missing, wrong or empty token gets 401", async () => {
    await using world = await SocketWorld.start({ tokens });
    assert.match(await agreed(world, []), /401/);
    assert.match(await agreed(world, ["truba"]), /401/);
    assert.match(await agreed(world, ["truba", coded("guess")]), /401/);
    assert.match(await agreed(world, ["truba", "truba.bearer."]), /401/);
  });

  test("unknown subprotocols are not selected, and the token is never echoed", async () => {
    await using world = await SocketWorld.start();
    const headers = { "sec-websocket-protocol": `chat, ${coded(secret)}` };
    const client = await world.connect("/ws", headers);
    assert.equal(client.headers["sec-websocket-protocol"], undefined);
    assert.equal(await agreed(world, ["truba", "chat"]), "truba");
  });
});
