/** Leaves rows in each state in the inbox of the schema `stored`, by the library of a release. */
import { Client } from "pg";
import type { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";
import { runsOf } from "../../../test/support/stored/stored-runs.ts";
import type { Release } from "./runs.ts";

const rowsWith = (column: string) => `SELECT count(${column}) FROM stored.inbox`;

/** Writes a refused, a claimed and three waiting rows, and calls `kill` to end the node. */
export async function writeInbox(
  { db, library, level }: Release,
  database: PostgresServer,
  kill: () => Promise<unknown>,
): Promise<void> {
  const jobs = db.queue("inbox-jobs");
  await jobs.create();
  const tx = new Client(database.checkedUrl);
  await tx.connect();
  const commit = async (queue: string, payload: string): Promise<void> => {
    await tx.query("BEGIN");
    await db.queue(queue).push(payload, { tx });
    await tx.query("COMMIT");
  };
  try {
    await commit("inbox-missing", "refused");
    await database.until(rowsWith("error"), "1");
    // The row stays claimed, as if the node had died between appending its entry and deleting it.
    await tx.query(`CREATE FUNCTION public.skip() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER stays BEFORE DELETE ON stored.inbox FOR EACH ROW EXECUTE FUNCTION public.skip()`);
    await commit(jobs.name, "claimed");
    await database.until(`${rowsWith("position")} WHERE target = 'inbox-jobs'`, "1");
    await tx.query("BEGIN");
    await jobs.push("waiting 1", { tx });
    await jobs.push("waiting 2", { tx, ...(level >= 3 && { key: "k" }) });
    const start = { id: "from-inbox", tx, ...(level >= 3 && { timeout: "3650d" as const }) };
    await runsOf(db, library, "second.unstarted").start(undefined, start);
    await kill();
    await tx.query("COMMIT");
    await tx.query("DROP FUNCTION public.skip CASCADE");
  } finally {
    await tx.end();
  }
}
