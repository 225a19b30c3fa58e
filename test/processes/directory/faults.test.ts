/** Injects file system errors into a running node with a preloaded shim (P1, P7, P8). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import { digestsOf, fieldsOf, Lost, textOf } from "../../support/processes/client.ts";
import type { Client } from "../../support/processes/client.ts";
import { FaultShim, noShim } from "../../support/processes/fault-shim.ts";
import type { Fault } from "../../support/processes/fault-shim.ts";
import { notBuilt, run, ServerProcess, fourPartitions } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const skip = notBuilt === false ? noShim : notBuilt;

/** Starts a node with the shim, and a client. `restart` starts it again without the shim. */
async function faultyNode() {
  const directory = new TemporaryDirectory();
  const shim = new FaultShim(directory.path);
  const server = await ServerProcess.start({
    directory: directory.path,
    environment: shim.environment,
    flags: fourPartitions,
  });
  return {
    shim,
    server,
    client: await server.connect(),
    async restart(): Promise<Client> {
      await server.kill();
      await server.start({ environment: {} });
      return server.connect();
    },
    async [Symbol.asyncDispose]() {
      await server.kill();
      directory[Symbol.dispose]();
    },
  };
}

/** Sets new keys until a write is rejected. Returns the acknowledged keys and the error. */
async function writeUntilRefused(client: Client, from: number, valueBytes: number) {
  const acknowledged: string[] = [];
  for (let number = from; number < from + 100_000; number++) {
    const key = keyOf(number);
    const answer = await answerOf(client, "SET", key, value(key, valueBytes));
    if (answer !== "OK") return { acknowledged, answer };
    acknowledged.push(key);
  }
  throw new Error("100,000 writes and no fault");
}

async function answerOf(client: Client, ...words: string[]): Promise<string> {
  try {
    return textOf(await client.call(...words));
  } catch (error) {
    if (error instanceof Lost) return "lost";
    throw error;
  }
}

function value(key: string, bytes: number): string {
  return `value of ${key} `.padEnd(bytes, ".");
}

/** Asserts that every key has its expected value. */
async function mustHold(client: Client, keys: readonly string[], bytes: number): Promise<void> {
  const values = await Promise.all(client.pipeline(keys.map((key) => ["GET", key])));
  for (const [at, key] of keys.entries())
    assert.equal(textOf(values[at] ?? null), value(key, bytes), `${key} was acknowledged (P1)`);
}

/** Writes in pipelines of 16 on four connections. */
async function writeMany(server: ServerProcess, count: number, bytes: number) {
  const acknowledged: string[] = [];
  const refused = new Map<string, number>();
  await Promise.all(
    Array.from({ length: 4 }, async (_, lane) => {
      using client = await server.connect();
      for (let i = 0; i < count / 4 && !client.closed; i += 16) {
        const keys = Array.from({ length: 16 }, (__, at) => keyOf(1_000_000 * (lane + 1) + i + at));
        const commands = keys.map((key) => ["SET", key, value(key, bytes)]);
        const answers = await Promise.allSettled(client.pipeline(commands));
        for (const [at, answer] of answers.entries()) {
          const text = answer.status === "fulfilled" ? textOf(answer.value) : "lost";
          if (text === "OK") acknowledged.push(keys[at] ?? "");
          else {
            const code = text.split(" ", 1)[0] ?? "";
            refused.set(code, (refused.get(code) ?? 0) + 1);
          }
        }
      }
    }),
  );
  return { acknowledged, refused };
}

interface FatalCase {
  readonly title: string;
  readonly fault: Fault;
  readonly bytes: number;
}

const fatal: readonly FatalCase[] = [
  {
    title: "EIO on the 1st fdatasync of the log",
    fault: { call: "fdatasync", times: 1, fault: "EIO", part: ".wal" },
    bytes: 100,
  },
  {
    title: "EIO on the 40th fdatasync of the log",
    fault: { call: "fdatasync", skip: 39, times: 1, fault: "EIO", part: ".wal" },
    bytes: 100,
  },
  {
    title: "EIO on a write to the log",
    fault: { call: "pwrite", skip: 20, times: 1, fault: "EIO", part: ".wal" },
    bytes: 1_000,
  },
  {
    title: "EIO on the directory fsync for a new segment",
    fault: { call: "fsync", times: 1, fault: "EIO", part: "/wal" },
    bytes: 1_000_000,
  },
  {
    title: "EIO on a segment's rename",
    fault: { call: "rename", times: 1, fault: "EIO", part: ".wal" },
    bytes: 1_000_000,
  },
];

