/** `truba serve` as a process: starts, refused starts and stops. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import { Lost, textOf } from "../../support/processes/client.ts";
import type { Client } from "../../support/processes/client.ts";
import {
  notBuilt,
  patientStop,
  run,
  runServe,
  ServerProcess,
} from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

suite("starting truba serve", { skip: notBuilt }, () => {
  test("serve prints exactly one ready line with its address", async () => {
    await using server = await ServerProcess.start();
    const lines = server.stdout.split("\n").filter((line) => line.includes("ready"));
    assert.equal(lines.length, 1);
    assert.match(lines[0] ?? "", /^truba \S+ ready on 127\.0\.0\.1:\d+, data in \S+\/data$/);
    using client = await server.connect();
    assert.equal(textOf(await client.call("PING")), "PONG");
  });

  test("serve reports all configuration problems together, exits with 2 and creates nothing", async () => {
    using directory = new TemporaryDirectory();
    writeFileSync(join(directory.path, "truba.yaml"), "partitions: 0\nlisten-to: x\n");
    const ended = await run(
      ["serve", "--replication-factor", "nine", "--no-such", "--listen", "0.0.0.0:0", "extra"],
      { directory: directory.path, environment: { TRUBA_LOG_LEVEL: "loud" } },
    );
    assert.equal(ended.code, 2, ended.stderr);
    assert.equal(ended.stdout, "");
    const told = [
      /truba\.yaml:1: partitions is "0"/,
      /truba\.yaml:2: "listen-to" is not a valid option/,
      /TRUBA_LOG_LEVEL: log-level is "loud"/,
      /--replication-factor: replication-factor is "nine"/,
      /--no-such: unknown option/,
      /--listen: 0\.0\.0\.0:0 is reachable from other machines/,
    ];
    for (const problem of told) assert.match(ended.stderr, problem);
    assert.match(ended.stderr, /has [67] problems:/);
    assert.equal(existsSync(join(directory.path, "data")), false);
  });

  for (const args of [
    ["serve", "--listen"],
    ["status", "--no-such"],
    ["no-such-command"],
    ["log"],
    ["log", "verify", "too", "many"],
  ]) {
    test(`"truba ${args.join(" ")}" prints a usage error and exits with 2`, async () => {
      const ended = await run(args);
      assert.equal(ended.code, 2, ended.stderr);
      assert.match(ended.stderr, /error: |Usage: /);
    });
  }

  test("--help and --version exit with 0", async () => {
    for (const args of [["--help"], ["serve", "--help"], ["--version"]]) {
      const ended = await run(args);
      assert.equal(ended.code, 0, ended.stderr);
      assert.notEqual(ended.stdout, "");
    }
  });

  test("serve exits with 1 and DATALOCKED on a directory in use, whose owner keeps running", async () => {
    await using server = await ServerProcess.start();
    const ended = await runServe({ data: server.data });
    assert.equal(ended.code, 1, ended.stderr);
    assert.match(ended.stderr, /truba: DATALOCKED: .*data/);
    using client = await server.connect();
    assert.equal(textOf(await client.call("SET", keyOf(1), "still")), "OK");
  });

  test("serve exits with 1 on a port in use, reports the address and releases the directory", async () => {
    await using other = await ServerProcess.start();
    await using server = new ServerProcess();
    for (const [option, advice] of [
      ["listen", other.address],
      ["http", "\n.*--http off"],
    ] as const) {
      const ended = await runServe({ data: server.data, [option]: other.address });
      assert.equal(ended.code, 1, ended.stderr);
      assert.match(ended.stderr, new RegExp(`EADDRINUSE.*${advice}`));
    }
    await server.start();
    assert.equal((await server.end("SIGTERM")).code, 0);
  });

  test("serve exits with 2 when --partitions has changed, and reports both numbers", async () => {
    await using server = await ServerProcess.start({ flags: ["--partitions", "4"] });
    assert.equal((await server.end("SIGTERM")).code, 0);
    const ended = await runServe({ data: server.data, flags: ["--partitions", "8"] });
    assert.equal(ended.code, 2, ended.stderr);
    assert.match(ended.stderr, /BADCONFIG: partitions is 4 .* cannot be changed to 8/);
    await server.start({ flags: [] });
    assert.equal((await server.end("SIGTERM")).code, 0);
  });

  test("serve exits with 2 and reports the path when a file blocks the data directory", async () => {
    using directory = new TemporaryDirectory();
    const file = join(directory.path, "file");
    writeFileSync(file, "");
    const ended = await runServe({ data: join(file, "data") });
    assert.equal(ended.code, 2, ended.stderr);
    assert.match(
      ended.stderr,
      /BADCONFIG: cannot create data directory ".*file\/data": .* is a file/,
    );
  });

  const root = process.getuid?.() === 0;
  const skip = root ? false : "only root can start a process as another user";
  test(
    "serve exits with 1 and reports the path when the data directory is not writable",
    { skip },
    async (t) => {
      const nobody = { uid: 65_534, directory: "/" };
      if ((await run(["--version"], nobody)).code !== 0) {
        t.skip("another user cannot read the program");
        return;
      }
      using directory = new TemporaryDirectory();
      const data = join(directory.path, "data");
      mkdirSync(data);
      chmodSync(directory.path, 0o755);
      chmodSync(data, 0o555);
      const ended = await runServe({ data, ...nobody });
      assert.equal(ended.code, 1, ended.stderr);
      assert.match(ended.stderr, /EACCES.*data/);
    },
  );
});

suite("stopping truba serve", { skip: notBuilt }, () => {
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    test(`${signal} under load exits with 0, and a restart finds exactly the acknowledged writes`, async () => {
      await using server = await ServerProcess.start();
      const writers = await Promise.all(
        Array.from({ length: 8 }, async (_, at) => new Writer(await server.connect(), at)),
      );
      const writing = Promise.all(writers.map((writer) => writer.write()));
      await eventually(() => writers.every(({ acknowledged }) => acknowledged.length > 100));
      const ended = await server.end(signal);
      assert.equal(ended.code, 0, ended.stderr);
      // Each line of the log is one JSON object.
      const messages = ended.stderr
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line).message);
      assert.ok(messages.includes("stopping") && messages.includes("stopped"), ended.stderr);
      await writing;
      const acknowledged = writers.flatMap((writer) => writer.acknowledged);
      const others = writers.flatMap((writer) => [...writer.refused, ...writer.unanswered]);
      assert.ok(acknowledged.length > 100, `${acknowledged.length} writes`);

      await server.start({ flags: [] });
      using client = await server.connect();
      const found = await Promise.all(client.pipeline(acknowledged.map((key) => ["GET", key])));
      for (const [at, key] of acknowledged.entries())
        assert.equal(textOf(found[at] ?? null), `value of ${key}`, `${key} was acknowledged`);
      const absent = await Promise.all(client.pipeline(others.map((key) => ["EXISTS", key])));
      for (const [at, key] of others.entries())
        assert.equal(absent[at], 0, `${key} was refused or never answered`);
      await server.end("SIGTERM");
      const verified = await run(["log", "verify", "--data", server.data]);
      assert.equal(verified.code, 0, verified.stdout);
    });
  }

  test("idle clients and half-sent requests do not delay a shutdown", async () => {
    await using server = await ServerProcess.start({ flags: patientStop });
    using idle = await server.connect();
    using half = await server.connect();
    assert.equal(textOf(await idle.call("PING")), "PONG");
    half.sendRaw("*3\r\n$3\r\nSET\r\n$36\r\n0000");
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
  });
});

/** Writes new keys, 16 at a time, until the connection closes. Records each key's outcome. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly refused: string[] = [];
  readonly unanswered: string[] = [];
  readonly #client: Client;
  #next: number;

  constructor(client: Client, id: number) {
    this.#client = client;
    this.#next = id * 1_000_000;
  }

  async write(): Promise<void> {
    while (!this.#client.closed) {
      const keys = Array.from({ length: 16 }, () => keyOf(this.#next++));
      const commands = keys.map((key) => ["SET", key, `value of ${key}`]);
      const answers = await Promise.allSettled(this.#client.pipeline(commands));
      for (const [at, answer] of answers.entries()) {
        const key = keys[at] ?? "";
        if (answer.status === "rejected") {
          assert.ok(answer.reason instanceof Lost);
          this.unanswered.push(key);
        } else if (textOf(answer.value) === "OK") this.acknowledged.push(key);
        else {
          assert.match(textOf(answer.value), /^-(SHUTTINGDOWN|STOPPED) /);
          this.refused.push(key);
        }
      }
    }
  }
}
