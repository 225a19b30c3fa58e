/** Backups hold each committed push exactly once, whatever happens to its row meanwhile. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { queue } from "../../../src/index.ts";
import { BackupReader } from "../../../src/node/backup/backup-reader.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { readPostgresAddress } from "../../../src/postgres/address.ts";
import { PostgresImport } from "../../../src/postgres/postgres-import.ts";
import { bytesOf, environmentOf, restored } from "../../node/backup/backup-world.ts";
import { payloadsOf } from "../../node/requests/requests-world.ts";
import { eventually } from "../../support/checks.ts";
import { numerals } from "../../support/numbered.ts";
import { type Instance, type Log, freshLog, instance } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres, sql, urlOf } from "../../support/postgres/postgres-server.ts";
import { begun, committed, untilRows } from "../../support/postgres/transactions.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

function pushNumbers({ url, schema }: Log, name: string, count: number): Promise<string> {
  const each = `FROM generate_series(0, ${count - 1}) n`;
  return sql(url, `SELECT ${schema}.push('${name}', n::text) ${each}`);
}

function backupOf({ node }: Instance): Promise<Buffer> {
  return bytesOf(node.backups.stream());
}

function rowsIn(backup: Buffer): number {
  const reader = new BackupReader();
  reader.push(backup);
  return reader.end().inboxRows;
}

/** Restores the backup into the built-in log, and returns the payloads in these queues. */
async function restoredTexts(backup: Buffer, ...queues: string[]): Promise<string[]> {
  await using world = await restored(backup);
  const texts: string[] = [];
  for (const name of queues) {
    const { tasks } = await world.call("queue.peek", { queue: name, count: 1_000 });
    texts.push(...payloadsOf(tasks));
  }
  return texts;
}

async function restoreInto({ url, schema }: Log, backup: Buffer): Promise<void> {
  const address = readPostgresAddress(url);
  assert.ok("urls" in address);
  const [clock, files] = [new SystemClock(), new MemoryFileSystem()];
  const database = new PostgresImport({ address, schema }, clock);
  files.makeDirectorySync("data");
  const options = { chunks: [backup], directory: "data", database };
  await restoreBackup(environmentOf({ clock, files }), options).finally(() => database.close());
}

/** Runs `work` between the next backup's first read of the inbox and its cuts. */
function afterFirstPage({ node }: Instance, work: () => Promise<unknown>): void {
  const inbox = must(node.inbox);
  const page = must(inbox.page?.bind(inbox));
  inbox.page = async (number) => {
    inbox.page = page;
    const found = await page(number);
    await work();
    return found;
  };
}

