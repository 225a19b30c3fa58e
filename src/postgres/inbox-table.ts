/** The queries that read the whole inbox. The exchange does the rest (exchange-call.ts). */
import type { ClaimedRows, InboxSummary, RefusedRows, StoreInbox } from "../log/inbox.ts";
import type { Lane } from "./lane.ts";
import { quoted } from "./schema.ts";
import { type PostgresSession, jsonOf } from "./session.ts";

/** The list of rights in `has_table_privilege` means "any of", so each is asked by itself. */
const usableSql = `SELECT EXISTS (
  SELECT FROM pg_proc p, pg_class t, pg_class q
  WHERE (p.pronamespace, p.proname, t.relnamespace, t.relname, q.relnamespace, q.relname)
    = (to_regnamespace($1), 'exchange_2', to_regnamespace($1), 'inbox', to_regnamespace($1), 'inbox_quiet')
  AND has_function_privilege(p.oid, 'EXECUTE') AND has_table_privilege(q.oid, 'UPDATE')
  AND has_table_privilege(t.oid, 'SELECT') AND has_table_privilege(t.oid, 'UPDATE')
  AND has_table_privilege(t.oid, 'DELETE'))`;

export class InboxTable implements StoreInbox {
  readonly schema: string;
  /** Whether the schema is migrated, and the role has the rights to what was added. */
  isUsable = false;
  listener: () => void = () => {};
  readonly #side: Lane;

  constructor(side: Lane, schema: string) {
    this.#side = side;
    this.schema = schema;
  }

  /** Called for each new connection: a restore may have brought back an older schema. */
  async detect(session: PostgresSession): Promise<boolean> {
    const [[usable] = []] = await session.query(usableSql, [quoted(this.schema)]);
    this.isUsable = usable === "t";
    return this.isUsable;
  }

  onNews(listener: () => void): void {
    this.listener = listener;
  }

  summary(): Promise<InboxSummary | undefined> {
    return this.#side.run(async (session) => {
      if (!this.isUsable && !(await this.detect(session))) return undefined;
      const groups = await session.query(
        `SELECT log, position, CASE WHEN error IS NOT NULL THEN target END, count(*), min(number),
           date_part('epoch', clock_timestamp() - min(created)) * 1000, max(error),
           json_agg(number) FILTER (WHERE position IS NOT NULL)
         FROM ${quoted(this.schema)}.inbox GROUP BY 1, 2, 3`,
      );
      return summaryOf(groups);
    });
  }
}

/** A refused row that is being retried counts as both refused and claimed. */
function summaryOf(groups: readonly (readonly (string | null)[])[]): InboxSummary {
  const totals = { waiting: 0, first: 0, oldestMs: 0 };
  const refused = new Map<string, RefusedRows>();
  const claimed = new Map<string, ClaimedRows>();
  for (const [log, position, target, count, first, ageMs, error, numbers] of groups) {
    if (position !== null) {
      const key = `${log} ${position}`;
      const all = [...(claimed.get(key)?.numbers ?? []), ...(jsonOf(numbers) as number[])];
      claimed.set(key, { log: Number(log), position: Number(position), numbers: all });
    }
    if (typeof target === "string") {
      const sum = (refused.get(target)?.count ?? 0) + Number(count);
      refused.set(target, { target, count: sum, error: error ?? "" });
    } else if (position === null) {
      totals.waiting = Number(count);
      totals.first = Number(first);
    } else continue;
    totals.oldestMs = Math.max(totals.oldestMs, Math.round(Number(ageMs)));
  }
  return { ...totals, refused: [...refused.values()], claimed: [...claimed.values()] };
}
