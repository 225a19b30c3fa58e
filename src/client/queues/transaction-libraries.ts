/**
 * Recognizes the transactions of SQL libraries by their public members, without importing them. A
 * pool or root object is refused: it would commit the push at once, on another connection. The
 * database catches those that look like a transaction: see `node/database/inbox-insert.ts`.
 */
import { TrubaError } from "../../base/errors.ts";
import { isBytes } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import type { AdaptedTransaction, SqlTransaction } from "../../protocol/insertion.ts";

type Query = SqlTransaction["query"];
type HasMethods<Name extends string> = Readonly<Record<Name, (...values: never[]) => unknown>>;

/**
 * A {@link SqlTransaction}, as those of pg, pg-promise and TypeORM are, or a transaction of Drizzle,
 * Knex, Kysely, postgres.js, Prisma or Sequelize.
 */
export type AnyTransaction =
  | SqlTransaction
  | HasMethods<"execute" | "rollback">
  | HasMethods<"raw" | "commit">
  | HasMethods<"afterCommit" | "commit">
  | HasMethods<"executeQuery">
  | HasMethods<"unsafe" | "savepoint">
  | HasMethods<"unsafe" | "release">
  | HasMethods<"$executeRawUnsafe">;

type Members = Readonly<Record<string, unknown>>;

interface Library {
  /** The methods that identify its objects. The first runs a statement. */
  readonly methods: readonly [string, ...string[]];
  isRoot(tx: Members): boolean;
  /** Saves the statement that asks the database: see {@link AdaptedTransaction}. */
  isKnownOpen?(tx: Members): boolean;
  /** For the error: what the root object is, and what to pass instead. */
  readonly root: string;
  readonly remedy: string;
  /** The arguments of the first method. */
  argumentsOf(...statement: Parameters<Query>): unknown[];
}

/** Truba's statements use each parameter once and in order, and have no other `$` or `?`. */
const parameter = /\$(\d+)/g;

const libraries: readonly Library[] = [
  {
    methods: ["query"],
    isRoot: (tx) => "totalCount" in tx && "idleCount" in tx,
    // A statement in flight could be the ROLLBACK.
    isKnownOpen: (tx) => tx["readyForQuery"] === true && !tx["pipeline"] && isInTransaction(tx),
    root: "a pg Pool",
    remedy: "the client from pool.connect() that ran BEGIN",
    argumentsOf: (text, values) => [text, values],
  },
  {
    methods: ["$executeRawUnsafe"],
    isRoot: (tx) => tx["$connect"] !== undefined,
    isKnownOpen: () => true,
    root: "a PrismaClient",
    remedy: "the tx of prisma.$transaction(async (tx) => …)",
    argumentsOf: (text, values) => [text, ...values],
  },
  {
    methods: ["unsafe"],
    isRoot: (tx) => !("savepoint" in tx || "release" in tx),
    root: "the pool of postgres.js",
    remedy: "the tx of sql.begin(async (tx) => …)",
    argumentsOf: (text, values) => [text, values],
  },
  {
    methods: ["raw", "transaction"],
    isRoot: (tx) => tx["isTransaction"] !== true,
    isKnownOpen: () => true,
    root: "a Knex instance",
    remedy: "the tx of knex.transaction(async (tx) => …)",
    argumentsOf: (text, values) => [text.replaceAll(parameter, "?"), values],
  },
  {
    methods: ["executeQuery", "selectFrom"],
    isRoot: (tx) => tx["isTransaction"] !== true,
    root: "a Kysely instance",
    remedy: "the tx of db.transaction().execute(async (tx) => …)",
    argumentsOf: (sql, parameters) => {
      const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
      return [{ sql, parameters, query, queryId: { queryId: "truba" } }];
    },
  },
  {
    methods: ["execute", "transaction"],
    isRoot: (tx) => !("rollback" in tx),
    root: "a Drizzle database",
    remedy: "the tx of db.transaction(async (tx) => …)",
    // Only a template from Drizzle's own package can carry parameters.
    argumentsOf: (text, values) => [
      text.replaceAll(parameter, (_, number: string) => literalOf(values[Number(number) - 1])),
    ],
  },
];

/** Throws TrubaError BADVALUE unless `given` is an {@link AnyTransaction}. */
export function adaptedTransaction(given: unknown): AdaptedTransaction {
  const tx = Object(given) as Members;
  if ("afterCommit" in tx && "sequelize" in tx) return ofSequelize(tx);
  if ("getQueryInterface" in tx)
    throw rootRefused({
      root: "a Sequelize instance",
      remedy: "the tx of sequelize.transaction(async (tx) => …)",
    });
  const library = libraries.find(({ methods }) =>
    methods.every((name) => typeof tx[name] === "function"),
  );
  if (library === undefined) {
    const text = `tx is ${tx === given ? "an object without query" : shown(given)}; it must be a transaction of pg, pg-promise, Drizzle, Knex, Kysely, postgres.js, Prisma, Sequelize or TypeORM, or have a method query(text, values)`;
    throw new TrubaError("BADVALUE", text);
  }
  if (library.isRoot(tx)) throw rootRefused(library);
  const run = tx[library.methods[0]] as (...values: unknown[]) => ReturnType<Query>;
  return {
    query: (text, values) => run.apply(tx, library.argumentsOf(text, values)),
    isKnownOpen: () => library.isKnownOpen?.(tx) === true,
  };
}

/** As of the last response to a `pg` client. Older versions of `pg` do not report it. */
function isInTransaction(client: Members): boolean {
  return (
    typeof client["getTransactionStatus"] === "function" && client["getTransactionStatus"]() === "T"
  );
}

/** Its transaction runs no statements, but is an option of those of its root object. */
function ofSequelize(transaction: Members): SqlTransaction {
  const root = transaction["sequelize"] as {
    query(text: string, options: object): Promise<unknown>;
  };
  return { query: (text, bind) => root.query(text, { bind, transaction }) };
}

function rootRefused({ root, remedy }: Pick<Library, "root" | "remedy">): TrubaError {
  const text = `tx is ${root}, which would commit outside your transaction; pass ${remedy}`;
  return new TrubaError("BADVALUE", text);
}

/** Text, bytes or NULL as SQL. Base64 needs no escaping, whatever the session's settings are. */
function literalOf(value: unknown): string {
  if (typeof value === "string")
    return `convert_from(${literalOf(new TextEncoder().encode(value))}, 'UTF8')`;
  return isBytes(value) ? `decode('${value.toBase64()}', 'base64')` : "NULL";
}
