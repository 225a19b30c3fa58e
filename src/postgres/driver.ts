/** Makes a client of the package `pg` for one connection, with the password of this moment. */
import type { Client, ClientConfig } from "pg";
import { type Clock, afterSilence } from "../base/time/clock.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

export interface DriverOptions {
  /**
   * Overrides the one in the address. A function is called for every new connection. Absent: from
   * the address, PGPASSWORD or ~/.pgpass.
   */
  readonly password?: string | ((parameters: unknown) => unknown) | undefined;
  /** Options of `pg`, except for `connectionString` and `password`. */
  readonly driver?: object | undefined;
}

/** With the parts that the driver's types leave out. */
export type DriverClient = Client & {
  readonly processID: number;
  readonly connectionParameters: unknown;
};

/** The parsers that the program may have set for its own queries do not apply. */
const asText = { getTypeParser: () => (text: string) => text };

/**
 * The client is not connected yet. Rejects with TrubaError BADCONFIG, or with NOQUORUM when a
 * function of the program fails.
 */
export async function newClient(
  url: string,
  { password, driver }: DriverOptions,
  clock: Clock,
): Promise<DriverClient> {
  const { default: pg } = await import("pg").catch((cause: unknown) => {
    if (systemErrorCode(cause)?.endsWith("MODULE_NOT_FOUND") !== true) throw cause;
    const text = "--log postgres:// needs the package pg: npm install pg";
    throw new TrubaError("BADCONFIG", text, { cause });
  });
  const given: ClientConfig = { fallback_application_name: "truba", ...driver };
  // The driver takes 0 for no limit.
  given.connectionTimeoutMillis ||= limits.storeConnectMaxMs;
  const make = (stream: ClientConfig["stream"]): DriverClient => {
    try {
      const config = { ...given, connectionString: url, types: asText, stream };
      return new pg.Client(config as ClientConfig) as DriverClient;
    } catch (error) {
      if (stream === undefined) throw unusable(error, url);
      throw new TrubaError("NOQUORUM", `the function log.stream failed: ${errorText(error)}`);
    }
  };
  // The program's own stream may connect at once, so it is made only when the password is there.
  const plain = make(undefined);
  // The driver would throw from an event handler, and so end the process.
  if (typeof plain.ssl === "string") {
    const text = `ssl is ${shown(plain.ssl)}, which pg does not know; use sslmode=verify-full, no-verify or disable in the address`;
    throw new TrubaError("BADCONFIG", text);
  }
  const secret =
    typeof password === "function"
      ? await passwordOf(() => password(plain.connectionParameters), clock)
      : password;
  const client = given.stream === undefined ? plain : make(given.stream);
  // As an option it would lose against the connection string, even one without a password.
  if (secret !== undefined && secret !== "") client.password = secret;
  return client;
}

/** `HOST:PORT`, after the driver has applied its defaults. */
export function hostOf({ host, port }: DriverClient): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Without a cause: the parser's error may hold the address. */
function unusable(error: unknown, url: string): TrubaError {
  const isFile = error instanceof Error && "syscall" in error;
  const files = url.match(/(?<=[?&])ssl(rootcert|cert|key)=[^&]*/g)?.join(", ");
  const hint = error instanceof URIError ? "; write % as %25" : "";
  const text = isFile
    ? `a file of the address (${files}) cannot be read: ${errorText(error)}`
    : `pg refuses the address: ${errorText(error)}${hint}`;
  return new TrubaError("BADCONFIG", text);
}

async function passwordOf(ask: () => unknown, clock: Clock): Promise<string | undefined> {
  const { storeAnswerMaxMs } = limits;
  const password = await new Promise((resolve, reject) => {
    const deadline = afterSilence(clock, storeAnswerMaxMs, () =>
      reject(new Error(`it gave no answer within ${storeAnswerMaxMs} ms`)),
    );
    void Promise.resolve()
      .then(ask)
      .then(resolve, reject)
      .finally(() => deadline.cancel());
  }).catch((cause: unknown) => {
    throw new TrubaError("NOQUORUM", `the function log.password failed: ${errorText(cause)}`, {
      cause,
    });
  });
  if (password === undefined || typeof password === "string") return password;
  const text = `the function log.password gave a value of the type ${typeof password}; it must give a string`;
  throw new TrubaError("BADCONFIG", text);
}
