/** Starts real processes with a clock that is ahead, to let the day of an upgrade pass. */

const hourMs = 3_600_000;

/** Shortly before the end of the day, and after it, each with the level that is then due. */
export const laterStarts = [
  { aheadMs: 23 * hourMs, level: 5 },
  { aheadMs: 24 * hourMs, level: 6 },
] as const;

export function environmentAhead(ms: number): Record<string, string> {
  const code = `const now = Date.now; Date.now = () => now() + ${ms};`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(code)}` };
}

/** Instances on PostgreSQL read the database's clock. This sets it for new connections. */
export function sqlAhead(ms: number): string {
  return `CREATE OR REPLACE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql
    AS $$ SELECT pg_catalog.clock_timestamp() + interval '${ms} ms' $$;
    ALTER ROLE postgres SET search_path = public, pg_catalog`;
}
