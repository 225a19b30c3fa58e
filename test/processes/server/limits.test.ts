/** P8 on a real node: bad input causes no crash, no partial effect and no unbounded memory. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { encodeRequest } from "../../../src/protocol/resp/resp-request-writer.ts";
import { eventually } from "../../support/checks.ts";
import { seedOfRound, byRound } from "../../support/round.ts";
import { Deadline } from "../../support/durations.ts";
import { keyOf } from "../../support/numbered.ts";
import { digestsOf, textOf } from "../../support/processes/client.ts";
import { notBuilt, ServerProcess } from "../../support/processes/program.ts";

const mebibyte = 1_048_576;

suite("bad input", { skip: notBuilt }, () => {
  const server = new ServerProcess();
  let digests: readonly string[] = [];
  before(async () => {
    await server.start();
    using client = await server.connect();
    for (let i = 0; i < 10; i++) await client.call("SET", keyOf(i), `value ${i}`);
    digests = await digestsOf(client);
  });
  after(async () => {
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
    await server[Symbol.asyncDispose]();
  });

  /** Asserts that the node responds and that its state is unchanged. */
  async function mustBeUntouched(): Promise<void> {
    using client = await server.connect();
    assert.equal(textOf(await client.call("PING")), "PONG");
    assert.deepEqual(await digestsOf(client), digests, "bad input changed the state");
  }

  const set = `*3\r\n$3\r\nSET\r\n$36\r\n${keyOf(1)}\r\n$4\r\nevil\r\n`;

  test("a request that is cut off by a disconnect has no effect", async () => {
    const whole = Buffer.from(set);
    const cuts = Array.from({ length: whole.length - 1 }, (_, i) => i + 1);
    await Promise.all(
      cuts.map(async (cut) => {
        const socket = await open(server.port);
        socket.write(whole.subarray(0, cut));
        await sleep(20);
        if (cut % 2 === 0) socket.destroy();
        else socket.end();
        await closed(socket);
      }),
    );
    await mustBeUntouched();
  });

  test("MULTI without EXEC has no effect", async () => {
    const answer = await exchange(server.port, `*1\r\n$5\r\nMULTI\r\n${set}`);
    assert.match(answer, /\+OK\r\n\+QUEUED\r\n/);
    await mustBeUntouched();
  });

  test("oversized values, bulks, lines and argument lists get an error or a closed connection", async () => {
    const value = Buffer.alloc(mebibyte + 1, "x");
    const key = keyOf(1);
    using client = await server.connect();
    assert.match(
      textOf(await client.call("SET", key, value)),
      /^-TOOLARGE the value is 1048577 bytes/,
    );
    assert.equal(textOf(await client.call("PING")), "PONG");
    for (const bytes of [
      encodeRequest(["DEL", ...Array.from({ length: 32_768 }, () => key)]),
      "*3\r\n$3\r\nSET\r\n$99999999999\r\n",
      "*99999999999\r\n",
      "*-5\r\n$3\r\nSET\r\n",
      "*3\r\n$3\r\nSET\r\n$-7\r\n",
      `*2\r\n${"*1\r\n".repeat(100_000)}`,
      `SET ${key} ${"x".repeat(2 * mebibyte)}\n`,
      "x".repeat(3 * mebibyte),
    ]) {
      const answer = await exchange(server.port, bytes);
      assert.match(answer, /^(-(ERR|TOOLARGE) |Error: |$)/, String(bytes).slice(0, 40));
    }
    await mustBeUntouched();
  });

  test("P8: the node survives garbage and corrupted commands in bounded time and memory", async (t) => {
    const random = new SeededRandom(seedOfRound(t));
    const begunMs = server.cpuMs();
    for (let round = 0; round < byRound({ short: 10, long: 60 }); round++) {
      await Promise.all(
        Array.from({ length: 50 }, async () => {
          const socket = await open(server.port);
          socket.resume();
          socket.end(garbage(random));
          await closed(socket);
        }),
      );
    }
    assert.ok(server.cpuMs() - begunMs < 60_000, "bounded time");
    assert.ok(server.residentBytes() < 600 * mebibyte, `${server.residentBytes()} bytes`);
    await mustBeUntouched();
  });
});

/** Returns seeded noise, or read commands with some bytes changed. It is never a valid write. */
function garbage(random: SeededRandom): Buffer {
  const bytes = Buffer.alloc(1 + randomBelow(random, 4_096));
  for (let i = 0; i < bytes.length; i++) bytes[i] = randomBelow(random, 256);
  if (randomBelow(random, 3) === 0) return bytes;
  const requests = Array.from({ length: 1 + randomBelow(random, 20) }, () => {
    const key = keyOf(randomBelow(random, 20));
    // Changing one letter turns GET into SET, but that SET lacks a value.
    const read = must(["GET", "EXISTS", "RECORD.GET", "TTL"][randomBelow(random, 4)]);
    const other = must(["SCAN", "CLIENT", "HELLO", "MULTI", "INFO"][randomBelow(random, 5)]);
    const words = randomBelow(random, 2) === 0 ? [read, key] : [other, key, bytes.subarray(0, 20)];
    return encodeRequest(words);
  });
  const text = Buffer.concat(requests);
  for (let i = randomBelow(random, 8); i > 0; i--)
    text[randomBelow(random, text.length)] = randomBelow(random, 256);
  return text.subarray(0, randomBelow(random, text.length + 1));
}

