/** Queries that scan the whole inbox. All other access is in the exchange (exchange-call.ts). */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type {
  ClaimedRows,
  InboxPage,
  InboxSummary,
  RefusedRows,
  DatabaseInbox,
  StoredRow,
} from "../log/database/inbox.ts";
import type { ExchangeVersion } from "./exchange-call.ts";
import type { Lane } from "./lane.ts";
import { ownerRemedy, quoted } from "./schema.ts";
import { type PostgresSession, type Row, jsonOf } from "./session.ts";

/** A privilege list in `has_table_privilege` means "any of", so each one is checked separately. */
const versionSql = `SELECT max(right(p.proname, 1)) FROM pg_proc p, pg_class t, pg_class q
  WHERE (p.pronamespace, t.relnamespace, t.relname, q.relnamespace, q.relname)
    = (to_regnamespace($1), to_regnamespace($1), 'inbox', to_regnamespace($1), 'inbox_quiet')
  AND p.proname IN ('exchange_2', 'exchange_3')
  AND has_function_privilege(p.oid, 'EXECUTE') AND has_table_privilege(q.oid, 'UPDATE')
  AND has_table_privilege(t.oid, 'SELECT') AND has_table_privilege(t.oid, 'UPDATE')
  AND has_table_privilege(t.oid, 'DELETE')`;

/** SQL that checks the role's privilege on the inbox of schema $1. NULL if there is no inbox. */
export function inboxRightSql(right: "SELECT" | "INSERT"): string {
  return `(SELECT has_table_privilege(oid, '${right}') FROM pg_class
    WHERE (relnamespace, relname) = (to_regnamespace($1), 'inbox'))`;
}

export class InboxTable implements DatabaseInbox {
  readonly schema: string;
  /** The newest exchange procedure that the schema has and the role may use. */
  version: ExchangeVersion = 1;
  listener: () => void = () => {};
  readonly #side: Lane;

  constructor(side: Lane, schema: string) {
    this.#side = side;
    this.schema = schema;
  }

  get isUsable(): boolean {
    return this.version > 1;
  }

  /** Called for each new connection: a restore may have brought back an older schema. */
  async detect(session: PostgresSession): Promise<boolean> {
    const [[version] = []] = await session.query(versionSql, [quoted(this.schema)]);
    this.version = Number(version ?? 1) as ExchangeVersion;
    return this.isUsable;
  }

  onNews(listener: () => void): void {
    this.listener = listener;
  }

  summary(): Promise<InboxSummary | undefined> {
    return this.#side.run(async (session) => {
      if (this.version < 3 && !(await this.detect(session))) return undefined;
      const groups = await session.query(
        `SELECT log, position, CASE WHEN error IS NOT NULL THEN target END, count(*), min(number),
           date_part('epoch', clock_timestamp() - min(created)) * 1000, max(error),
           json_agg(number) FILTER (WHERE position IS NOT NULL)
         FROM ${quoted(this.schema)}.inbox GROUP BY 1, 2, 3`,
      );
      return summaryOf(groups);
    });
  }

  page(after: number): Promise<InboxPage> {
    const s = quoted(this.schema);
    return this.#side.run(async (session) => {
      const [[mayRead] = []] = await session.query(`SELECT ${inboxRightSql("SELECT")}`, [s]);
      if (mayRead === null) return { rows: [], last: 0 };
      if (mayRead !== "t") {
        const text = `a backup includes the table ${this.schema}.inbox, but the role has no privilege to read it; ${ownerRemedy}`;
        throw new TrubaError("BADCONFIG", text);
      }
      const rows = await session.query(pageSql(s), [Math.max(after, -Number.MAX_SAFE_INTEGER)]);
      return { rows: rows.map(storedRowOf), last: Number(rows[0]?.at(-1) ?? 0) };
    });
  }
}

/** SQL for one page of a backup. It does not fetch the contents of an oversized row. */
function pageSql(s: string): string {
  return `SELECT number, log, position, size, CASE WHEN size <= ${limits.raftEntryMaxBytes}
      THEN json_build_array(id, verb, target, options::text, encode(payload, 'base64')) END,
      (SELECT max(number) FROM ${s}.inbox)
    FROM (
      SELECT *, sum(size) OVER (ORDER BY number) - size AS before FROM (
        SELECT *, octet_length(verb || target || options::text) + coalesce(length(payload), 0) AS size
        FROM ${s}.inbox WHERE number > $1 ORDER BY number LIMIT ${limits.backupInboxPageMaxCount}
      ) next
    ) sized WHERE before < ${limits.backupPieceBytes} ORDER BY number`;
}

function storedRowOf([number, log, position, size, content]: Row): StoredRow {
  if (content === null) {
    const text = `the inbox row with number ${number} has ${size} bytes; the limit is ${limits.raftEntryMaxBytes}; it can never be pushed, so delete it`;
    throw new TrubaError("TOOLARGE", text);
  }
  type Content = [id: string, verb: string, target: string, options: string, string | null];
  const [id, verb, target, options, bytes] = jsonOf(content) as Content;
  const payload = bytes === null ? undefined : Buffer.from(bytes, "base64");
  const claim = position === null ? {} : { log: Number(log), position: Number(position) };
  return { number: Number(number), id, verb, target, options, payload, ...claim };
}

/** A rejected row that is being retried counts as both rejected and claimed. */
function summaryOf(groups: readonly (readonly (string | null)[])[]): InboxSummary {
  const totals = { waiting: 0, first: 0, oldestMs: 0, oldestWaitingMs: 0 };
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
      totals.oldestWaitingMs = Math.max(0, Math.round(Number(ageMs)));
    } else continue;
    totals.oldestMs = Math.max(totals.oldestMs, Math.round(Number(ageMs)));
  }
  return { ...totals, refused: [...refused.values()], claimed: [...claimed.values()] };
}
