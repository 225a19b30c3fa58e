import { readFileSync } from "node:fs";
import { join } from "node:path";
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { suite, test } from "node:test";
import assert from "node:assert/strict";
import { crc32 } from "node:zlib";

import { BareServer, BATCH_HEADER_BYTES, Log } from "../../bench/harness/bare-server.ts";
import { command, ReplyError, RespClient } from "../../bench/harness/resp-client.ts";
import { TemporaryDirectory } from "../support/resources.ts";

const LOG_BYTES = 64 * 1024;

async function start() {
  const folder = new TemporaryDirectory();
  const path = join(folder.path, "wal");
  const server = new BareServer(new Log(path, LOG_BYTES));
  const port = await server.listen(0);
  const client = await RespClient.connect(port);
  const stop = async () => {
    using _ = folder;
    client.close();
    await server.close();
  };
  return { client, port, log: () => readFileSync(path), [Symbol.asyncDispose]: stop };
}

/** Sends `text` from a separate thread, and increments `seen[0]` when the first reply arrives. */
const OUTSIDE_CLIENT = `
  const { workerData: { port, text, seen } } = require("node:worker_threads");
  const socket = require("node:net").connect(port, "127.0.0.1", () => socket.write(text));
  socket.on("data", () => { Atomics.add(seen, 0, 1); Atomics.notify(seen, 0); socket.end(); });
`;
const COMMIT_DELAY_MS = 150;

/** Delays the commit, and notes whether a client sees an answer meanwhile. */
class WatchedLog extends Log {
  readonly seen = new Int32Array(new SharedArrayBuffer(4));
  early = 0;
  commits = 0;

  override commit(): void {
    if (Atomics.wait(this.seen, 0, 0, COMMIT_DELAY_MS) !== "timed-out") this.early++;
    super.commit();
    this.commits++;
  }
}

/** The commands of all batches in the log, with their checksums verified. */
function replay(log: Buffer): string[] {
  const batches: string[] = [];
  for (let at = 0; at + BATCH_HEADER_BYTES <= log.length;) {
    const length = log.readUInt32LE(at);
    if (length === 0) break;
    const body = log.subarray(at + BATCH_HEADER_BYTES, at + BATCH_HEADER_BYTES + length);
    assert.equal(crc32(body), log.readUInt32LE(at + 4));
    assert.equal(Number(log.readBigUInt64LE(at + 8)), batches.length + 1);
    batches.push(body.toString("latin1"));
    at += BATCH_HEADER_BYTES + length;
  }
  return batches;
}

suite("the bare server that is the benchmark's baseline", () => {
  test("replies to a pipeline in order, including a GET after its SET", async () => {
    await using bare = await start();
    const text =
      command("SET", "k", "v\xff\r\n") +
      command("GET", "k") +
      command("PING") +
      command("GET", "none");
    assert.deepEqual(await bare.client.pipeline(text, 4), ["OK", "v\xff\r\n", "PONG", null]);
  });

  test("logs a SET before it replies, and logs no other command", async () => {
    await using bare = await start();
    const first = command("SET", "a", "1");
    const second = command("set", "b", "2");
    const third = command("SET", "c", "3");
    await bare.client.pipeline(first + second + command("GET", "a") + third, 4);
    assert.deepEqual(replay(bare.log()), [first + second + third]);
    await bare.client.ask("SET", "a", "4");
    assert.deepEqual(replay(bare.log()), [first + second + third, command("SET", "a", "4")]);
  });

  test("sends no reply to a SET or a later GET before the commit", async () => {
    using folder = new TemporaryDirectory();
    const log = new WatchedLog(join(folder.path, "wal"), LOG_BYTES);
    const server = new BareServer(log);
    try {
      const port = await server.listen(0);
      const text = command("SET", "a", "1") + command("GET", "a");
      const worker = new Worker(OUTSIDE_CLIENT, {
        eval: true,
        workerData: { port, text, seen: log.seen },
      });
      await once(worker, "exit");
      assert.equal(log.commits, 1);
      assert.equal(log.early, 0);
      assert.equal(log.seen[0], 1);
    } finally {
      await server.close();
    }
  });

  test("SETs of several connections that arrive together share one batch", async () => {
    await using bare = await start();
    const others = await Promise.all(
      Array.from({ length: 20 }, () => RespClient.connect(bare.port)),
    );
    // Only an answer shows that the server has accepted a connection.
    await Promise.all(others.map((other) => other.ask("PING")));
    await Promise.all(others.map((other, i) => other.ask("SET", `k${i}`, "v")));
    for (const other of others) other.close();
    assert.equal(await bare.client.ask("GET", "k19"), "v");
    const batches = replay(bare.log());
    assert.equal(batches.join("").split("*3\r\n").length - 1, 20);
    assert.ok(batches.length <= 5, `${batches.length} batches for 20 SETs`);
  });

  test("a command may arrive one byte at a time", async () => {
    await using bare = await start();
    const text = command("SET", "key", "value") + command("GET", "key");
    const replies = bare.client.pipeline(text.slice(0, 1), 2);
    for (const byte of text.slice(1)) {
      await new Promise((resolve) => setImmediate(resolve));
      bare.client.send(byte);
    }
    assert.deepEqual(await replies, ["OK", "value"]);
  });

  test("wraps around a full log, and still replies correctly", async () => {
    await using bare = await start();
    const value = "x".repeat(1000);
    for (let i = 0; i < 200; i++)
      assert.equal(await bare.client.ask("SET", `k${i}`, value + i), "OK");
    assert.equal(await bare.client.ask("GET", "k0"), `${value}0`);
    assert.equal(await bare.client.ask("GET", "k199"), `${value}199`);
    assert.equal(bare.log().length, LOG_BYTES);
  });

  test("replies to earlier commands, then closes the connection on invalid RESP", async () => {
    await using bare = await start();
    const replies = await bare.client.pipeline(
      `${command("SET", "a", "1")}GET / HTTP/1.1\r\n\r\n`,
      2,
    );
    assert.equal(replies[0], "OK");
    assert.ok(replies[1] instanceof ReplyError);
    await assert.rejects(bare.client.pipeline("", 1), /closed the connection/);
    const next = await RespClient.connect(bare.port);
    assert.equal(await next.ask("GET", "a"), "1");
    next.close();
  });

  test("answers redis-benchmark's CONFIG GET, and rejects unknown commands", async () => {
    await using bare = await start();
    assert.deepEqual(await bare.client.ask("CONFIG", "GET", "save"), ["save", ""]);
    assert.ok((await bare.client.ask("FLUSHALL")) instanceof ReplyError);
    assert.ok((await bare.client.ask("SET", "a")) instanceof ReplyError);
  });
});
