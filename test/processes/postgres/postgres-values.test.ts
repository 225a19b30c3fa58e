/** Values that stay in PostgreSQL. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { queue } from "../../../src/index.ts";
import { migrationScript } from "../../../src/postgres/migration.ts";
import { bytesOf, restored } from "../../node/backup/backup-world.ts";
import { eventually } from "../../support/checks.ts";
import { upTo } from "../../support/numbered.ts";
import {
  type Instance,
  type Log,
  freshLog,
  instance,
  restoreInto,
} from "../../support/postgres/instances.ts";
import {
  PostgresServer,
  noPooler,
  noPostgres,
  urlOf,
} from "../../support/postgres/postgres-server.ts";
import { valueOf } from "../../values/value-world.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";

const valueBytes = 10_000;
const all = upTo(200);
const databaseCheckpointBytes = 100_000;

const uncached = { partitions: 4, values: { minBytes: 1_000, cacheBytes: 0 } };

const place = (n: number) =>
  `position('\\x${valueOf(n, valueBytes).toString("hex", 0, 32)}' IN batch)`;

async function set({ db }: Instance, numbers: readonly number[]): Promise<void> {
  for (let at = 0; at < numbers.length; at += 10) {
    const batch = numbers.slice(at, at + 10);
    await Promise.all(batch.map((n) => db.records().set(`k${n}`, valueOf(n, valueBytes))));
  }
}

async function remove({ db }: Instance, numbers: readonly number[]): Promise<void> {
  await Promise.all(numbers.map((number) => db.records().delete(`k${number}`)));
}

async function assertValues({ db }: Instance, numbers: readonly number[]): Promise<void> {
  const found = await Promise.all(numbers.map((number) => db.records().get(`k${number}`)));
  for (const [at, number] of numbers.entries())
    assert.ok(valueOf(number, valueBytes).equals(must(found[at]).bytes()), `record ${number}`);
}

describe("values in PostgreSQL", { skip: noPostgres }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  const bytesIn = async ({ schema }: Log, table: string, column = "piece") =>
    Number(await server.sql(`SELECT coalesce(sum(length(${column})), 0) FROM ${schema}.${table}`));
  const untilEntriesAreGone = ({ schema }: Log, last: number) =>
    server.until(
      `SELECT min(position) > ${last} AND sum(length(batch)) < ${4 * databaseCheckpointBytes}
        FROM ${schema}.entries WHERE position > 0`,
      "true",
    );

  /**
   * Moves the trim position past all entries so far, and resolves with the last of them. That takes
   * two stored checkpoints, because the log keeps every entry from the previous checkpoint on.
   */
  async function trimLog({ db, node }: Instance, { schema }: Log): Promise<number> {
    const partition = must(node.partitions[0]);
    const last = partition.position;
    for (const step of ["previous", "newest"]) {
      await db.records().set("checkpoint", step);
      const isStored = `SELECT position >= ${partition.position} FROM ${schema}.checkpoints`;
      await eventually(async () => {
        // A call may join a checkpoint that began before the write.
        await node.checkpoint();
        return (await server.sql(isStored)) === "true";
      });
    }
    return last;
  }

  /** The first instance has written all records, in entries up to `last`, and has trimmed them. */
  const withRecords = (
    title: string,
    body: (first: Instance, log: Log, last: number) => Promise<void>,
  ) =>
    test(title, () =>
      withLimits({ databaseCheckpointBytes, databaseCompactionCount: 4 }, async () => {
        const log = freshLog(server);
        await using first = await instance(log);
        await set(first, all);
        await body(first, log, await trimLog(first, log));
      }),
    );

  test("P8: deleting a queue frees its kept tasks, and a large table is vacuumed", () =>
    withLimits({ databaseCheckpointBytes, databaseVacuumMaxBytes: 0 }, async () => {
      const log = freshLog(server);
      await using first = await instance(log);
      const scans = first.db.queue(queue("scans", { keepValues: true, keep: "7d" }));
      await scans.create();
      for (const number of upTo(10)) await scans.push(valueOf(number, databaseCheckpointBytes));
      for (const _ of upTo(10)) await must(await scans.pop()).ack();
      const last = await trimLog(first, log);
      await scans.delete();
      await trimLog(first, log);
      await untilEntriesAreGone(log, last);
      await server.until(
        `SELECT pg_stat_get_vacuum_count('${log.schema}.pieces'::regclass) > 0`,
        "true",
      );
    }));

  test("a role with only two connections still vacuums a table of medium size", () =>
    withLimits({ databaseVacuumMaxBytes: 0 }, async () => {
      const { url, schema } = freshLog(server);
      await server.sql(`CREATE ROLE ${schema} LOGIN CONNECTION LIMIT 2`);
      await server.sql(`CREATE SCHEMA AUTHORIZATION ${schema}`);
      const log = { url: url.replace("postgres@", `${schema}@`), schema };
      await using first = await instance(log);
      const isVacuumed = `SELECT pg_stat_get_vacuum_count('${schema}.runs'::regclass) > 0`;
      await eventually(async () => {
        await trimLog(first, log);
        return (await server.sql(isVacuumed)) === "true";
      });
    }));

  withRecords("an instance with an empty folder loads only rows", async (_, log) => {
    const files = new MemoryFileSystem();
    await using second = await instance(log, { files });
    const { liveBytes, readBytes } = second.node.values.status;
    assert.deepEqual([liveBytes, readBytes], [all.length * valueBytes, 0]);
    assert.ok((await bytesIn(log, "runs")) < liveBytes / 10);
    await assertValues(second, all);
    assert.doesNotMatch(files.listSync("data/wal").join(), /val|pack|catalog/);
  });

  withRecords(
    "P8: deletions alone free the entries, and survivors become pieces",
    async (first, log, last) => {
      const kept = all.filter((number) => number % 10 === 5);
      await remove(
        first,
        all.filter((number) => !kept.includes(number)),
      );
      await untilEntriesAreGone(log, last);
      assert.ok((await bytesIn(log, "pieces")) > (kept.length * valueBytes) / 2);
      await using second = await instance(log);
      await assertValues(second, kept);
      await remove(second, kept);
      await server.until(`SELECT count(*) FROM ${log.schema}.pieces`, "0");
    },
  );

  withRecords(
    "a slow backup at another instance keeps the values that die meanwhile",
    async (first, log, last) => {
      await using second = await instance(log);
      const stream = second.node.backups.stream();
      const start = must((await stream.next()).value ?? undefined);
      await remove(first, all);
      await set(
        first,
        upTo(30).map(() => 1_000),
      );
      await trimLog(first, log);
      await sleep(3_000);
      await using copy = await restored(Buffer.concat([start, await bytesOf(stream)]));
      for (const n of all)
        assert.deepEqual(
          (await copy.call("record.get", { key: `k${n}` })).value,
          valueOf(n, valueBytes),
        );
      await untilEntriesAreGone(log, last);
    },
  );

  withRecords("a restore fills pieces, also in a split, and they are compacted", async (first) => {
    const log = freshLog(server);
    await restoreInto(log, { chunks: first.node.backups.stream(), partitions: 2 });
    assert.equal(await bytesIn(log, "pieces"), all.length * valueBytes);
    await using copy = await instance(log, { partitions: 2 });
    await assertValues(copy, all);
    await remove(copy, all);
    await eventually(async () => (await bytesIn(log, "pieces")) <= 2 * databaseCheckpointBytes);
  });

  withRecords("bundled tasks keep their payloads when the entries are compacted", (first, log) =>
    withLimits({ bundleAfterTasks: 0, bundleMaxTasks: 4 }, async () => {
      const payloads = upTo(12).map((number) => valueOf(number));
      for (const payload of payloads)
        await Promise.all([first.db.queue("default").push(payload), set(first, upTo(10))]);
      const last = await trimLog(first, log);
      await remove(first, all);
      await untilEntriesAreGone(log, last);
      await using second = await instance(log);
      assert.equal(second.node.values.status.liveBytes, 12_000);
      for (const payload of payloads)
        assert.ok(payload.equals(must(await second.db.queue("default").pop()).bytes()));
    }),
  );

  withRecords("P7: a changed or deleted entry damages only its own values", async (_, log) => {
    await server.sql(`UPDATE ${log.schema}.entries SET batch = overlay(batch PLACING '????' FROM ${place(5)})
      WHERE ${place(5)} > 0; DELETE FROM ${log.schema}.entries WHERE ${place(15)} > 0`);
    await using second = await instance(log);
    const records = second.db.records();
    await assert.rejects(records.get("k5"), {
      code: "DATADAMAGED",
      message: /"k5".*entry \d+.*mismatch/,
    });
    await assert.rejects(records.get("k15"), { code: "DATADAMAGED", message: /is missing/ });
    await assertValues(second, [4, 6, 25]);
    assert.equal(second.node.values.status.damaged, 2);
    await assert.rejects(bytesOf(second.node.backups.stream()), /the backup is incomplete/);
  });

  withRecords(
    "P7: a bad page delays only its own values, and is damage if it lasts",
    async (_, { schema }) => {
      const bad = await server.sql(`SELECT position FROM ${schema}.entries WHERE ${place(5)} > 0`);
      await server.sql(`CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA ${schema} TO reader;
      GRANT ALL ON ALL TABLES IN SCHEMA ${schema} TO reader;
      GRANT ALL ON ALL SEQUENCES IN SCHEMA ${schema} TO reader`);
      await using second = await instance({ schema, url: urlOf([server.port], "reader") });
      await server.sql(`CREATE FUNCTION ${schema}.readable(at bigint) RETURNS boolean LANGUAGE plpgsql AS $$
      BEGIN
        IF at = ${bad} AND current_query() LIKE '%pieces%ORDINALITY%' THEN
          RAISE io_error USING MESSAGE = 'could not read block';
        END IF;
        RETURN true;
      END $$;
      ALTER TABLE ${schema}.entries ENABLE ROW LEVEL SECURITY;
      CREATE POLICY page ON ${schema}.entries USING (${schema}.readable(position))`);
      const { requests, values } = second.node;
      const get = () => requests.call("record.get", { key: "k5" }, { owner: requests.openOwner() });
      await Promise.all([
        assert.rejects(get(), { code: "NOQUORUM", message: /"k5".*could not read block/ }),
        assertValues(second, [25, 35, 45]),
      ]);
      assert.deepEqual([values.status.unreadable, values.status.damaged], [1, 0]);
      await withLimits(
        { valueUnreadableMaxMs: 1, valueRetryMs: 1, valueLostRetryMs: 1 },
        async () => {
          await eventually(async () => values.status.damaged === 1);
          await assert.rejects(get(), { code: "DATADAMAGED" });
          await server.sql(`ALTER TABLE ${schema}.entries DISABLE ROW LEVEL SECURITY`);
          await eventually(async () => values.status.damaged === 0);
        },
      );
      await assertValues(second, [5]);
    },
  );

  withRecords(
    "a role that may have only two connections still reads values",
    async (_, { schema }) => {
      await server.sql(`CREATE ROLE two LOGIN CONNECTION LIMIT 2; GRANT USAGE ON SCHEMA ${schema} TO two;
      GRANT ALL ON ALL TABLES IN SCHEMA ${schema} TO two;
      GRANT ALL ON ALL SEQUENCES IN SCHEMA ${schema} TO two`);
      await using second = await instance({ schema, url: urlOf([server.port], "two") });
      await assertValues(second, all);
    },
  );

  test("partitions share a query, which pg_stat_statements lists once", async () => {
    await using counting = await PostgresServer.create();
    await counting.sql("ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements");
    await counting.stop();
    await counting.start();
    await counting.sql("CREATE EXTENSION pg_stat_statements");
    await using it = await instance(freshLog(counting), uncached);
    await set(it, upTo(30));
    for (const count of [10, 20, 30]) await assertValues(it, upTo(count));
    const calls = `SELECT string_agg(calls::text, ' ') FROM pg_stat_statements
      WHERE query LIKE '%pieces%ORDINALITY%'`;
    assert.equal(await counting.sql(calls), "3");
  });

  test("instances read values through a pooler", { skip: noPooler }, async () => {
    await using pooler = await server.pooler();
    const log = { ...freshLog(server), url: pooler.url };
    await using first = await instance(log, uncached);
    await using second = await instance(log, uncached);
    await set(first, all);
    await Promise.all([assertValues(first, all), assertValues(second, all.toReversed())]);
    assert.equal(second.node.values.status.readBytes, all.length * valueBytes);
  });

  test("a partition whose reads fail holds up neither other reads nor writes", async () => {
    const { url, schema } = freshLog(server);
    await server.sql(`CREATE ROLE ${schema} LOGIN; CREATE SCHEMA AUTHORIZATION ${schema}`);
    await using it = await instance(
      { url: url.replace("postgres@", `${schema}@`), schema },
      uncached,
    );
    await set(it, upTo(10));
    const logs = await Promise.all(
      upTo(10).map((n) => server.sql(`SELECT log FROM ${schema}.entries WHERE ${place(n)} > 0`)),
    );
    await server.sql(`ALTER TABLE ${schema}.entries ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
      CREATE POLICY failing ON ${schema}.entries USING (
        1 / (log <> 0 OR current_query() NOT LIKE '%pieces%ORDINALITY%')::int = 1)`);
    // The first query begins with the failing partition.
    const failing = assertValues(it, [logs.indexOf("0")]);
    await assertValues(
      it,
      upTo(10).filter((n) => logs[n] !== "0"),
    );
    assert.match(it.said.join(), /division by zero/);
    await set(it, [10]);
    await server.sql(`ALTER TABLE ${schema}.entries DISABLE ROW LEVEL SECURITY`);
    await failing;
  });

  test("truba verify does not look for them in the folder", { skip: notBuilt }, async () => {
    const { url, schema } = freshLog(server);
    await using node = await ServerProcess.start({ flags: ["--log", url, "--log-schema", schema] });
    using client = await node.connect();
    await client.call("SET", "key", "x".repeat(1_000));
    // A backup writes checkpoints.
    assert.equal((await run(["backup", "-", "--address", node.address])).code, 0);
    await node.end("SIGTERM");
    assert.match((await run(["verify", "--data", node.data])).stdout, /No damage found/);
  });

  test("while values cannot be read, a query fails and a task returns uncounted", async () => {
    const log = freshLog(server);
    await using it = await instance(log, { values: { minBytes: 1, cacheBytes: 0 } });
    const { requests } = it.node;
    const context = { owner: requests.openOwner() };
    await it.db.queue("default").push("payload");
    await set(it, [1]);
    await server.sql(`ALTER TABLE ${log.schema}.pieces RENAME piece TO away`);
    const popping = requests.call("queue.pop", { queue: "default" }, context);
    await assert.rejects(requests.call("record.get", { key: "k1" }, context), { code: "NOQUORUM" });
    assert.deepEqual((await popping).tasks, []);
    await server.sql(`ALTER TABLE ${log.schema}.pieces RENAME away TO piece`);
    const { tasks } = await requests.call(
      "queue.pop",
      { queue: "default", waitMs: 60_000 },
      context,
    );
    assert.deepEqual([String(tasks[0]?.payload), tasks[0]?.deliveries], ["payload", 1]);
  });

  test("without the privileges for pieces, values stay in memory and a warning names the remedy", async () => {
    const { schema } = freshLog(server);
    await server.sql(migrationScript({ schema, role: "" }));
    await server.sql(`CREATE ROLE old LOGIN; GRANT USAGE ON SCHEMA ${schema} TO old;
      GRANT ALL ON ALL TABLES IN SCHEMA ${schema} TO old; REVOKE ALL ON ${schema}.pieces FROM old;
      GRANT ALL ON ALL SEQUENCES IN SCHEMA ${schema} TO old`);
    await using it = await instance({ schema, url: urlOf([server.port], "old") });
    await sleep(1_500);
    await set(it, [1]);
    assert.equal(it.node.values.status.liveBytes, 0);
    assert.match(it.said.join(), /large values stay in memory.*truba log init/);
  });
});
