/** Test connections overwrite each chunk after delivering it, as a socket's next read would. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { keyOf } from "../../support/numbered.ts";
import { TestServer, request } from "../test-server.ts";

const key = keyOf(1);
const protocols = {
  RESP: (at: number): string => request("SET", keyOf(at), `v${at}`),
  lines: (at: number): string => `SET ${keyOf(at)} v${at}\n`,
};

suite("reuse of the read buffer", () => {
  for (const [protocol, set] of Object.entries(protocols)) {
    test(`writes queued on a paused connection survive reuse of the read buffer (${protocol})`, async () => {
      await using server = await TestServer.start();
      const wire = server.connect();
      // The first bytes of a connection are always copied, so get past them first.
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

  test("a WATCH queued after a write keeps its key when the read buffer is reused", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    await wire.call("PING");
    await wire.ask(request("SET", key, "a") + request("WATCH", key));
    await server.connect().call("SET", key, "b");
    const answer = await wire.ask(request("MULTI") + request("SET", key, "c") + request("EXEC"));
    assert.equal(answer, "+OK\r\n+QUEUED\r\n*-1\r\n");
  });
});
