/**
 * Tests `--log postgres://` as an operator uses it: errors, `truba log init`, status, documents.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { type OpenOptions, connect, open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { freshLog } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres, urlOf } from "../../support/postgres/postgres-server.ts";
import {
  notBuilt,
  run,
  anyPort,
  runServe,
  ServerProcess,
} from "../../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

const patch = [{ op: "add", path: "/a", value: 1 }] as const;

async function got(node: ServerProcess, path: string): Promise<string> {
  const response = await fetch(`${node.url}${path}`);
  return `${response.status} ${await response.text()}`;
}

suite("serving on PostgreSQL", { skip: noPostgres || notBuilt, concurrency: true }, () => {
  let server: PostgresServer;
  let directory: TemporaryDirectory;
  const place = (): string => join(directory.path, randomUUID());
  const options = () => ({
    log: server.url,
    logSchema: freshLog(server).schema,
    logger: silentLogger,
  });
  before(async () => {
    directory = new TemporaryDirectory();
    server = await PostgresServer.create();
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
    directory[Symbol.dispose]();
  });

  test("serve rejects built-in log options, and a password in the URL without printing it", async () => {
    const flags = [
      "--log",
      urlOf([server.port], "app:hunter2"),
      "--log-schema",
      "a;b",
      "--replication-factor",
      "3",
    ];
    const { code, stderr } = await runServe({
      data: place(),
      flags,
      environment: { TRUBA_LOG: server.url },
    });
    assert.equal(code, 2);
    assert.match(
      stderr,
      /--log: .*the URL contains a password[^]*log-schema is "a;b"[^]*replication-factor applies only to the built-in log/,
    );
    assert.doesNotMatch(stderr, /hunter2/);
  });

  test("the environment may hold a password, which config check does not show", async () => {
    const environment = { TRUBA_LOG: `${urlOf([server.port], "app:hunter2")}?password=hunter2` };
    for (const flags of [[], ["--json"]]) {
      const { stdout } = await run(["config", "check", ...flags], { environment });
      assert.match(stdout, /postgres:\/\/app@127\S+ *.*TRUBA_LOG/);
      assert.doesNotMatch(stdout, /hunter2/);
    }
  });

  test("an unprivileged role connects with a password file after an owner runs the printed SQL", async () => {
    const password = " p@ss/%41 ö";
    await server.sql(`CREATE ROLE "App" LOGIN PASSWORD '${password}'`);
    const rules = join(server.folder, "data", "pg_hba.conf");
    writeFileSync(
      rules,
      `host all "App" 127.0.0.1/32 scram-sha-256\n${readFileSync(rules, "utf8")}`,
    );
    await server.set("log_connections", "on");
    const log = urlOf([server.port], "App");
    await assert.rejects(open(place(), { log }), { code: "BADCONFIG", message: /password/ });
    const file = place();
    writeFileSync(file, `${password}\r\n`);
    const flags = ["--log", log, "--log-password-file", file];
    await server.sql((await run(["log", "init", "--print", ...flags])).stdout);
    assert.match(
      (await run(["log", "init", ...flags])).stdout,
      /schema truba of .* is already up to date/,
    );
    await using db = await open(place(), {
      log: urlOf([server.port], `App:${encodeURIComponent(password)}`),
      logger: silentLogger,
    });
    assert.equal((await db.records().set(randomUUID(), "a value")).created, true);
  });

  test("open rejects invalid options, and a directory or schema that belongs to another log", async () => {
    const [cache, own, first] = [place(), place(), options()];
    await (await open(cache, first)).close();
    await (await open(own)).close();
    const refusals: [string, OpenOptions, RegExp][] = [
      [cache, {}, /is the cache of a log in PostgreSQL/],
      [cache, options(), /belongs to an existing log, but .* contains no log/],
      [own, first, /has its own log/],
      [
        place(),
        { ...first, partitions: 32 },
        /holds the cluster "Truba" with 1 partition; this node is configured with 32/,
      ],
      [place(), { log: `${server.url}_not` }, /database "postgres_not" does not exist/],
      [place(), { log: "" }, /^log is empty; it must be "own" or the address/],
      [place(), { log: "postgres://app:hunter2@127.0.0.1:99999/db" }, /^log must be own or \S+$/],
      [place(), { ...first, logSchema: "$$" }, /^logSchema is "\$\$"/],
      [place(), { ...first, deadAfter: 10 }, /^deadAfter is 10 ms/],
    ];
    for (const [data, given, message] of refusals)
      await assert.rejects(open(data, given), { code: "BADCONFIG", message });
    await assert.rejects(open(place(), { log: urlOf([await freePort()]) }), { code: "NOQUORUM" });
    await server.sql(
      `CREATE OR REPLACE FUNCTION ${first.logSchema}.log_format() RETURNS int LANGUAGE sql AS 'SELECT 2'`,
    );
    await assert.rejects(open(cache, first), { code: "DATAVERSION" });
  });

  test("the older of two processes stops when they run on copies of one data directory", async () => {
    const [original, copy, given] = [place(), place(), options()];
    await (await open(original, given)).close();
    cpSync(original, copy, { recursive: true });
    let said = "";
    await using _older = await open(original, {
      ...given,
      logger: { ...silentLogger, error: (fields) => (said += JSON.stringify(fields)) },
    });
    await using newer = await open(copy, given);
    await eventually(() =>
      said.includes("another process is running on a copy of this data directory"),
    );
    assert.equal((await newer.records().set(randomUUID(), "a value")).created, true);
  });

  test("documents are rejected unless the configuration keeps them on disk", async () => {
    await using db = await open({ memory: true, ...options() });
    await assert.rejects(db.document("notes").patch(patch), {
      code: "DOCUMENTSOFF",
      message: /documents: \{keep: disk\}/,
    });
  });

  test("two servers share data and report the database's state; unsafe settings are rejected", async () => {
    await using own = await PostgresServer.create();
    const config = place();
    writeFileSync(config, `log: ${own.url}\ndocuments: {keep: disk}\nwal-segment-bytes: 16MiB\n`);
    const start = (name: string) =>
      ServerProcess.start({
        data: place(),
        http: anyPort,
        flags: ["--config", config, "--name", name],
      });
    await using a = await start("anna");
    await using b = await start("boris");
    {
      using writer = await a.connect();
      using reader = await b.connect();
      const key = randomUUID();
      for (let i = 0; i < 50; i++) {
        await writer.call("SET", key, String(i));
        assert.deepEqual(await reader.call("GET", key), Buffer.from(String(i)));
      }
      await using db = await connect(a.address);
      await db.document("notes").patch(patch);
    }
    await eventually(async () => (await got(b, "/v1/documents/notes")).includes('"a":1'));
    const { stdout } = await run(["status", "--address", b.address]);
    assert.match(stdout, /schema truba of postgres:\S+, connected[^]*lag[^]*anna[^]*boris/);
    assert.match(await got(b, "/metrics"), /^truba_database_connected 1$/m);
    await own.stop();
    await eventually(async () => /^503 .*is unavailable/.test(await got(b, "/health/ready")));
    assert.match(await got(b, "/v1/status"), /"connection":"unavailable"/);
    assert.equal((await a.end("SIGTERM")).code, 0);
    await own.start();
    await eventually(async () => (await got(b, "/health/ready")).startsWith("200"));

    await own.sql("CREATE ROLE app LOGIN; ALTER ROLE app SET default_transaction_read_only = on");
    await own.set("fsync", "off");
    await own.set("full_page_writes", "off");
    const { code, stderr } = await runServe({
      data: place(),
      flags: ["--log", urlOf([own.port], "app"), "--log-schema", "other"],
    });
    assert.equal(code, 2);
    assert.match(
      stderr,
      /fsync = off.*\n.*full_page_writes = off.*\n.*the log requires off; give Truba a role of its own.*\nrole app lacks the privilege to create schema other in postgres/,
    );
    const init = await run(["log", "init", "--log", own.url, "--log-durable-storage"]);
    assert.match(init.stdout, /is already up to date/);
  });
});
