/** Pushes with `tx` from strict TypeScript projects, each with a real SQL library and database. */
import { PostgresServer } from "../../support/postgres/postgres-server.ts";
import { repository } from "../../support/repository.ts";
import { Project } from "./project.ts";

interface Orm {
  readonly packages: string;
  /** Imports, and `connect(url)`, which returns the library's root object. */
  readonly setup: string;
  /** The method of the root object that runs a function in a transaction. */
  readonly begin: string;
  /** Runs the function `work` in a savepoint of `tx`. */
  readonly nest: string;
  /** Further statements, which may use `root`, `jobs` and `refused(tx)`. */
  readonly more?: string;
  readonly prepare?: (project: Project) => Promise<unknown>;
}

const drizzle = (packages: string, driver: string): Orm => ({
  packages,
  setup: `import { drizzle } from "drizzle-orm/${driver}";
    const connect = (url: string) => drizzle(url);`,
  begin: "transaction",
  nest: "tx.transaction((inner) => work(inner))",
});

const postgresJs = (version: string): Orm => ({
  packages: `postgres@${version}`,
  setup: `import connect from "postgres";`,
  begin: "begin",
  nest: "tx.savepoint((inner) => work(inner))",
});

const prisma = (version: string, extension = ""): Orm => ({
  packages: `prisma@${version} @prisma/client@${version} @prisma/adapter-pg@${version}`,
  setup: `import { PrismaPg } from "@prisma/adapter-pg";
    import { PrismaClient } from "./generated/client.ts";
    const connect = (connectionString: string) => new PrismaClient({
      adapter: new PrismaPg({ connectionString }),
      transactionOptions: { maxWait: 60_000, timeout: 60_000 },
    })${extension};`,
  begin: "$transaction",
  nest: `tx.$executeRawUnsafe("SAVEPOINT s").then(() => work(tx)).catch(async (error) => {
    await tx.$executeRawUnsafe("ROLLBACK TO s");
    throw error;
  })`,
  prepare(project) {
    project.write("schema.prisma", prismaSchema);
    // Generating a client needs no schema engine, but would download one.
    return project.run(
      "CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/usr/bin/false npx prisma generate",
    );
  },
});

const prismaSchema = `generator client {
  provider = "prisma-client"
  engineType = "client"
  output = "generated"
  importFileExtension = "ts"
}
datasource db {
  provider = "postgresql"
}
model Order {
  id Int @id
}
`;

export const orms: Readonly<Record<string, Orm>> = {
  "drizzle-pg": drizzle("drizzle-orm@0.45", "node-postgres"),
  "drizzle-postgres.js": drizzle("drizzle-orm@0.45 postgres@3.4", "postgres-js"),
  knex: {
    packages: "knex@3.3",
    setup: `import knex from "knex";
      const connect = (connection: string) => knex({ client: "pg", connection });`,
    begin: "transaction",
    nest: "tx.transaction((inner) => work(inner))",
  },
  kysely: {
    packages: "kysely@0.29",
    setup: `import { CamelCasePlugin, Kysely, PostgresDialect, sql } from "kysely";
      import pg from "pg";
      const connect = (connectionString: string) => new Kysely<object>({
        dialect: new PostgresDialect({ pool: new pg.Pool({ connectionString }) }),
        plugins: [new CamelCasePlugin()],
      });`,
    begin: "transaction().execute",
    nest: `sql.raw("SAVEPOINT s").execute(tx).then(() => work(tx)).catch(async (error) => {
      await sql.raw("ROLLBACK TO s").execute(tx);
      throw error;
    })`,
  },
  "postgres.js3": postgresJs("3.4"),
  "postgres.js4": postgresJs("4.4"),
  prisma: prisma("7.10"),
  "prisma-extended": prisma("7.10", ".$extends({})"),
  "pg-promise": {
    packages: "pg-promise@12.7",
    setup: `import pgPromise from "pg-promise";
      const connect = pgPromise();`,
    begin: "tx",
    nest: "tx.tx((inner) => work(inner))",
    more: "await root.task(refused);",
  },
  sequelize: {
    packages: "sequelize@6.37",
    setup: `import { Sequelize } from "sequelize";
      const connect = (url: string) => new Sequelize(url, { logging: false });`,
    begin: "transaction",
    nest: "root.transaction({ transaction: tx }, (inner) => work(inner))",
  },
  typeorm: {
    packages: "typeorm@1.1",
    setup: `import { DataSource } from "typeorm";
      const connect = (url: string) => new DataSource({ type: "postgres", url }).initialize();`,
    begin: "transaction",
    nest: "tx.transaction((inner) => work(inner))",
    more: `const runner = root.createQueryRunner();
      await runner.startTransaction();
      await jobs.push("lost", { tx: runner });
      await runner.rollbackTransaction();
      for (const tx of [root.manager, runner, runner.manager]) await refused(tx);`,
  },
};

