/** Runs `truba backup` and `truba restore` as an operator would, on both engines. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { silentLogger } from "../../../src/base/logger.ts";
import { type Truba, connect, open } from "../../../src/index.ts";
import { freshLog } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { sameDigests } from "../../long/cluster/cluster-rounds.ts";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { FaultShim, noShim } from "../../support/processes/fault-shim.ts";
import { fingerprint } from "../../support/processes/log-damage.ts";
import {
  type Ended,
  type ProcessOptions,
  ServerProcess,
  anyPort,
  begin,
  notBuilt,
  run,
  runServe,
  fourPartitions,
} from "../../support/processes/program.ts";
import { PseudoTerminal, noTerminal } from "../../support/processes/pseudo-terminal.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const large = Buffer.alloc(50_000, "large");
const add = (path: string, value: number) => [{ op: "add", path, value }] as const;
const hasBegun = (path: string) => (fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 1e6;

let directory: TemporaryDirectory;
before(() => (directory = new TemporaryDirectory()));
after(() => directory[Symbol.dispose]());

/** Returns an unused path in a new, empty directory. */
function place(): string {
  return join(fs.mkdtempSync(join(directory.path, "place-")), "x");
}

async function succeeds(words: string[], options?: ProcessOptions): Promise<Ended> {
  const ended = await run(words, options);
  assert.equal(ended.code, 0, ended.stderr);
  return ended;
}

async function fails(words: string[], message: RegExp, exitCode = 1): Promise<void> {
  const { code, stderr } = await run(words);
  assert.match(stderr, message);
  assert.equal(code, exitCode);
}

async function fill(db: Truba, { documents = true, tasks = 3 } = {}): Promise<void> {
  const jobs = db.queue("default");
  await Promise.all(Array.from({ length: tasks }, () => jobs.push(large)));
  await jobs.pop({ lease: "1h" });
  await db.records().set("key", "value");
  if (documents) await db.document("notes").patch(add("/a", 1));
}

async function fillNode({ address }: ServerProcess, tasks = 3): Promise<void> {
  await using db = await connect(address);
  await fill(db, { tasks });
}

async function assertFilled(db: Truba, { documents = true, tasks = 3 } = {}): Promise<void> {
  const jobs = db.queue("default");
  assert.deepEqual(await jobs.count(), { waiting: tasks, delayed: 0, leased: 0, dead: 0 });
  assert.ok(large.equals((await jobs.peek())[0]?.bytes() ?? Buffer.of()));
  assert.equal((await db.records().get("key"))?.text(), "value");
  if (documents) assert.deepEqual((await db.document("notes").get()).value, { a: 1 });
}

async function assertRestores(file: string, expected?: { tasks: number }): Promise<void> {
  const data = place();
  await succeeds(["restore", file, "--data", data]);
  await using db = await open(data);
  await assertFilled(db, expected);
}

async function filledBackup(tasks = 3): Promise<string> {
  const file = place();
  await using db = await open(place(), { partitions: 4 });
  await fill(db, { tasks });
  assert.deepEqual(await db.backup(file), {
    bytes: fs.statSync(file).size,
    partitions: 4,
    documents: 1,
  });
  return file;
}