suite("a failing disk (P7)", { skip }, () => {
  for (const { title, fault, bytes } of fatal) {
    test(`after ${title}, the node exits with 70 and loses no acknowledged write`, async () => {
      await using node = await faultyNode();
      const { shim, server, client } = node;
      const before = await writeUntil(client, 10, bytes);
      shim.set([fault]);
      const { acknowledged, answer } = await writeUntilRefused(client, 1_000, bytes);
      assert.match(answer, /^(-(UNKNOWNOUTCOME|STOPPED) |lost$)/);
      assert.equal(shim.done.length, 1, shim.done.join());
      for (let i = 0; i < 3; i++)
        assert.match(await answerOf(client, "SET", keyOf(7), "late"), /^(-STOPPED |lost$)/);
      const ended = await server.ended;
      assert.equal(ended.code, 70, ended.stderr);
      assert.match(ended.stderr, /emergency stop: .*EIO/);

      using reader = await node.restart();
      await mustHold(reader, [...before, ...acknowledged], bytes);
      assert.equal(await reader.call("EXISTS", keyOf(7)), 0);
      const stopped = await server.end("SIGTERM");
      assert.equal(stopped.code, 0, stopped.stderr);
      assert.equal((await run(["log", "verify", "--data", server.data])).code, 0);
    });
  }

  test("after a failed sync, a pipelining connection has every write up to its last OK", async () => {
    await using node = await faultyNode();
    const { shim, server } = node;
    const clients = await Promise.all(Array.from({ length: 8 }, () => server.connect()));
    shim.set([{ call: "fdatasync", skip: 60, times: 1, fault: "EIO", part: ".wal" }]);
    const durable: string[] = [];
    await Promise.all(
      clients.map(async (client, lane) => {
        for (let i = 0, failed = false; !failed; i += 32) {
          const keys = Array.from({ length: 32 }, (_, at) => keyOf(100_000 * (lane + 1) + i + at));
          const commands = keys.map((key) => ["SET", key, value(key, 200)]);
          const answers = (await Promise.allSettled(client.pipeline(commands))).map((answer) =>
            answer.status === "fulfilled" ? textOf(answer.value) : "lost",
          );
          // The stop can fall between two partitions that apply the same, successful sync.
          const count = answers.lastIndexOf("OK") + 1;
          for (const text of answers.slice(0, count)) assert.match(text, /^(OK$|-UNKNOWNOUTCOME )/);
          durable.push(...keys.slice(0, count));
          failed = answers.some((text) => text !== "OK");
        }
      }),
    );
    assert.equal((await server.ended).code, 70);
    using reader = await node.restart();
    await mustHold(reader, durable, 200);
  });

  test("EIO during startup exits with 1, and the next start finds all data", async () => {
    await using node = await faultyNode();
    const { shim, server, client } = node;
    const keys = await writeUntil(client, 20, 100);
    await server.end("SIGKILL");
    shim.set([{ call: "fdatasync", times: 1, fault: "EIO", part: ".wal" }]);
    await assert.rejects(server.start(), /ended with 1 before it was ready:[^]*EIO/);
    using reader = await node.restart();
    await mustHold(reader, keys, 100);
  });

  test("EIO during a checkpoint keeps the node running, and the log keeps the data", async () => {
    await using node = await faultyNode();
    const { shim, server, client } = node;
    shim.set([{ call: "fdatasync", fault: "EIO", part: "/partitions/" }]);
    const { acknowledged, refused } = await writeMany(server, 2_400, 16_384);
    assert.deepEqual([...refused], []);
    assert.ok(
      shim.done.length > 0,
      "the log went on to another segment, so a checkpoint was tried",
    );
    assert.match(textOf(await client.call("SAVE")), /^-ERR /);
    using reader = await node.restart();
    await mustHold(reader, acknowledged, 16_384);
    assert.equal(textOf(await reader.call("SAVE")), "OK");
  });
});

async function writeUntil(client: Client, count: number, bytes: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, number) => keyOf(900_000_000 + number));
  for (const key of keys) assert.equal(await answerOf(client, "SET", key, value(key, bytes)), "OK");
  return keys;
}

