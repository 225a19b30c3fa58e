/**
 * Reclaims the space of deleted rows for the next writes. Autovacuum runs once a minute at best,
 * and the tables would grow by everything written in between. It still handles large tables,
 * tables that the role does not own, and any failure here. Truncation is off because its lock
 * would block appends.
 */
import { limits } from "../base/limits.ts";
import type { Lane } from "./lane.ts";
import type { PostgresSession } from "./session.ts";

/** `s` is the quoted schema. Never rejects. */
export async function vacuum(lane: Lane, s: string, names: readonly string[]): Promise<void> {
  const work = async (session: PostgresSession): Promise<void> => {
    for (const table of names.map((name) => `${s}.${name}`)) {
      const [[bytes] = []] = await session.query("SELECT pg_total_relation_size($1)", [table]);
      if (Number(bytes) <= limits.storeVacuumMaxBytes)
        await session.query(`VACUUM (SKIP_LOCKED, TRUNCATE false) ${table}`);
    }
  };
  await lane.run(work).catch(() => {});
}
