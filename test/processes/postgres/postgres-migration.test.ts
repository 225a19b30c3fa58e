/** Schemas of earlier versions, roles with few rights, and starts that must change nothing. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { inboxGrantsSql } from "../../../src/postgres/inbox-schema.ts";
import { migrationScript } from "../../../src/postgres/migration.ts";
import { grantsSql, schemaSql } from "../../../src/postgres/schema.ts";
import { type Instance, type Log, freshLog, instance } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres, sql, urlOf } from "../../support/postgres/postgres-server.ts";
import { committed, untilRows } from "../../support/postgres/transactions.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/guides/transactions.md test/postgres/

const stored = (name: string): string =>
  readFileSync(new URL(`../../postgres/${name}.sql`, import.meta.url), "utf8");

async function texts({ db }: Instance, name = "default"): Promise<string[]> {
  const tasks = await db.queue(name).popMany(10);
  // A task left leased would come back if this instance stalled for `deadAfter`.
  await Promise.all(tasks.map((task) => task.ack()));
  return tasks.map((task) => task.text());
}

/** The one condition that `append` gains. It always holds until a log keeps entries for values. */
function withoutTrimCheck(text: string): string {
  return text.replace(/\s+AND seen >= coalesce\(\(SELECT mark .* position = -1\), 0\);/, ";");
}