suite("backups", { skip: notBuilt, concurrency: 2 }, () => {
  test("backs up a node without HTTP to a private file or a pipe, for admins only", async () => {
    const [admin, writer] = [tokenOf("admin", randomUUID()), tokenOf("write", randomUUID())];
    await using server = await ServerProcess.start({
      settings: tokensYaml(admin, writer),
      flags: fourPartitions,
    });
    await using db = await connect(server.address, { token: writer.secret });
    await fill(db);
    const file = place();
    const from = ["--address", server.address, "--token"];
    await fails(["backup", file, ...from, writer.secret], /admin/);
    assert.deepEqual(fs.readdirSync(dirname(file)), []);
    const { stdout } = await succeeds(["backup", file, ...from, admin.secret]);
    assert.match(stdout, /^backed up cluster .* 4 partitions, 1 document, 1 record, 3 tasks, /);
    assert.equal(fs.statSync(file).mode & 0o777, 0o600);
    assert.match(
      (await succeeds(["backup", "verify", file])).stdout,
      /is intact.* 1 record, 3 tasks/,
    );
    const data = place();
    await using backup = begin(["backup", "-", ...from, admin.secret]);
    await using restore = begin(["restore", "-", "--data", data]);
    backup.child.stdout.setEncoding("latin1");
    restore.child.stdin.setDefaultEncoding("latin1");
    backup.child.stdout.pipe(restore.child.stdin);
    assert.equal((await restore.ended).code, 0, restore.stderr);
    assert.equal((await backup.ended).code, 0, backup.stderr);
    await using copy = await open(data);
    await assertFilled(copy);
  });

  test("restore, log verify and log dump use the directory of TRUBA_DATA", async () => {
    const options = { environment: { TRUBA_DATA: place() }, directory: dirname(place()) };
    await succeeds(["restore", await filledBackup()], options);
    for (const command of ["verify", "dump"]) await succeeds(["log", command], options);
  });

  test("restores backups that were taken over HTTP and from the library's stream", async () => {
    await using db = await open(place());
    await fill(db);
    const { url } = await db.listen({ port: 0 });
    for (const source of [() => db.backup(), async () => (await fetch(`${url}/v1/backup`)).body]) {
      const file = place();
      await fs.promises.writeFile(file, (await source()) ?? "");
      await assertRestores(file);
    }
  });

  test("backs up a killed node's directory without changing it, and rejects one in use", async () => {
    await using server = await ServerProcess.start();
    await fillNode(server);
    const file = place();
    await fails(["backup", file, "--data", server.data], /back it up with --address/);
    await server.kill();
    const files = fingerprint(server.data);
    await succeeds(["backup", file, "--data", server.data]);
    assert.equal(fingerprint(server.data), files);
    await assertRestores(file);
  });

  test("backs up a cluster through a follower, and restores it under the old node names", async () => {
    const file = place();
    {
      await using cluster = await ProcessCluster.start();
      const leader = await cluster.leader();
      const { address } = cluster.nodes.find((node) => node !== leader) ?? leader;
      await using db = await connect(address, { discover: false });
      await fill(db);
      await succeeds(["backup", file, "--address", address]);
    }
    await using cluster = new ProcessCluster();
    await succeeds(["restore", file, "--data", join(cluster.directory.path, "data-1")]);
    for (const name of ["n1", "n2", "n3"]) await cluster.add({ flags: ["--name", name] });
    await cluster.whole();
    for (const [at, { address }] of cluster.nodes.entries()) {
      await using db = await connect(address, { discover: false });
      const notes = db.document("notes");
      const isCurrent = async () => Object.keys((await notes.get()).value ?? {}).length === at + 1;
      await eventually(
        () => isCurrent().catch(() => false),
        () => `the document does not reach ${address}`,
      );
      await assertFilled(db, { documents: false });
      await notes.patch(add(`/n${at}`, at), { until: "final" });
    }
    await sameDigests(cluster);
  });

  test(
    "shows a backup's progress on a terminal, and refuses to write the backup to one",
    { skip: noTerminal },
    async () => {
      await using server = await ServerProcess.start();
      await using toFile = new PseudoTerminal(["backup", place(), "--address", server.address]);
      await using toScreen = new PseudoTerminal(["backup", "-", "--address", server.address]);
      assert.deepEqual([await toFile.ended(), await toScreen.ended()], [0, 2]);
      assert.match(toFile.output, /Backup.* \d+ ?%/);
      assert.match(toFile.screen.text, /^backed up [^\n]*\n?$/);
    },
  );

  test("verifies beside the file or in the working directory if TMPDIR is unusable", async () => {
    const [file, working] = [await filledBackup(), dirname(place())];
    // Not even root can write to /proc.
    const options = { environment: { TMPDIR: "/proc" }, directory: working };
    const beside = await succeeds(["backup", "verify", file], options);
    assert.ok(beside.stderr.includes(`using ${dirname(file)} instead`), beside.stderr);
    const piped = { ...options, input: fs.readFileSync(file) };
    assert.match((await succeeds(["backup", "verify", "-"], piped)).stdout, /is intact/);
    assert.deepEqual([fs.readdirSync(dirname(file)), fs.readdirSync(working)], [["x"], []]);
    const { code, stderr } = await run(["backup", "verify", "-"], { ...piped, directory: "/proc" });
    assert.match(stderr, /in \/proc \(E\w+\) or the working directory \(E\w+\); set TMPDIR/);
    assert.equal(code, 1);
  });

  test("rejects truncated, damaged and newer backups, and a non-empty target directory", async () => {
    const good = await filledBackup();
    const bytes = fs.readFileSync(good);
    const changed = (at: number) => Buffer.from(bytes).fill(bytes.readUInt8(at) ^ 1, at, at + 1);
    for (const [bad, message] of [
      [bytes.subarray(0, -1), /is truncated/],
      [changed(bytes.length >> 1), /is damaged at byte \d+/],
      [changed(8), /format 3.*install a newer version/],
    ] as const) {
      const [file, parent] = [place(), place()];
      fs.writeFileSync(file, bad);
      await fails(["backup", "verify", file], message);
      await fails(["restore", file, "--data", join(parent, "data")], message);
      assert.ok(!fs.existsSync(parent));
    }
    await fails(["restore", good, "--data", dirname(good)], /is not empty: it contains "x"/);
    assert.deepEqual(fs.readdirSync(dirname(good)), ["x"]);
  });

  test("kill -9 of a backup or its node leaves no partial file that passes verification", async () => {
    await using server = await ServerProcess.start();
    await fillNode(server, 1_000);
    for (const victims = ["command", "node"]; victims.length > 0;) {
      const [victim, file] = [victims[0], place()];
      fs.writeFileSync(file, "yesterday");
      await using backup = begin(["backup", file, "--address", server.address]);
      const others = () =>
        fs
          .readdirSync(dirname(file))
          .flatMap((name) => (name === "x" ? [] : join(dirname(file), name)));
      while (backup.child.exitCode === null && !others().some(hasBegun)) await sleep(1);
      await (victim === "node" ? server.kill() : backup.end("SIGKILL"));
      await backup.ended;
      if (fs.statSync(file).size !== "yesterday".length) {
        // The kill came too late.
        await succeeds(["backup", "verify", file]);
        if (!server.isRunning) await server.start();
        continue;
      }
      victims.shift();
      assert.notEqual((await backup.ended).code, 0);
      assert.equal(others().length, victim === "node" ? 0 : 1);
      for (const partial of others()) await fails(["backup", "verify", partial], /is truncated/);
    }
  });

  test(
    "a backup continues short writes, and fails if one sync does",
    { skip: noShim },
    async () => {
      await using server = await ServerProcess.start();
      // Two syncs run beside the writes, and a third follows them.
      await fillNode(server, 220);
      const [shim, file] = [new FaultShim(dirname(place())), place()];
      const words = ["backup", file, "--address", server.address];
      const { environment } = shim;
      fs.writeFileSync(file, "yesterday");
      for (const skip of [0, 1, 2]) {
        shim.set([{ call: "fdatasync", skip, times: 1, fault: "EIO", part: ".partial" }]);
        const { code, stderr } = await run(words, { environment });
        assert.match(stderr, /^truba: .*EIO.*\n$/m);
        assert.deepEqual([code, fs.readdirSync(dirname(file))], [1, ["x"]]);
        assert.equal(fs.readFileSync(file, "utf8"), "yesterday");
      }
      shim.set([{ call: "write", times: 200, fault: "short", part: ".partial" }]);
      await succeeds(words, { environment });
      assert.match(shim.done.at(-1) ?? "", /^write short/);
      await assertRestores(file, { tasks: 220 });
    },
  );

  test("after kill -9 of a restore, no node starts on the directory until it is repeated", async () => {
    const file = await filledBackup(100);
    const bytes = fs.readFileSync(file);
    const data = place();
    // Standard input stays open, so the restore blocks after these bytes.
    for (const sent of [bytes.length >> 1, bytes.length]) {
      await using restore = begin(["restore", "-", "--data", data]);
      await new Promise((resolve) => restore.child.stdin.write(bytes.subarray(0, sent), resolve));
      await restore.end("SIGKILL");
      const { code, stderr } = await runServe({ data });
      assert.match(stderr, /restore/);
      assert.notEqual(code, 0);
    }
    await succeeds(["restore", file, "--data", data]);
    await using db = await open(data);
    await assertFilled(db, { tasks: 100 });
  });
});

