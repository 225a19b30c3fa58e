/**
 * `postgres://USER@HOST[:PORT][,HOST]/DATABASE?PARAMETERS`, of which every part is optional, and
 * the name of a schema. Only the list of hosts is split here: `pg` reads each resulting address,
 * and takes what it lacks from PGHOST, PGPORT and the like.
 */

export interface PostgresAddress {
  /** For messages: without the password, and without parameters other than host and port. */
  readonly text: string;
  /** Empty: the driver's default. */
  readonly role: string;
  readonly hasPassword: boolean;
  /** A connection string for each host. Empty text leaves everything to the driver's options. */
  readonly urls: readonly string[];
}

export const defaultSchema = "truba";

/** An `@` after the hosts, unless it is in a parameter, is the end of an unencoded password. */
const form = /^postgres(?:ql)?:\/\/([^/?#]*@)?([^/?#@]*)(?!\?[^=]*@)(\/[^/?#@]*)?(\?[^#]*)?$/;
const malformed = "must be own or postgres://USER@HOST[:PORT][,HOST]/DATABASE";

/** The problem never repeats the text, which may hold a password. */
export function readPostgresAddress(text: string): PostgresAddress | { readonly problem: string } {
  // A space makes `pg` encode the whole address, and so some of its escapes twice.
  const parts = form.exec(text.replaceAll(" ", "%20"));
  if (parts === null) {
    const hint = "; in a password, write / as %2F, ? as %3F and # as %23";
    return { problem: malformed + (/^postgres(ql)?:\/\/.*[/?#].*@/.test(text) ? hint : "") };
  }
  const [, login = "", hosts = "", database = "", query = ""] = parts;
  const list = hosts.split(",");
  if (hosts !== "" && !list.every((host) => host !== "" && URL.canParse(`postgres://${host}`)))
    return { problem: malformed };
  const { username, password, searchParams } = new URL(`postgres://${login}host${query}`);
  const place = query.match(/(?<=[?&])(host|port)=[^&]*/g)?.join("&");
  const rest = (database || "/") + withPlainSslMode(query, searchParams);
  return {
    text: `postgres://${username && `${username}@`}${hosts}${database}${place === undefined ? "" : `?${place}`}`,
    role: searchParams.get("user") ?? decoded(username),
    hasPassword: password !== "" || searchParams.has("password"),
    urls: list.map((host) => `postgres://${login}${host}${rest}`),
  };
}

/**
 * `pg` 8 takes three modes for `verify-full`, and warns on the console that version 9 will check
 * less. Naming the mode keeps the check with every version, and leaves nothing to warn of.
 */
function withPlainSslMode(query: string, parameters: URLSearchParams): string {
  if (parameters.get("uselibpqcompat") === "true") return query;
  return query.replaceAll(/(?<=[?&]sslmode=)(prefer|require|verify-ca)(?=&|$)/g, "verify-full");
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The name stands in the bodies of routines, so only plain ones are taken. */
export function readSchemaName(text: string): string | { readonly problem: string } {
  if (/^(?!pg_)[a-z_][a-z0-9_]{0,62}$/.test(text)) return text;
  return { problem: "must be 1 to 63 of a-z, 0-9 and _, and not begin with a digit or pg_" };
}
