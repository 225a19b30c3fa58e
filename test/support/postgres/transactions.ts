/** SQL transactions for tests, and a view of the inbox. */
import { Client } from "pg";
import { eventually } from "../checks.ts";
import type { Log } from "./instances.ts";
import { sql } from "./postgres-server.ts";

/** Opens a connection and begins a transaction. Disposing it rolls back uncommitted work. */
export async function begun({ url }: { readonly url: string }): Promise<Client & AsyncDisposable> {
  const client = new Client(url).on("error", () => {});
  await client.connect();
  await client.query("BEGIN");
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() });
}

export async function committed<T>(
  log: { readonly url: string },
  work: (tx: Client) => Promise<T>,
): Promise<T> {
  await using tx = await begun(log);
  const result = await work(tx);
  await tx.query("COMMIT");
  return result;
}

/** Waits until the inbox has `count` rows that match the condition. */
export async function untilRows(
  { url, schema }: Log,
  count: number,
  where = "true",
): Promise<void> {
  let found = "";
  await eventually(
    async () =>
      (found = await sql(url, `SELECT count(*) FROM ${schema}.inbox WHERE ${where}`)) ===
      String(count),
    () => `the inbox has ${found} rows where ${where}, not ${count}`,
  );
}