suite("a full disk (P8)", { skip }, () => {
  const cases: readonly { title: string; faults: readonly Fault[] }[] = [
    {
      title: "ENOSPC on every new file",
      faults: [".tmp", ".run", "manifest.new"].map((part) => ({
        call: "pwrite",
        fault: "ENOSPC",
        part,
      })),
    },
    { title: "no free space in statfs", faults: [{ call: "statfs", fault: "full", part: "wal" }] },
  ];
  for (const { title, faults } of cases) {
    test(`with ${title}, writes get DISKFULL until space is freed, and reads continue`, async () => {
      await using node = await faultyNode();
      const { shim, server, client } = node;
      shim.set(faults);
      const { acknowledged, answer } = await writeUntilRefused(client, 1_000, 16_384);
      assert.match(answer, /^-DISKFULL .*retry after \d+ ms/);
      await sleep(1_200);
      assert.match(await answerOf(client, "SET", keyOf(1), "x"), /^-DISKFULL /);
      await mustHold(client, acknowledged, 16_384);
      const status = await run(["status", "--address", server.address]);
      assert.match(status.stdout, /Condition +disk full/);

      shim.set([]);
      await eventually(
        async () => (await answerOf(client, "SET", keyOf(1), "x")) === "OK",
        () => "writes do not resume",
        10_000,
      );
      await server.end("SIGTERM");
      using reader = await node.restart();
      await mustHold(reader, acknowledged, 16_384);
      assert.equal(textOf(await reader.call("GET", keyOf(1))), "x");
    });
  }

  test("a write that hits ENOSPC inside the log waits for space, while others get DISKFULL", async () => {
    await using node = await faultyNode();
    const { shim, server, client } = node;
    using other = await server.connect();
    const before = await writeUntil(client, 10, 1_000);
    shim.set([
      { call: "pwrite", times: 1, fault: "short", part: ".wal" },
      { call: "pwrite", skip: 1, fault: "ENOSPC", part: ".wal" },
    ]);
    const waiting = answerOf(client, "SET", keyOf(1), value(keyOf(1), 1_000));
    await eventually(async () => shim.done.some((line) => line.includes("ENOSPC")));
    assert.match(await answerOf(other, "SET", keyOf(2), "x"), /^-DISKFULL /);
    assert.match(await answerOf(other, "DEL", keyOf(2)), /^-DISKFULL /);
    await mustHold(other, before, 1_000);
    shim.set([]);
    assert.equal(await waiting, "OK");
    await eventually(
      async () => (await answerOf(other, "SET", keyOf(2), value(keyOf(2), 1_000))) === "OK",
    );
    using reader = await node.restart();
    await mustHold(reader, [...before, keyOf(1), keyOf(2)], 1_000);
  });

  test("a full disk still allows pops and deletes, and accepts writes once space is freed", async () => {
    await using node = await faultyNode();
    const { shim, client } = node;
    const [key = ""] = await writeUntil(client, 1, 100);
    for (let i = 0; i < 5; i++) await client.call("QUEUE.PUSH", "default", `task ${i}`);
    shim.set([{ call: "statfs", fault: "full", part: "wal" }]);
    await eventually(async () =>
      (await answerOf(client, "SET", keyOf(1), "x")).startsWith("-DISKFULL "),
    );
    assert.match(await answerOf(client, "QUEUE.PUSH", "default", "x"), /^-DISKFULL \d+ bytes are/);
    assert.equal(await client.call("DEL", key), 1);
    assert.ok(Array.isArray(await client.call("QUEUE.POP", "default")));
    assert.equal(fieldsOf(await client.call("QUEUE.PURGE", "default")).get("count"), 4);
    shim.set([]);
    await eventually(async () => (await answerOf(client, "SET", keyOf(1), "x")) === "OK");
  });

  test("a first start on a full disk fails with DISKFULL and exit code 1", async () => {
    using directory = new TemporaryDirectory();
    const shim = new FaultShim(directory.path);
    await using server = new ServerProcess({
      directory: directory.path,
      environment: shim.environment,
    });
    shim.set([{ call: "pwrite", fault: "ENOSPC", part: "/wal/spare-" }]);
    await assert.rejects(server.start(), /ended with 1 before it was ready:[^]*DISKFULL/);
    shim.set([]);
    await server.start();
    assert.equal((await server.end("SIGTERM")).code, 0);
  });
});

suite("short writes", { skip }, () => {
  test("the log, runs and manifests stay complete when every pwrite writes only half its bytes", async () => {
    await using node = await faultyNode();
    const { shim, server, client } = node;
    shim.set([{ call: "pwrite", fault: "short", part: "/data/" }]);
    const { acknowledged, refused } = await writeMany(server, 800, 2_000);
    assert.deepEqual([...refused], []);
    assert.equal(textOf(await client.call("SAVE")), "OK");
    const more = await writeUntil(client, 50, 2_000);
    const digests = await digestsOf(client);
    assert.ok(shim.done.length > 100, `${shim.done.length} short writes`);
    using reader = await node.restart();
    assert.deepEqual(await digestsOf(reader), digests);
    await mustHold(reader, [...acknowledged, ...more], 2_000);
  });
});
