/** Finds the primary among the hosts of an address, and checks its settings. */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import type { PostgresAddress } from "./address.ts";
import { type DriverOptions, hostOf, newClient } from "./driver.ts";
import { ownerRemedy } from "./schema.ts";
import { PostgresSession, jsonOf } from "./session.ts";
import { tlsAdvice } from "./tls-advice.ts";

export interface PostgresOptions extends DriverOptions {
  readonly address: PostgresAddress;
  readonly schema: string;
  /** The operator declares that commits are durable without `fsync` and `full_page_writes`. */
  readonly hasDurableStorage?: boolean | undefined;
}

interface ServerFacts {
  readonly version: string;
  readonly role: string;
  readonly database: string;
  readonly pid: number;
  readonly isStandby: boolean;
  readonly hasSchema: boolean;
  readonly hasTables: boolean;
  readonly mayCreate: boolean;
  readonly settings: Readonly<Record<string, string | null>>;
}

export interface Primary {
  readonly session: PostgresSession;
  readonly facts: ServerFacts;
}

const factsSql = `SELECT json_build_object(
  'version', version(), 'role', current_user, 'database', current_database(),
  'pid', pg_backend_pid(), 'isStandby', pg_is_in_recovery(), 'hasSchema', s IS NOT NULL,
  'hasTables', EXISTS (SELECT FROM pg_proc WHERE proname = 'log_format' AND pronamespace = s),
  'mayCreate', coalesce(has_schema_privilege(s, 'CREATE'), has_database_privilege(current_database(), 'CREATE')),
  'settings', (SELECT json_object_agg(name, current_setting(name, true)) FROM unnest(ARRAY[
    'server_version_num', 'fsync', 'full_page_writes', 'default_transaction_isolation',
    'default_transaction_read_only', 'synchronous_standby_names', 'neon.timeline_id']) name))
  FROM (SELECT (SELECT oid FROM pg_namespace WHERE nspname = $1) AS s) n`;

/** Errors for a wrong role, password, database or port. pg's SASL errors have no code. */
const refusedLogin = /^(28...|3D000|42501|ERR_SOCKET_BAD_PORT|SASL: .*)$/;

/**
 * Connects to the first host that is a primary. Rejects with TrubaError BADCONFIG, which lists all
 * problems. Rejects with NOQUORUM if a host that may be the primary is unreachable or still a
 * standby, or the password function fails.
 */
export async function connectPrimary(
  options: PostgresOptions,
  clock: Clock,
  signal?: AbortSignal,
): Promise<Primary> {
  const reasons: string[] = [];
  let isUnreachable = false;
  for (const url of options.address.urls) {
    const client = await newClient(url, options, clock);
    const host = hostOf(client);
    let session: PostgresSession | undefined;
    // An attempt to connect to a silent server would keep the process alive until its timeout.
    const abort = (): void => void client.connection.stream.destroy();
    onAbort(signal, abort);
    try {
      if (signal?.aborted === true) abort();
      signal?.throwIfAborted();
      session = await PostgresSession.open(client, clock);
      const primary = { session, facts: await readFacts(session, options.schema) };
      if (!primary.facts.isStandby)
        return checked(await withReadCommitted(primary, options.schema), options);
      // During a failover, a standby is about to become the primary.
      isUnreachable = true;
      reasons.push(`${host} is a read-only standby; use the primary's address, or list all hosts`);
      session.end();
    } catch (error) {
      session?.end();
      if (error instanceof TrubaError) throw error;
      const code = systemErrorCode(error);
      const advice = tlsAdvice(error, url, options);
      isUnreachable ||= advice === undefined && !refusedLogin.test(code ?? errorText(error));
      const text = errorText(error).replace(
        /^SASL: .*password must be.*/,
        "a password is required",
      );
      reasons.push(`${host}: ${text.trim() || code}${advice === undefined ? "" : `; ${advice}`}`);
    } finally {
      offAbort(signal, abort);
    }
  }
  throw new TrubaError(isUnreachable ? "NOQUORUM" : "BADCONFIG", reasons.join("; "));
}

export async function readFacts(session: PostgresSession, schema: string): Promise<ServerFacts> {
  const [[facts] = []] = await session.query(factsSql, [schema]);
  return jsonOf(facts) as ServerFacts;
}

/** Whether the session has no proxy, which would announce a process id of its own. */
export function isDirect({ session, facts }: Primary): boolean {
  return facts.pid === session.announcedPid;
}

/** Not behind a proxy: a pooler would pass the setting on to the application's transactions. */
async function withReadCommitted(primary: Primary, schema: string): Promise<Primary> {
  const { session, facts } = primary;
  if (facts.settings["default_transaction_isolation"] === "read committed" || !isDirect(primary))
    return primary;
  await session.query("SET default_transaction_isolation = 'read committed'");
  return { session, facts: await readFacts(session, schema) };
}

function checked(primary: Primary, { schema, hasDurableStorage }: PostgresOptions): Primary {
  const { host } = primary.session;
  const { version, role, database, hasTables, mayCreate, settings } = primary.facts;
  const problems: string[] = [];
  // Other databases implement the PostgreSQL protocol, but their advisory locks may do nothing.
  if (!/^PostgreSQL (?!.*-YB-)/.test(version) || Number(settings["server_version_num"]) < 130_000)
    problems.push(`${host} runs ${version}; the log needs PostgreSQL 13 or newer`);
  // On Neon, a commit waits for a quorum of storage nodes, which appear as this standby.
  const isNeon =
    Boolean(settings["neon.timeline_id"]) &&
    settings["synchronous_standby_names"] === "walproposer";
  for (const name of ["fsync", "full_page_writes"]) {
    if (settings[name] === "on" || isNeon || hasDurableStorage === true) continue;
    const remedy =
      "turn it on, or if the storage makes that unnecessary, set --log-durable-storage (logDurableStorage: true)";
    problems.push(
      `${host} runs with ${name} = off, so a power failure can lose acknowledged writes; ${remedy}`,
    );
  }
  for (const [name, needed] of [
    ["default_transaction_isolation", "read committed"],
    ["default_transaction_read_only", "off"],
  ] as const) {
    if (settings[name] === needed) continue;
    const remedy = `give Truba a role of its own, and run ALTER ROLE … SET ${name} = '${needed}' for that role`;
    problems.push(
      `role ${role} has ${name} = ${settings[name]}; the log requires ${needed}; ${remedy}`,
    );
  }
  if (!hasTables && !mayCreate) {
    problems.push(
      `role ${role} lacks the privilege to create schema ${schema} in ${database}; ${ownerRemedy}`,
    );
  }
  if (problems.length > 0) throw new TrubaError("BADCONFIG", problems.join("\n"));
  return primary;
}