describe("backups of an inbox", { skip: noPostgres, concurrency: 4 }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  /** Starts an instance with five refused inbox rows, whose queue `later` does not exist. */
  async function withRefused(): Promise<Instance & { log: Log }> {
    const log = freshLog(server);
    const made = await instance(log);
    await pushNumbers(log, "later", 5);
    await untilRows(log, 5, "error IS NOT NULL");
    return { ...made, log };
  }

  test("a backup omits inbox rows that are accepted between its read and its cut", async () => {
    await using it = await withRefused();
    afterFirstPage(it, async () => {
      await it.db.queue("later").create();
      await untilRows(it.log, 0);
    });
    assert.deepEqual(await restoredTexts(await backupOf(it), "later"), numerals(5));
  });

  test("a backup keeps inbox rows that are accepted while its cut is written", async () => {
    await using it = await withRefused();
    const { checkpointer } = must(it.node.partitions[0]);
    const exportAt = checkpointer.exportAt.bind(checkpointer);
    checkpointer.exportAt = async (given) => {
      const exported = await exportAt(given);
      await it.db.queue("later").create();
      await untilRows(it.log, 0);
      return exported;
    };
    assert.equal(rowsIn(await backupOf(it)), 5);
  });

  test("a backup keeps a claimed but unsettled row only if its push was refused", async () => {
    const log = freshLog(server);
    await using it = await instance(log);
    await it.db.queue("jobs").create();
    await server.sql(`CREATE FUNCTION ${log.schema}.skip() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER unsettled BEFORE DELETE OR UPDATE OF error ON ${log.schema}.inbox
        FOR EACH ROW EXECUTE FUNCTION ${log.schema}.skip()`);
    await committed(server, async (tx) => {
      for (const text of numerals(3))
        for (const name of ["jobs", "later"]) await it.db.queue(name).push(text, { tx });
    });
    await untilRows(log, 6, "position IS NOT NULL");
    await it.db.queue("later").create();
    const texts = await restoredTexts(await backupOf(it), "jobs", "later");
    assert.deepEqual(texts, [...numerals(3), ...numerals(3)]);
  });

  test("each push is restored once when another instance drains the inbox during the backup", async () => {
    const log = freshLog(server);
    await using drainer = await instance(log, { partitions: 4 });
    await using it = await instance(log, { partitions: 4 });
    const queues = ["a", "b", "c", "d", "e", "f", "g", "h"];
    for (const name of queues) await drainer.db.queue(name).create();
    await using client = await begun(server);
    await client.query("COMMIT");
    const load = { committed: 0, isOver: false };
    const pushing = (async () => {
      for (; !load.isOver && load.committed < 7_900; load.committed += 8)
        await client.query(`SELECT ${log.schema}.push(chr(97 + n), (${load.committed} + n)::text)
          FROM generate_series(0, 7) n`);
    })();
    const backups: { backup: Buffer; count: number }[] = [];
    try {
      await eventually(() => load.committed > 0);
      while (backups.length < 6)
        backups.push({ count: load.committed, backup: await backupOf(it) });
    } finally {
      load.isOver = true;
      await pushing;
    }
    for (const { backup, count } of backups) {
      const found = (await restoredTexts(backup, ...queues)).map(Number).sort((a, b) => a - b);
      assert.equal(new Set(found).size, found.length);
      assert.deepEqual(found.slice(0, count).map(String), numerals(count));
    }
  });

  test("a failover while the inbox is read fails the backup, and the next backup succeeds", async () => {
    await using primary = await PostgresServer.create();
    await using standby = await primary.standby();
    const { schema } = freshLog(primary);
    await using it = await instance({ url: urlOf([primary.port, standby.port]), schema });
    await pushNumbers({ url: primary.url, schema }, "later", 5);
    await untilRows({ url: primary.url, schema }, 5, "error IS NOT NULL");
    const { log } = must(it.node.partitions[0]);
    afterFirstPage(it, async () => {
      const { term } = log.status();
      // A clean stop loses no entry, so the node keeps its state.
      await primary.stop();
      await standby.sql("SELECT pg_promote()");
      await eventually(() => log.leadingTerm > term);
    });
    await assert.rejects(backupOf(it), {
      code: "STOPPED",
      message: /reconnected .* retry the backup/,
    });
    assert.equal(rowsIn(await backupOf(it)), 5);
  });

  test("a restore into PostgreSQL brings back all pages of rows, in order and unclaimed", async () => {
    const [log, target] = [freshLog(server), freshLog(server)];
    await using it = await instance(log);
    const count = limits.backupInboxPageMaxCount + 10;
    await pushNumbers(log, "jobs", count);
    await server.sql(`SELECT ${log.schema}.push('jobs', repeat('é', 524288), priority => 7);
      INSERT INTO ${log.schema}.inbox (id, verb, target, options, payload, error) VALUES
        (gen_random_uuid(), 'session.new', 'k"\\é', '{ "tag": "\\u0000" }', NULL, 'NOKIND k'),
        (gen_random_uuid(), 'queue.push', 'NULL', '{}', '', NULL)`);
    await untilRows(log, count + 3, "error IS NOT NULL");
    await restoreInto(target, await backupOf(it));
    const contents = ({ schema }: Log, which: string): Promise<string> =>
      server.sql(`SELECT count(*) || md5(string_agg((id, verb, target, options, payload)::text, ''
        ORDER BY number)) FROM ${schema}.inbox WHERE ${which}`);
    assert.equal(await contents(target, "position IS NULL"), await contents(log, "true"));
    await using next = await instance(target);
    await next.db.queue(queue("jobs", { priorities: "any" })).create();
    await untilRows(target, 2);
    assert.equal((await next.db.queue("jobs").count()).waiting, count + 1);
  });

  test("a refused workflow start is restored as a row, and starts its run once the id is free", async () => {
    const [log, target] = [freshLog(server), freshLog(server)];
    await using it = await instance(log);
    const orders = it.db.workflows("order");
    await orders.start("old", { id: "a" });
    await committed(server, (tx) => orders.start("new", { tx, id: "a" }));
    await untilRows(log, 1, "error IS NOT NULL");
    const backup = await backupOf(it);
    await using own = await restored(backup);
    assert.equal((await own.call("workflow.get", { workflow: "order", id: "a" })).input, '"old"');
    await restoreInto(target, backup);
    await using next = await instance(target);
    await next.db.workflows("order").remove("a");
    await untilRows(target, 0);
    assert.equal((await next.db.workflows("order").get("a")).input, "new");
  });

  test("a role without rights to the inbox can neither back it up nor restore it", async () => {
    await using it = await withRefused();
    const backup = await backupOf(it);
    const { schema } = it.log;
    await it.db.close();
    await server.sql(`CREATE ROLE limited LOGIN; GRANT USAGE ON SCHEMA ${schema} TO limited;
      GRANT ALL ON ALL TABLES IN SCHEMA ${schema} TO limited;
      GRANT ALL ON ALL SEQUENCES IN SCHEMA ${schema} TO limited;
      REVOKE ALL ON ${schema}.inbox FROM limited`);
    const log = { url: urlOf([server.port], "limited"), schema };
    {
      await using limited = await instance(log);
      await assert.rejects(backupOf(limited), {
        code: "BADCONFIG",
        message: /has no privilege to read it/,
      });
      await server.sql(`DROP TABLE ${schema}.inbox`);
      assert.equal(rowsIn(await backupOf(limited)), 0);
    }
    await server.sql(
      `TRUNCATE ${schema}.cluster, ${schema}.entries, ${schema}.checkpoints, ${schema}.runs`,
    );
    const message = /has no inbox that the role may insert into; have the schema owner run/;
    await assert.rejects(restoreInto(log, backup), { code: "BADCONFIG", message });
    assert.equal(await server.sql(`SELECT count(*) FROM ${schema}.cluster`), "0");
  });

  test("a row that is too large for a log entry fails the backup, which reports its number", async () => {
    const log = freshLog(server);
    await using it = await instance(log);
    await server.sql(`INSERT INTO ${log.schema}.inbox (id, verb, target, options, payload) VALUES
      (gen_random_uuid(), 'queue.push', 'q', '{}', repeat('x', ${limits.raftEntryMaxBytes})::bytea)`);
    await assert.rejects(backupOf(it), { code: "TOOLARGE", message: /number 1 has \d+ bytes/ });
  });

  test(
    "backup and restore count the inbox rows, and restore warns of refused ones",
    { skip: notBuilt },
    async () => {
      using directory = new TemporaryDirectory();
      const [file = "", data = ""] = ["file", "data"].map((name) => join(directory.path, name));
      const log = freshLog(server);
      const flags = ["--log", log.url, "--log-schema", log.schema];
      await using stopped = await ServerProcess.start({ flags });
      await stopped.end("SIGTERM");
      await pushNumbers(log, "later", 2);
      const made = await run(["backup", file, "--data", stopped.data, ...flags]);
      assert.match(made.stdout, /0 documents, 2 inbox rows/);
      assert.match((await run(["backup", "verify", file, "--json"])).stdout, /"inboxRows":2/);
      const { code, stderr } = await run(["restore", file, "--data", data]);
      const refused = join(data, "refused-pushes.jsonl");
      assert.equal(code, 0);
      assert.match(stderr, /warning: NOT RESTORED: 2 inbox rows \(2 NOQUEUE\)/);
      assert.ok(stderr.includes(refused));
      await using _ = await ServerProcess.start({ data });
      assert.match(readFileSync(refused, "utf8"), /^(\{"error":"NOQUEUE .*\}\n){2}$/);
    },
  );
});
