/** Parses the `log` option of `open`: a connection URL, or the connection options of `pg`. */
import { TrubaError } from "../base/errors.ts";
import { bareText } from "../base/files/user-text.ts";
import { isUrl } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { suggestion } from "../base/suggestion.ts";
import { type PostgresAddress, readPostgresAddress, withoutOwnLog } from "../postgres/address.ts";
import type { PostgresOptions } from "../postgres/primary.ts";
import type { LogConnection } from "./log-connection.ts";

/** The supported options and their types. Programs often pass the port as a string. */
const types: Readonly<Record<string, string>> = {
  connectionString: "string",
  host: "string",
  port: "number or string",
  user: "string",
  database: "string",
  password: "string or function",
  ssl: "boolean or object or string",
  stream: "function",
  options: "string",
  application_name: "string",
  fallback_application_name: "string",
  connectionTimeoutMillis: "number",
  keepAlive: "boolean",
  keepAliveInitialDelayMillis: "number",
  enableChannelBinding: "boolean",
  sslnegotiation: "string",
  scramMaxIterations: "number",
};

/** Options that are accepted but ignored: those for a pool or for the program's own queries. */
const unused =
  /^(max|min|maxUses|maxLifetimeSeconds|idleTimeoutMillis|allowExitOnIdle|onConnect|verify|log|Client|Promise|types|binary|pipeline|client_encoding|\w+_timeout)$/;

/** Throws TrubaError BADCONFIG, whose message never contains a password. */
export function readLogOption(log: unknown): Omit<PostgresOptions, "schema"> {
  if (log === "") refuse('log is empty; it must be "own" or the address of a PostgreSQL database');
  if (typeof log === "string" || isUrl(log)) return { address: addressOf(log, "log") };
  if (typeof log !== "object" || log === null || Array.isArray(log)) {
    const kind = log === null ? "null" : Array.isArray(log) ? "an array" : `a ${typeof log}`;
    refuse(`log is ${kind}; it must be "own", an address, or the connection options of pg`);
  }
  if ("query" in log || "connect" in log) {
    refuse(
      "log is a pool or a client, but the log needs dedicated connections; pass the address or the connection options instead, such as pool.options",
    );
  }
  if (log instanceof Promise) refuse("log is a promise; await it first");
  const { connectionString, password, ...driver } = usedOptions(log);
  if (connectionString !== undefined && connectionString !== "")
    return { address: addressOf(connectionString, "log.connectionString"), password, driver };
  const { host = "", port, user = "", database = "" } = driver;
  if ("connectionString" in log && host === "" && driver.stream === undefined) {
    refuse(
      "log.connectionString is not set; pass an address, or omit it to use PGHOST and the other pg environment variables",
    );
  }
  // pg would connect to its default instead, which may be another database.
  for (const name of driver.stream === undefined ? ["host", "port", "database"] : ["database"]) {
    const value: unknown = Reflect.get(log, name);
    if (name in log && (value ?? "") === "")
      refuse(
        `log.${name} is ${shown(value)}; pass a value, or omit it to use PG${name.toUpperCase()} or the default of pg`,
      );
  }
  const text = `postgres://${user && `${user}@`}${host}${port === undefined ? "" : `:${port}`}/${database}`;
  return { address: { text, role: user, hasPassword: false, urls: [""] }, password, driver };
}

function addressOf(given: string | URL, name: string): PostgresAddress {
  const address = readPostgresAddress(bareText(String(given)));
  if (!("problem" in address)) return address;
  return refuse(`${name} ${name === "log" ? address.problem : withoutOwnLog(address.problem)}`);
}

function usedOptions(log: object): LogConnection {
  const names = Object.keys(types);
  for (const [name, value] of Object.entries(log)) {
    if (value === undefined || names.includes(name) || unused.test(name)) continue;
    const hint = suggestion(name, names) || `; the options are ${names.join(", ")}`;
    refuse(`${shown(name)} is not an option of log${hint}`);
  }
  const used: Record<string, unknown> = {};
  // Read by name, because a pool makes the password in its options non-enumerable.
  for (const [name, type] of Object.entries(types)) {
    const value: unknown = Reflect.get(log, name);
    if (value === undefined || value === null) continue;
    if (!type.includes(typeof value))
      refuse(`log.${name} has type ${typeof value}; it must be ${type}`);
    used[name] = value;
  }
  const port = Number(used["port"] ?? 0);
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    refuse(`log.port is ${shown(used["port"])}; it must be a whole number from 1 to 65535`);
  if (/^postgres(ql)?:\/\//.test((used as LogConnection).host ?? ""))
    refuse("log.host is a connection URL; pass it as log.connectionString");
  return used;
}

function refuse(text: string): never {
  throw new TrubaError("BADCONFIG", text);
}