suite("backups and PostgreSQL", { skip: noPostgres || notBuilt, concurrency: 2 }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());
  const flagsOf = (schema: string) => ["--log", server.url, "--log-schema", schema];

  test("restores a local backup into PostgreSQL, and moves the data back in three ways", async () => {
    const [first, data, { schema }] = [await filledBackup(), place(), freshLog(server)];
    const log = flagsOf(schema);
    await succeeds(["restore", first, "--data", data, "--partitions", "8", ...log]);
    await fails(["restore", first, "--data", place(), ...log], /already contains a cluster/, 2);
    const files = [place(), place(), place()] as const;
    {
      await using node = await ServerProcess.start({ data, flags: log, http: anyPort });
      await using db = await connect(node.address);
      await assertFilled(db);
      await db.queue("default").push(large);
      await succeeds(["backup", files[0], "--address", node.address]);
      const readOnlyTemporary = { environment: { TMPDIR: "/proc" } };
      const { stderr } = await succeeds(["backup", files[1], ...log], readOnlyTemporary);
      assert.match(stderr, /warning: documents are not stored in the database/);
    }
    await succeeds(["backup", files[2], "--data", data, ...log]);
    for (const file of [files[0], files[2]]) await assertRestores(file, { tasks: 4 });
    const other = place();
    const { stdout } = await succeeds(["restore", files[1], "--data", other]);
    assert.match(stdout, /: 8 partitions/);
    assert.match(stdout, /will run again\.\nA run or child run .* gets new idempotency keys/);
    await using folder = await open(other);
    await assertFilled(folder, { documents: false, tasks: 4 });
    // An instance with an empty data directory loads everything from the database.
    await using db = await open(place(), {
      log: server.url,
      logSchema: schema,
      logger: silentLogger,
    });
    await assertFilled(db, { documents: false, tasks: 4 });
  });

  test("two restores into PostgreSQL share no task id and no document source", async () => {
    const file = await filledBackup();
    const seen: unknown[] = [];
    for (const { schema } of [freshLog(server), freshLog(server)]) {
      const data = place();
      await succeeds(["restore", file, "--data", data, ...flagsOf(schema)]);
      const flags = [...flagsOf(schema), "--name", "same", "--document-keep", "disk"];
      await using node = await ServerProcess.start({ data, flags });
      await using db = await connect(node.address);
      seen.push((await db.queue("default").push(large)).task);
      seen.push((await db.document("notes").patch(add("/b", 2))).source);
    }
    assert.equal(new Set(seen).size, 4, JSON.stringify(seen));
  });

  test("a backup follows TRUBA_LOG to its node or database, unless an address is given", async () => {
    const [data, { schema }] = [place(), freshLog(server)];
    await succeeds(["restore", await filledBackup(), "--data", data, ...flagsOf(schema)]);
    await using own = await ServerProcess.start({ data, flags: flagsOf(schema) });
    await using other = await ServerProcess.start();
    const log = { TRUBA_LOG: server.url, TRUBA_LOG_SCHEMA: schema, TRUBA_LISTEN: other.address };
    for (const [words, variables, summary] of [
      [[], {}, /0 documents, 1 record, 3 tasks/],
      [[], { TRUBA_LISTEN: own.address }, /1 document, 1 record, 3 tasks/],
      [["--address", other.address], {}, /0 records, 0 tasks/],
      [[], { TRUBA_ADDRESS: other.address }, /0 records, 0 tasks/],
    ] as const) {
      const environment = { ...log, ...variables };
      assert.match(
        (await succeeds(["backup", place(), ...words], { environment })).stdout,
        summary,
      );
    }
  });

  test("a rejected or killed restore leaves the database unchanged", async () => {
    const bytes = fs.readFileSync(await filledBackup(100));
    const [file, data, { schema }] = [place(), place(), freshLog(server)];
    const words = ["--data", data, ...flagsOf(schema)];
    const tables = `SELECT count(*) FROM pg_tables WHERE schemaname = '${schema}'`;
    fs.writeFileSync(file, bytes.subarray(0, -1));
    await fails(["restore", file, ...words], /is truncated/);
    await fails(["backup", place(), ...flagsOf(schema)], /contains no Truba log/);
    fs.writeFileSync(file, bytes);
    // Counts locks on schemas that other transactions cannot see yet.
    const uncommitted =
      "SELECT count(*) FROM pg_locks WHERE classid = 'pg_namespace'::regclass AND objid NOT IN (SELECT oid FROM pg_namespace)";
    await using restore = begin(["restore", file, ...words]);
    while (restore.child.exitCode === null && (await server.sql(uncommitted)) === "0");
    await restore.end("SIGKILL");
    const isCommitted = (await server.sql(tables)) !== "0";
    if (!fs.existsSync(join(data, "node.json"))) await succeeds(["restore", file, ...words]);
    else assert.ok(isCommitted);
    await using node = await ServerProcess.start({ data, flags: flagsOf(schema) });
    await using db = await connect(node.address);
    await assertFilled(db, { tasks: 100 });
  });
});
