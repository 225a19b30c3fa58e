/** The test's connections overwrite each chunk once it is delivered, as a socket's next read does. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { TestServer, keyOf, request } from "./test-server.ts";

const key = keyOf(1);
const protocols = {
  RESP: (at: number): string => request("SET", keyOf(at), `v${at}`),
  lines: (at: number): string => `SET ${keyOf(at)} v${at}\n`,
};

suite("requests outlast the read buffer", () => {
  for (const [protocol, set] of Object.entries(protocols)) {
    test(`writes that wait in a paused connection keep their bytes (${protocol})`, async () => {
      await using server = await TestServer.start();
      const wire = server.connect();
      // The first bytes of a connection are copied in any case.
      await wire.ask(set(0));
      const count = limits.connectionPendingMaxCount + 10;
      wire.send(Array.from({ length: count }, (_, at) => set(at)).join(""));
      assert.ok(wire.paused);
      await server.clock.settle();
      const last = `v${count - 1}`;
      const answer = await server.connect().call("GET", keyOf(count - 1));
      assert.equal(answer, `$${last.length}\r\n${last}\r\n`);
    });
  }

  test("a WATCH that waits for a write keeps its key", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    await wire.call("PING");
    await wire.ask(request("SET", key, "a") + request("WATCH", key));
    await server.connect().call("SET", key, "b");
    const answer = await wire.ask(request("MULTI") + request("SET", key, "c") + request("EXEC"));
    assert.equal(answer, "+OK\r\n+QUEUED\r\n*-1\r\n");
  });
});