function programOf({ setup, begin, nest, more = "" }: Orm, url: string): string {
  return `import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { type AnyTransaction, type InboxReceipt, open, session } from "truba";
${setup}

const db = await open({ memory: true, log: "${url}" });
const jobs = db.queue("o'jobs?$1");
const carts = db.sessions(session("carts"));
const orders = db.workflows("order");
await Promise.all([jobs.create(), carts.create()]);
const root = await connect("${url}");
const bytes = Buffer.from(Array.from({ length: 2 ** 20 }, (_, n) => n % 256));
const group = ${JSON.stringify("é'\\ $2 ? :name $&")};

async function abandon(tx: AnyTransaction): Promise<void> {
  await jobs.push("lost", { tx });
  await jobs.pushMany(["lost"], { tx });
  await jobs.pushEach([{ value: "lost" }, { value: "lost" }], { tx });
  await carts.start("lost", { tx });
  await orders.start("lost", { tx });
  throw new Error("abandoned");
}

const refused = (tx: AnyTransaction) =>
  assert.rejects(jobs.push("outside", { tx }), { code: "BADVALUE", message: /outside your transaction/ });

await refused(root as never);
${more}
// Some libraries refuse an ended transaction themselves, with their own errors.
const ended = await root.${begin}(async (tx) => ({ tx }));
await assert.rejects(jobs.push("ended", ended));
await assert.rejects(jobs.pushEach([{ value: "ended" }, { value: "ended" }], ended));
// The rollback may come before, between or after the statements of a push.
for (let turns = 0; turns < 40; turns++) {
  let late: Promise<unknown> | undefined;
  await assert.rejects(root.${begin}(async (tx) => {
    late = (async () => {
      for (let turn = 0; turn < turns; turn++) await (turn < 30 ? turn : setImmediate());
      await jobs.push("overtaken", { tx });
    })().catch(() => {});
    throw new Error("abandoned");
  }), /abandoned/);
  await late;
}
await assert.rejects(root.${begin}((tx) => abandon(tx)), /abandoned/);
await root.${begin}(async (tx) => {
  const nested = (work: (tx: AnyTransaction) => Promise<unknown>) => ${nest};
  await carts.start(undefined, { tx });
  await orders.start(group, { tx, id: "order-1" });
  const receipt: InboxReceipt = await jobs.push(bytes, { tx, group });
  assert.equal(receipt.inboxId.length, 36);
  await assert.rejects(nested(abandon), /abandoned/);
  await nested((inner) => jobs.push("", { tx: inner }));
  await jobs.pushMany(["a", "b"], { tx });
  await jobs.pushEach([{ value: group, key: "k" }, { value: "c", name: "n" }], { tx });
  assert.equal(await jobs.pop({ wait: "100ms" }), undefined);
});

const first = await jobs.pop({ wait: "1m" });
assert.ok(first !== undefined && bytes.equals(first.bytes()));
assert.equal(first.group, group);
for (const text of ["", "a", "b", group, "c"]) assert.equal((await jobs.pop({ wait: "1m" }))?.text(), text);
assert.deepEqual([(await carts.list()).length, (await orders.list()).length], [1, 1]);
orders.work(async (_context, input) => input);
assert.equal(await orders.result("order-1"), group);

const other = await connect("${url}_other");
const astray = () => other.${begin}((tx) => jobs.push("astray", { tx }));
await assert.rejects(astray(), { code: "BADCONFIG", message: /schema "truba" does not exist/ });
await open({ memory: true, log: "${url}_other" });
await assert.rejects(astray(), { code: "BADCONFIG", message: /the log's database/ });
process.exit(0);
`;
}

/** Returns the versions that were installed. */
export async function checkOrm(orm: Orm, tarball: string): Promise<string> {
  await using server = await PostgresServer.create({ tls: false });
  await server.sql("CREATE DATABASE postgres_other");
  using project = new Project();
  project.write("package.json", '{"type": "module"}\n');
  await project.install(
    `--ignore-scripts --save-exact ${tarball} pg tsx@4 @types/pg @types/node@26 ${orm.packages}`,
  );
  await orm.prepare?.(project);
  project.write("main.ts", programOf(orm, server.url));
  const programs = `${repository}/node_modules/.bin`;
  const flags =
    "--strict --noEmit --skipLibCheck --allowImportingTsExtensions --module nodenext --target esnext --types node";
  await project.run(`"${programs}/tsc" ${flags} main.ts; npx tsx main.ts`);
  const { dependencies } = JSON.parse(project.read("package.json"));
  return orm.packages.replaceAll(/(\S+)@\S+/g, (_, name) => `${name}@${dependencies[name]}`);
}