suite("slow clients", { skip: notBuilt }, () => {
  test("a client that stops reading blocks no other, uses little memory and loses no reply", async () => {
    await using server = await ServerProcess.start();
    using client = await server.connect();
    const value = Buffer.alloc(mebibyte, "v");
    assert.equal(textOf(await client.call("SET", keyOf(1), value)), "OK");
    const restingBytes = server.residentBytes();
    const lazy = await open(server.port);
    lazy.pause();
    const asked = 1_000;
    lazy.write(
      Buffer.concat(Array.from({ length: asked }, () => encodeRequest(["GET", keyOf(1)]))),
    );
    await sleep(500);
    const begunMs = server.cpuMs();
    for (let i = 0; i < 50; i++) assert.equal(textOf(await client.call("PING")), "PONG");
    assert.ok(server.cpuMs() - begunMs < 2_000, "others are served");
    const grown = server.residentBytes() - restingBytes;
    assert.ok(grown < 256 * mebibyte, `${grown} bytes more, for ${asked} answers of 1 MiB`);

    let received = 0;
    lazy.on("data", (chunk: Buffer) => (received += chunk.length));
    lazy.on("close", () => (received = -1));
    lazy.resume();
    const wanted = asked * (mebibyte + "$1048576\r\n\r\n".length);
    await eventually(
      () => received === wanted || received < 0,
      () => `${received} of ${wanted} bytes`,
    );
    assert.equal(received, wanted, "the connection was closed although the client reads");
    lazy.destroy();
  });
});

const connectionsCount = 10_000;

/**
 * Returns why this machine cannot open enough connections, or false. Node raises its soft limit to
 * the hard limit.
 */
function tooFewFiles(): string | false {
  if (process.platform !== "linux") return "the limit of open files is read from /proc";
  const limit = /^Max open files\s+\S+\s+(\S+)/m.exec(
    readFileSync("/proc/self/limits", "latin1"),
  )?.[1];
  if (limit === "unlimited" || Number(limit) >= connectionsCount + 500) return false;
  return `at most ${limit} open files; 10,000 connections need more (ulimit -n)`;
}

suite("many connections", { skip: notBuilt || tooFewFiles() }, () => {
  test("the node serves thousands of simultaneous connections in bounded memory", async (t) => {
    await using server = await ServerProcess.start();
    const restingBytes = server.residentBytes();
    const sockets: Socket[] = [];
    try {
      while (sockets.length < connectionsCount) {
        const more = Array.from({ length: 250 }, () => open(server.port));
        sockets.push(...(await Promise.all(more)));
      }
      // A half-sent request makes each connection hold memory.
      const value = "x".repeat(1_000);
      for (const [number, socket] of sockets.entries())
        socket.write(encodeRequest(["SET", keyOf(number), value]).subarray(0, -502));
      using client = await server.connect();
      await eventually(async () =>
        /connected_clients:10001\b/.test(textOf(await client.call("INFO", "clients"))),
      );
      // Gives the node time to read the requests. A node that is slower only measures less.
      await sleep(500);
      const each = (server.residentBytes() - restingBytes) / connectionsCount;
      assert.ok(each < 40_000, `a connection takes ${Math.round(each)} bytes`);
      const answered = sockets.map(async (socket) => {
        socket.write(`${value.slice(500)}\r\n`);
        const [chunk] = await once(socket, "data");
        assert.equal(String(chunk), "+OK\r\n");
      });
      await Promise.all(answered);
      const grown = server.residentBytes() - restingBytes;
      t.diagnostic(`${Math.round(grown / connectionsCount)} bytes for each connection`);
      assert.ok(grown < 400 * mebibyte, `${grown} bytes for ${connectionsCount} connections`);
      assert.equal(textOf(await client.call("GET", keyOf(0))), value);
      assert.equal(await client.call("DBSIZE"), connectionsCount);
      const begunMs = server.cpuMs();
      assert.equal(textOf(await client.call("PING")), "PONG");
      assert.ok(server.cpuMs() - begunMs < 1_000);
    } finally {
      for (const socket of sockets) socket.destroy();
    }
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
  });
});

async function open(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  await once(socket, "connect");
  return socket;
}

async function closed(socket: Socket): Promise<void> {
  socket.resume();
  using deadline = new Deadline(20_000);
  if (!socket.closed) await once(socket, "close", { signal: deadline.signal });
}

/** Sends the bytes, half-closes the socket, and returns everything received until it closes. */
async function exchange(port: number, bytes: string | Buffer): Promise<string> {
  const socket = await open(port);
  let answer = "";
  socket.on("data", (chunk: Buffer) => (answer += chunk.toString("latin1")));
  socket.end(bytes);
  await closed(socket);
  return answer;
}
