/** Restores dumps with PostgreSQL's own tools while instances are running. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "pg";
import { shop } from "../../contract/log-database.ts";
import { eventually } from "../../support/checks.ts";
import {
  type Instance,
  type Log,
  freshLog,
  instance,
  databaseOf,
} from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/operations/engines.md

/** If set, every restore pauses this many seconds after each statement. */
const pauseSeconds = process.env["TRUBA_TEST_RESTORE_PAUSE"];

let server: PostgresServer;

/** Stores a checkpoint of three tasks, pushes a fourth, and dumps the schema. */
async function dump({ db, node }: Instance, { schema }: Log): Promise<void> {
  await db.queue("default").pushMany([1, 2, 3].map(() => randomBytes(5_000)));
  await node.checkpoint();
  await server.until(`SELECT min(position) FROM ${schema}.entries WHERE position >= 0`, "1");
  await db.queue("default").push("in an entry");
  await server.tool("pg_dump", `-Fc -n ${schema} -f ${schema}.dump ${server.url}`);
}

/** The statements that `pg_restore` would run. */
async function statementsOf({ schema }: Log, flags: string): Promise<string[]> {
  await server.tool("pg_restore", `${flags} -f ${schema}.sql ${schema}.dump`);
  const script = readFileSync(join(server.folder, `${schema}.sql`), "utf8");
  // Remove psql's guard against backslash commands, because it spans the whole script.
  return script.replace(/^\\(un)?restrict .*/gm, "").split(/^(?=(?:ALTER|COPY|CREATE|DROP) )/m);
}

async function psql({ schema }: Log, script: string, flags = "-X"): Promise<void> {
  writeFileSync(join(server.folder, `${schema}.psql`), script);
  await server.tool("psql", `${flags} -v ON_ERROR_STOP=1 -f ${schema}.psql ${server.url}`);
}

/** Returns the seconds to pause after a statement. An instance retries every half second. */
function pause(statement: string): string {
  return pauseSeconds ?? (/^COPY \S+(entries|nodes)/.test(statement) ? "1" : "0.02");
}

/** Pushes tasks and stores checkpoints until the result is disposed of. */
function load({ db, node }: Instance): AsyncDisposable {
  const stop = new AbortController();
  const done = (async () => {
    for (; !stop.signal.aborted; await sleep(20)) {
      const pushed = db.queue("load").push(randomBytes(1_000));
      await pushed.then(() => node.checkpoint()).catch(() => {});
    }
  })();
  return { [Symbol.asyncDispose]: () => (stop.abort(), done) };
}

async function hasTheDump({ db }: Instance): Promise<void> {
  const count = () => db.queue("default").count();
  await eventually(
    async () => (await count().catch(() => undefined))?.waiting === 4,
    () => "an instance never gets the restored state",
  );
}

suite("restoring a schema dump", { skip: noPostgres, concurrency: true }, () => {
  before(async () => {
    server = await PostgresServer.create();
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
  });

  for (const [way, restoreFlags, psqlFlags] of [
    ["with --clean", "--clean", "-X"],
    ["with --clean in one transaction", "--clean", "-1X"],
    ["after DROP SCHEMA", "--no-comments", "-X"],
  ] as const) {
    test(`a restore ${way} succeeds under load, and the instances adopt its state`, async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await using b = await instance(log);
      await a.db.queue("load").create();
      await dump(a, log);
      await a.db.queue("default").push("after the dump");
      const statements = await statementsOf(log, restoreFlags);
      if (restoreFlags !== "--clean") statements.unshift(`DROP SCHEMA ${log.schema} CASCADE;\n`);
      {
        await using _a = load(a);
        await using _b = load(b);
        const paused = statements.map((text) => `${text}SELECT pg_sleep(${pause(text)});\n`);
        await psql(log, paused.join(""), psqlFlags);
      }
      await using fresh = await instance(log);
      for (const each of [a, b, fresh]) await hasTheDump(each);
    });
  }

  test("the manual's command restores a dump whether or not the schema exists", async () => {
    const page = readFileSync(join(repository, "docs/operations/engines.md"), "utf8");
    const flags = /^pg_restore (.*) -d appdb/m.exec(page)?.[1];
    const log = freshLog(server);
    {
      await using a = await instance(log);
      await dump(a, log);
    }
    await server.sql(`DROP SCHEMA ${log.schema} CASCADE`);
    for (let round = 0; round < 2; round++) {
      await server.tool("pg_restore", `${flags} -d ${server.url} ${log.schema}.dump`);
      await using restored = await instance(log);
      await hasTheDump(restored);
    }
  });

  test("calls and starts between two statements of a restore fail without disturbing it", async (t) => {
    const log = freshLog(server);
    {
      await using a = await instance(log);
      await dump(a, log);
    }
    const databases = Array.from({ length: 3 }, () => databaseOf(log));
    t.after(() => databases.forEach((database) => database.close()));
    const statements = await statementsOf(log, "--clean");
    const firstRows = statements.findIndex((text) => text.startsWith("COPY"));
    const lastKey = statements.findLastIndex((text) => text.includes("PRIMARY KEY"));
    const [first] = databases;
    await Promise.all(databases.map((database) => database.open(shop)));
    const key = (await first?.checkpoints.checkpoint(0))?.files[0]?.key ?? "";
    const place = { log: 0, key, offset: 0 };
    // These connections see nothing of the restore until its tables exist.
    await psql(log, statements.slice(0, firstRows).join(""));
    for (const [at, text] of statements.slice(firstRows, lastKey + 1).entries()) {
      const calls = databases.map(({ checkpoints }, n) => {
        if (n === 0) return checkpoints.writePiece(place, Buffer.of(1));
        return n === 1 ? checkpoints.readPiece(place) : checkpoints.checkpoint(0);
      });
      await Promise.all(calls.map((call) => assert.rejects(call, `before statement ${at}`)));
      await assert.rejects(instance(log), { code: "NOQUORUM", message: /is incomplete/ });
      await psql(log, text);
    }
    await using fresh = await instance(log);
    await hasTheDump(fresh);
  });

  test("a start fails while a restore locks the tables, and leaves no connection waiting", async () => {
    const log = freshLog(server);
    await (await instance(log)).db.close();
    const restore = new Client(server.url);
    await restore.connect();
    try {
      await restore.query(`BEGIN; LOCK ${log.schema}.entries`);
      await assert.rejects(instance(log), { code: "NOQUORUM", message: /has locked the tables/ });
      await restore.query(`LOCK ${log.schema}.cluster NOWAIT`);
    } finally {
      await restore.end();
    }
  });

  test("a finished restore that lacks checkpoint data is reported as DATADAMAGED", async () => {
    const log = freshLog(server);
    await using a = await instance(log);
    await dump(a, log);
    await server.sql(`DELETE FROM ${log.schema}.runs`);
    await assert.rejects(instance(log), { code: "DATADAMAGED" });
  });
});
