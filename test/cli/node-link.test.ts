/** The command line's choice among several addresses. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { suite, test } from "node:test";
import { firstReachableAddress } from "../../src/cli/node-link.ts";

async function listener(onRequest: (socket: Socket) => void) {
  const server = createServer((socket) => {
    socket.on("error", () => {}).on("data", () => onRequest(socket));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { address, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

suite("the command line's addresses", () => {
  test("a command asks the further addresses while a silent one is still pending", async () => {
    // The first node answers only once the second has been asked.
    let answerFirst: (() => void) | undefined;
    await using first = await listener((socket) => {
      answerFirst = () => void socket.write("+PONG\r\n");
    });
    await using second = await listener(() => answerFirst?.());
    const address = `${first.address},${second.address}`;
    assert.equal(await firstReachableAddress({ address, tls: false }), first.address);
  });
});
