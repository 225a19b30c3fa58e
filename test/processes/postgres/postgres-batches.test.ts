/** A batch handler that inserts its tasks into a table of a real PostgreSQL. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { Pool } from "pg";
import { json, open } from "../../../src/index.ts";
import { eventually, pluck } from "../../support/checks.ts";
import { PostgresServer, noPostgres, urlOf } from "../../support/postgres/postgres-server.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const rowsCount = 100_000;
const size = 500;

suite("Q102, Q103: rows in batches", { skip: noPostgres }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  /** The table refuses a negative number. */
  async function insertAll(table: string, valueOf: (index: number) => number) {
    using folder = new TemporaryDirectory();
    await using db = await open(folder.path);
    const pool = new Pool({ connectionString: urlOf([server.port]) });
    await pool.query(`CREATE TABLE ${table} (value int CHECK (value >= 0))`);
    const rows = db.queue("rows", { schema: json<number>(), maxDeliveries: 3 });
    await rows.create();
    for (let from = 0; from < rowsCount; from += 5_000)
      await rows.pushMany(Array.from({ length: 5_000 }, (_, at) => valueOf(from + at)));
    let insertsCount = 0;
    const worker = rows.workBatches({ size, wait: "100ms", onError() {} }, (tasks) => {
      insertsCount++;
      return pool.query(`INSERT INTO ${table} SELECT unnest($1::int[])`, [pluck(tasks, "value")]);
    });
    const isDrained = async (): Promise<boolean> => {
      const { waiting, delayed, leased } = await rows.count();
      return waiting + delayed + leased === 0;
    };
    await eventually(isDrained, () => "all rows are handled", 120_000);
    await worker.stop();
    await pool.end();
    const stored = await server.sql(
      `SELECT count(*) || ' ' || count(DISTINCT value) FROM ${table}`,
    );
    return { insertsCount, stored, dead: pluck(await rows.peek({ state: "dead" }), "value") };
  }

  test("100,000 rows need about 200 inserts", async (t) => {
    const { insertsCount, stored, dead } = await insertAll("good", (index) => index);
    t.diagnostic(`${insertsCount} inserts`);
    assert.deepEqual([stored, dead], [`${rowsCount} ${rowsCount}`, []]);
    assert.ok(insertsCount <= (1.1 * rowsCount) / size, `${insertsCount} inserts`);
  });

  test("with one bad row among them, only its task is dead", async (t) => {
    const { insertsCount, stored, dead } = await insertAll("mixed", (at) => (at === 777 ? -1 : at));
    t.diagnostic(`${insertsCount} inserts`);
    assert.deepEqual([stored, dead], [`${rowsCount - 1} ${rowsCount - 1}`, [-1]]);
  });
});
