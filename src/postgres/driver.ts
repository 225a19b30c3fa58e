/** Creates a `pg` client for one connection, with the current password. */
import type { Client, ClientConfig } from "pg";
import { type Clock, afterSilence } from "../base/time/clock.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

export interface DriverOptions {
  /**
   * Overrides the password in the address. A function is called for each new connection. By default
   * the password comes from the address, PGPASSWORD or ~/.pgpass.
   */
  readonly password?: string | ((parameters: unknown) => unknown) | undefined;
  /** Options of `pg`, except for `connectionString` and `password`. */
  readonly driver?: object | undefined;
}

/** A `pg` client, including the properties that its type declarations omit. */
export type DriverClient = Client & {
  readonly processID: number;
  readonly connectionParameters: unknown;
};

/** Returns all values as text, ignoring any type parsers that the application has registered. */
const asText = { getTypeParser: () => (text: string) => text };

/**
 * Returns a client that is not connected yet. Rejects with TrubaError BADCONFIG, or with NOQUORUM
 * if the application's `password` or `stream` function fails.
 */
export async function newClient(
  url: string,
  { password, driver }: DriverOptions,
  clock: Clock,
): Promise<DriverClient> {
  const pg = await loadDriver();
  const given: ClientConfig = { fallback_application_name: "truba", ...driver };
  // The driver treats 0 as no timeout.
  given.connectionTimeoutMillis ||= limits.storeConnectMaxMs;
  const make = (stream: ClientConfig["stream"]): DriverClient => {
    try {
      const config = { ...given, connectionString: url, types: asText, stream };
      return new pg.Client(config as ClientConfig) as DriverClient;
    } catch (error) {
      if (stream === undefined) throw invalidAddressError(error, url);
      throw new TrubaError("NOQUORUM", `the function log.stream failed: ${errorText(error)}`);
    }
  };
  // The application's stream may connect immediately, so create it only after getting the password.
  const plain = make(undefined);
  // With a string, the driver would throw from an event handler and crash the process.
  if (typeof plain.ssl === "string") {
    const text = `ssl is ${shown(plain.ssl)}, which pg does not support; use sslmode=verify-full, no-verify or disable in the address`;
    throw new TrubaError("BADCONFIG", text);
  }
  const secret =
    typeof password === "function"
      ? await passwordOf(() => password(plain.connectionParameters), clock)
      : password;
  const client = given.stream === undefined ? plain : make(given.stream);
  // Set directly, because the connection string would override an option, even with no password.
  if (secret !== undefined && secret !== "") client.password = secret;
  return client;
}

/** `HOST:PORT`, after the driver has applied its defaults. */
export function hostOf({ host, port }: DriverClient): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Omits `cause`, because the parser's error may contain the address and its password. */
function invalidAddressError(error: unknown, url: string): TrubaError {
  const isFile = Error.isError(error) && "syscall" in error;
  const files = url.match(/(?<=[?&])ssl(rootcert|cert|key)=[^&]*/g)?.join(", ");
  const hint = error instanceof URIError ? "; write % as %25" : "";
  const text = isFile
    ? `cannot read a file named in the address (${files}): ${errorText(error)}`
    : `pg rejected the address: ${errorText(error)}${hint}`;
  return new TrubaError("BADCONFIG", text);
}

async function passwordOf(ask: () => unknown, clock: Clock): Promise<string | undefined> {
  const { storeAnswerMaxMs } = limits;
  const password = await new Promise((resolve, reject) => {
    const deadline = afterSilence(clock, storeAnswerMaxMs, () =>
      reject(new Error(`timed out after ${storeAnswerMaxMs} ms`)),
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
  const text = `the function log.password returned a value of type ${typeof password}; it must return a string`;
  throw new TrubaError("BADCONFIG", text);
}

/** The comment and the `try` tell bundlers that the package may be missing. */
async function loadDriver() {
  try {
    return (await import(/* turbopackOptional: true */ "pg")).default;
  } catch (cause) {
    if (systemErrorCode(cause)?.endsWith("MODULE_NOT_FOUND") !== true) throw cause;
    const text = "--log postgres:// requires the pg package; run: npm install pg";
    throw new TrubaError("BADCONFIG", text, { cause });
  }
}