suite("schema migration", { skip: noPostgres, concurrency: true }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.create()));
  after(() => server[Symbol.asyncDispose]());

  /** Creates a role that owns nothing and may create nothing. */
  async function roleFor({ schema }: Log): Promise<Log> {
    await server.sql(`CREATE ROLE ${schema} LOGIN`);
    return { schema, url: urlOf([server.port], schema) };
  }

  /** Lists every routine and column of the schema. */
  const objectsOf = async (schema: string): Promise<string[]> =>
    JSON.parse(
      await server.sql(`SELECT json_agg(name)::text FROM (
        SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = '${schema}'::regnamespace
        UNION SELECT concat_ws(' ', table_name, column_name, data_type, is_nullable)
        FROM information_schema.columns WHERE table_schema = '${schema}') x(name)`),
    );

  test("the migration only adds to format 1, whose log then accepts inbox rows", async () => {
    const log = { url: server.url, schema: "format_1" };
    await server.sql(stored("format-1"));
    const released = await objectsOf(log.schema);
    const [a, b] = await Promise.all([instance(log), instance(log)]);
    await using _ = a;
    await b.db.close();
    const migrated = (await objectsOf(log.schema)).map(withoutTrimCheck);
    assert.deepEqual(
      released.filter((each) => !migrated.includes(each)),
      [],
    );
    assert.deepEqual(await texts(a), ["in a base run", "in a delta", "in an entry"]);
    await committed(log, (tx) => a.db.queue("default").push("with tx", { tx }));
    await server.sql("SELECT format_1.push('default', 'from SQL')");
    await untilRows(log, 0);
    assert.deepEqual(await texts(a), ["with tx", "from SQL"]);
  });

  test("P10: a stored inbox opens with its waiting, claimed and refused rows", async () => {
    const log = { url: server.url, schema: "inbox_1" };
    await server.sql(stored("inbox-1"));
    await using a = await instance(log);
    await untilRows(log, 2);
    await a.db.queue("later").create();
    await untilRows(log, 0);
    assert.deepEqual(await texts(a), ["claimed", "waiting", "many 1", "many 2"]);
    assert.deepEqual(await texts(a, "later"), ["refused", "refused in the state"]);
  });

  test("the migration of a released inbox keeps its calls and grants", async () => {
    const owner = freshLog(server);
    const { schema } = owner;
    const log = await roleFor(owner);
    await server.sql(stored("inbox-1").replaceAll("inbox_1", schema));
    await server.sql(`DELETE FROM ${schema}.inbox;
      GRANT ALL ON SCHEMA ${schema} TO ${schema};
      ${grantsSql({ schema, role: schema })} ${inboxGrantsSql({ schema, role: schema })}
      CREATE VIEW ${schema}.dependent AS SELECT ${schema}.push('jobs', 'view')`);
    const released = await objectsOf(schema);
    await using a = await instance(log);
    assert.match(a.said.join(), /lacks the privileges to migrate.*truba log init --print/);
    await a.db.queue("jobs").create();
    await server.sql(`${migrationScript({ schema, role: "" })}
      REVOKE EXECUTE ON ALL ROUTINES IN SCHEMA ${schema} FROM PUBLIC`);
    const migrated = (await objectsOf(schema)).map(withoutTrimCheck);
    const changed = released.filter((each) => !migrated.includes(each));
    assert.deepEqual(changed.map((text) => /\.(\w+)/.exec(text)?.[1] ?? "").sort(), [
      "inbox_add",
      "push",
    ]);

    await committed(log, async (tx) => {
      await a.db.queue("jobs").push("x", { tx, key: "with tx" });
      for (const name of ["$1", "$1::text", "$1::varchar", "$1::name", "$1::char(4)"])
        for (const payload of ["'1'", "'1'::varchar", "'1'::bytea", "'1'::json", "'1'::jsonb"])
          for (const rest of ["", ", NULL", ", 0", ", task_group => 'g'"])
            await tx.query(`SELECT ${schema}.push(${name}, ${payload}${rest})`, ["jobs"]);
    });
    await server.sql(`TABLE ${schema}.dependent; SELECT ${schema}.push('jobs', 'x', key => 'k')`);
    await untilRows(log, 0);
    assert.equal((await a.db.queue("jobs").count()).waiting, 103);
    await server.sql(
      `SELECT ${schema}.push('jobs', 'x', name => 'n'), ${schema}.push('jobs', 'x', dedup => repeat('d', 129))`,
    );
    await untilRows(log, 0);
    assert.equal((await a.db.queue("jobs").count()).waiting, 105);
    assert.equal((await a.db.queue("jobs").task({ key: "k" }))?.state, "waiting");
  });

  test("a role that may not migrate keeps working, and uses the inbox after an owner migrates", async () => {
    const owner = freshLog(server);
    const { schema } = owner;
    const log = await roleFor(owner);
    const names = { schema, role: schema };
    await server.sql(`CREATE SCHEMA ${schema}; ${schemaSql(schema)} ${grantsSql(names)}`);
    await using a = await instance(log);
    await using b = await instance(log);
    assert.match(
      a.said.join("\n"),
      /lacks the privileges to create or use the inbox.*truba log init --print/,
    );
    await a.db.queue("default").push("plain");
    const push = () => committed(log, (tx) => a.db.queue("default").push("with tx", { tx }));
    await assert.rejects(push(), { code: "BADCONFIG", message: /truba log init/ });

    // Without the grants, the instances must not call the new procedure.
    await server.sql(migrationScript({ schema, role: "" }));
    await using c = await instance(log);
    assert.deepEqual(await texts(c), ["plain"]);
    await server.sql(migrationScript(names));
    await push();
    await sql(log.url, `SELECT ${schema}.push('default', 'from SQL')`);
    await untilRows(log, 0);
    assert.deepEqual(await texts(b), ["with tx", "from SQL"]);
  });

  test("the grants in the manual allow a push, but not reading the log", async () => {
    const owner = freshLog(server);
    const { schema } = owner;
    await using a = await instance(owner);
    const log = await roleFor(owner);
    const page = readFileSync(join(repository, "docs/guides/transactions.md"), "utf8");
    const grants = page.match(/^GRANT .*$/gm)?.join("") ?? "";
    await server.sql(`REVOKE EXECUTE ON ALL ROUTINES IN SCHEMA ${schema} FROM PUBLIC`);
    await server.sql(grants.replaceAll(/\b(truba|shop)\b/g, schema));
    await committed(log, async (tx) => {
      await a.db.queue("default").push("with tx", { tx });
      await tx.query(`SELECT ${schema}.push('default', 'from SQL')`);
    });
    await untilRows(owner, 0);
    assert.deepEqual(await texts(a), ["with tx", "from SQL"]);
    await assert.rejects(sql(log.url, `TABLE ${schema}.entries`), { code: "42501" });
  });

  test("the schema's owner can run the printed script, whose role can then push and dump", async () => {
    const log = await roleFor(freshLog(server));
    const { schema } = log;
    const owner = await roleFor({ ...log, schema: `${schema}_owner` });
    await server.sql(`CREATE SCHEMA ${schema} AUTHORIZATION ${owner.schema}`);
    await sql(owner.url, "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON ROUTINES FROM PUBLIC");
    await sql(owner.url, migrationScript({ schema, role: schema }));
    await using a = await instance(log);
    assert.doesNotMatch(a.said.join(), /lacks the privileges/);
    await sql(log.url, `SELECT ${schema}.push('default', 'from SQL', key => 'k')`);
    await untilRows(log, 0);
    assert.deepEqual(await texts(a), ["from SQL"]);
    assert.match(await server.tool("pg_dump", `-n ${schema} ${log.url}`), /dump complete/);
  });

  test("a refused start leaves the database unchanged", async () => {
    const files = new MemoryFileSystem();
    await (await instance(freshLog(server), { files })).db.close();
    const log = freshLog(server);
    const { schema } = log;
    const refused = { code: "BADCONFIG", message: /contains no log; restore the log first/ };
    await assert.rejects(instance(log, { files }), refused);
    assert.equal(await server.sql(`SELECT to_regnamespace('${schema}')`), "null");

    await server.sql(`CREATE SCHEMA ${schema}; ${schemaSql(schema)}`);
    const empty = await objectsOf(schema);
    await assert.rejects(instance(log, { files }), refused);
    assert.equal(await server.sql(`SELECT count(*) FROM ${schema}.cluster`), "0");
    assert.deepEqual(await objectsOf(schema), empty);
  });
});
