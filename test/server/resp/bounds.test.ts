/** Bad input and greedy clients (P8) get an error or are disconnected. Memory stays bounded. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { keyOf } from "../../support/numbered.ts";
import { TestServer, type Wire, request } from "../test-server.ts";
import { notThroughGateway } from "../../support/tested-node.ts";
import { byRound } from "../../support/round.ts";

const key = keyOf(1);

async function closed(server: TestServer, wire: Wire): Promise<boolean> {
  await server.clock.settle();
  return wire.state !== "open";
}

suite("bad input", () => {
  test("a value at the size limit is accepted; a larger one gets TOOLARGE and changes nothing", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const largest = "v".repeat(limits.valueMaxBytes);
    assert.equal(await wire.call("SET", key, largest), "+OK\r\n");
    assert.equal(
      await wire.call("SET", key, `${largest}v`),
      "-TOOLARGE the value is 1048577 bytes; the limit is 1048576\r\n",
    );
    assert.equal(await wire.call("STRLEN", key), ":1048576\r\n");
  });

  test("an oversized command is skipped and rejected, and the next one gets its reply", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const bytes = limits.respArgumentMaxBytes + 1;
    wire.send(`*3\r\n$3\r\nSET\r\n$36\r\n${key}\r\n$${bytes}\r\n`);
    const piece = "x".repeat(65_536);
    for (let sent = 0; sent < bytes; sent += piece.length) {
      wire.send(piece.slice(0, Math.min(piece.length, bytes - sent)));
      assert.ok(server.context.heldBytes < 200_000, `${server.context.heldBytes} bytes are held`);
    }
    const answer = await wire.ask(`\r\n${request("EXISTS", key)}`);
    assert.match(
      answer,
      /^-TOOLARGE the command is \d+ bytes; the limit is 1048576 per value\r\n:0\r\n$/,
    );
  });

  test("an overlong line is rejected, and the next one gets its reply", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    wire.send(`SET ${key} `);
    const piece = "x".repeat(65_536);
    for (let sent = 0; sent < 2 * limits.lineMaxBytes; sent += piece.length) wire.send(piece);
    assert.ok(server.context.heldBytes < 2_500_000, `${server.context.heldBytes} bytes are held`);
    assert.equal(
      await wire.ask(`\nGET ${key}\n`),
      `Error: the line is longer than ${limits.lineMaxBytes} bytes\nNot found\n`,
    );
  });

  test("a MULTI group over the operation or byte limit is aborted without any effect", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const tagged = `{a}${key}`;
    const set = request("SET", tagged, "x");
    const over = limits.groupMaxOperations + 1;
    let answer = await wire.ask(
      request("MULTI") + set.repeat(over) + request("EXEC") + request("EXISTS", tagged),
    );
    assert.match(
      answer,
      /-TOOLARGE the group has more than 1024 operations\r\n-EXECABORT .*\r\n:0\r\n$/,
    );
    const large = request("SET", tagged, "x".repeat(limits.valueMaxBytes));
    answer = await wire.ask(
      request("MULTI") + large.repeat(5) + request("EXEC") + request("EXISTS", tagged),
    );
    assert.match(
      answer,
      /-TOOLARGE the group is more than 4194304 bytes\r\n.*-EXECABORT .*\r\n:0\r\n$/s,
    );
  });

  test("a partial request is not executed when the client disconnects", async () => {
    await using server = await TestServer.start();
    const set = request("SET", key, "x");
    for (let cut = 1; cut < set.length; cut++) {
      const wire = server.connect();
      wire.send(set.slice(0, cut));
      wire.shut();
      assert.equal(await closed(server, wire), true, `cut at ${cut}`);
      assert.equal(wire.take(), "");
      wire.hangUp();
    }
    const line = server.connect();
    line.send(`SET ${key} x`);
    line.shut();
    await server.clock.settle();
    line.hangUp();
    assert.equal(await server.connect().ask(`GET ${key}\n`), "Not found\n");
    assert.equal(server.context.heldBytes, 0);
  });

  test("random input never crashes the node", async () => {
    await using server = await TestServer.start();
    const grammar = [
      request("SET", key, "value"),
      request("GET", key),
      request("MULTI"),
      request("EXEC"),
      request("HELLO", "3"),
      request("SCAN", "0"),
      request("CLIENT", "LIST"),
      request("COMMAND", "DOCS"),
      request("RESET"),
      "*2\r\n",
      "$-1\r\n",
      "\r\n",
      `SET ${key} x\n`,
      "REQUEST x GET\n",
      "INFO\r\n",
      "PEER 1 ",
      "GET /",
      "*1\r\n$99999999999\r\n",
    ];
    for (let seed = 1; seed <= byRound({ short: 40, long: 400 }); seed++) {
      const random = new SeededRandom(seed);
      const wire = server.connect();
      let text = "";
      for (let i = randomBelow(random, 12); i >= 0; i--) {
        text += grammar[randomBelow(random, grammar.length)] ?? "";
        if (randomBelow(random, 3) > 0) continue;
        const at = randomBelow(random, text.length + 1);
        const byte = String.fromCharCode(randomBelow(random, 256));
        text = text.slice(0, at) + byte + text.slice(at + randomBelow(random, 3));
      }
      for (let at = 0; at < text.length;) {
        const length = 1 + randomBelow(random, 64);
        wire.send(text.slice(at, at + length));
        at += length;
      }
      await server.clock.settle();
      wire.hangUp();
      assert.equal(server.node.condition, "serving", `seed ${seed}`);
    }
    assert.equal(await server.connect().call("PING"), "+PONG\r\n");
    assert.equal(server.context.heldBytes, 0);
    assert.equal(server.context.sessions.size, 1);
  });
});

suite("slow and greedy clients (P8)", () => {
  test("an incomplete request times out, but an idle connection does not", async () => {
    await using server = await TestServer.start();
    const { clock } = server;
    const [idle, half, firstBytes, line, drip] = [1, 2, 3, 4, 5].map(() => server.connect());
    assert.ok(idle && half && firstBytes && line && drip);
    assert.equal(await idle.call("PING"), "+PONG\r\n");
    await clock.advanceSettled(300_000);
    half.send("*2\r\n$3\r\nGET\r\n");
    firstBytes.send("GE");
    line.send(`SET ${key} x`);
    drip.send("*2\r\n$3\r\nGET\r\n$36\r\n");
    for (let second = 0; second < 55; second++) {
      await clock.advanceSettled(1_000);
      if (second % 10 === 0) drip.send("0");
    }
    for (const wire of [idle, half, firstBytes, line, drip]) assert.equal(wire.state, "open");
    await clock.advanceSettled(11_000);
    for (const wire of [half, firstBytes, line, drip]) assert.equal(wire.state, "destroyed");
    assert.equal(await idle.call("PING"), "+PONG\r\n");
    assert.equal(server.port.connections, 1);
  });

  test("the server pauses a client that does not read its replies, and resumes when it does", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const value = "v".repeat(100_000);
    await wire.call("SET", key, value);
    wire.stalled = true;
    const count = 200;
    await wire.deliver(request("GET", key).repeat(count));
    assert.equal(wire.paused, true);
    assert.ok(wire.bufferedBytes < 2 * limits.connectionOutputPauseBytes);
    let received = wire.take().length;
    for (let round = 0; round < 40 && received < count * (value.length + 11); round++) {
      wire.takeStalled();
      wire.stalled = true;
      await server.clock.settle();
      assert.ok(wire.bufferedBytes < 2 * limits.connectionOutputPauseBytes);
      received += wire.take().length;
    }
    assert.equal(received, count * (value.length + 11));
  });

  test("reads queued after a write do not buffer all their replies at once", async () => {
    await using server = await TestServer.start();
    for (const mode of ["resp", "line"] as const) {
      const wire = server.connect();
      const value = "v".repeat(limits.valueMaxBytes - 100);
      const readsCount = byRound({ short: 30, long: 300 });
      const [set, get] =
        mode === "resp"
          ? [request("SET", key, value), request("GET", key)]
          : [`SET ${key} ${value}\n`, `GET ${key}\n`];
      wire.stalled = true;
      await wire.deliver(set + get.repeat(readsCount));
      assert.equal(wire.state, "open", mode);
      assert.ok(wire.bufferedBytes < 3 * limits.connectionOutputPauseBytes, mode);
      let received = wire.take().length;
      for (let round = 0; round < readsCount && wire.bufferedBytes > 0; round++) {
        wire.takeStalled();
        wire.stalled = true;
        await server.clock.settle();
        assert.ok(wire.bufferedBytes < 3 * limits.connectionOutputPauseBytes, mode);
        received += wire.take().length;
      }
      assert.ok(received > readsCount * value.length, mode);
      wire.hangUp();
    }
  });

  test("an MGET whose reply would exceed the size limit gets TOOLARGE", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    await wire.call("SET", key, "v".repeat(limits.valueMaxBytes));
    const many = (count: number): string => request("MGET", ...Array<string>(count).fill(key));
    assert.equal((await wire.ask(many(32))).length, 32 * (1_048_576 + 12) + 5);
    assert.equal(
      await wire.ask(many(33)),
      "-TOOLARGE the values are 34603008 bytes; the reply limit is 33554432\r\n",
    );
  });

  test("input after QUIT is discarded, and a client that lingers is disconnected", async () => {
    await using server = await TestServer.start();
    for (const quit of [request("QUIT"), "QUIT\n"]) {
      const wire = server.connect();
      await wire.ask(quit);
      assert.equal(wire.state, "ended");
      for (let i = 0; i < 20; i++) wire.send("x".repeat(65_536));
      assert.ok(server.context.heldBytes < 100_000, `${server.context.heldBytes} bytes are held`);
      await server.clock.advanceSettled(limits.requestArrivalMaxMs + 6_000);
      assert.equal(wire.state, "destroyed");
    }
  });

  test(
    "a connection over the limit gets MAXCONNECTIONS and is closed without running commands",
    notThroughGateway("a member first checks whether the caller is a peer"),
    async () => {
      await using server = await TestServer.start();
      const wires = Array.from({ length: limits.connectionsMaxCount }, () => server.connect());
      const refused = server.connect();
      assert.match(refused.take(), /^-MAXCONNECTIONS .* the limit is 12000\r\n$/);
      await refused.deliver(request("SET", key, "evil"));
      assert.equal(await must(wires[0]).call("EXISTS", key), ":0\r\n");
      await server.clock.advanceSettled(6_000);
      assert.equal(refused.state, "destroyed");
      wires[1]?.hangUp();
      assert.equal(await server.connect().call("PING"), "+PONG\r\n");
    },
  );

  test("commands that follow a rejected peer or HTTP greeting are not executed", async () => {
    await using server = await TestServer.start();
    for (const first of ["PEER 1 cluster node\n", "POST / HTTP/1.1\r\n"]) {
      const wire = server.connect();
      wire.send(first);
      await wire.deliver(request("SET", key, "evil"));
    }
    assert.equal(await server.connect().call("EXISTS", key), ":0\r\n");
  });

  test("incomplete requests of all connections share one memory limit", async () => {
    await using server = await TestServer.start();
    const argument = `$1000000\r\n${"x".repeat(1_000_000)}\r\n`;
    const unfinished = `*9\r\n${argument.repeat(7)}`;
    const wires: Wire[] = [];
    while (wires.length < 50 && wires.every(({ state }) => state === "open")) {
      const wire = server.connect();
      wires.push(wire);
      await wire.deliver(unfinished);
    }
    assert.ok(wires.length < 50, "no connection was closed");
    assert.equal(wires.filter(({ state }) => state === "destroyed").length, 1);
    assert.ok(server.context.heldBytes <= limits.requestsHeldMaxBytes);
    for (const wire of wires) if (wire.state === "open") wire.hangUp();
    assert.equal(server.context.heldBytes, 0);
  });
});
