/**
 * Parses schema names and `postgres://USER@HOST[:PORT][,HOST]/DATABASE?PARAMETERS`, in which every
 * part is optional. Only the host list is split here. `pg` parses each resulting address, and takes
 * missing parts from PGHOST, PGPORT and similar variables.
 */

export interface PostgresAddress {
  /** The address for messages, without the password or parameters other than host and port. */
  readonly text: string;
  /** Empty for the driver's default. */
  readonly role: string;
  readonly hasPassword: boolean;
  /** One connection string per host. An empty string leaves everything to the driver's options. */
  readonly urls: readonly string[];
}

export const defaultSchema = "truba";

/** Rejects an `@` after the hosts, except in a parameter: it indicates an unencoded password. */
const form = /^postgres(?:ql)?:\/\/([^/?#]*@)?([^/?#@]*)(?!\?[^=]*@)(\/[^/?#@]*)?(\?[^#]*)?$/;
const malformed = "must be own or postgres://USER@HOST[:PORT][,HOST]/DATABASE";

/** Rewords a problem for an option that does not accept `own`. */
export function withoutOwnLog(problem: string): string {
  return problem.replace("own or ", "");
}

/** The returned problem never quotes the address, which may contain a password. */
export function readPostgresAddress(text: string): PostgresAddress | { readonly problem: string } {
  // A space makes `pg` URL-encode the whole address, which double-encodes some escapes.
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
 * `pg` 8 treats three SSL modes as `verify-full`, and warns on the console that version 9 will
 * verify less. Rewriting them to `verify-full` keeps the verification in every version, and avoids
 * the warning.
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

/** The name is interpolated into routine bodies, so only plain identifiers are accepted. */
export function readSchemaName(text: string): string | { readonly problem: string } {
  if (/^(?!pg_)[a-z_][a-z0-9_]{0,62}$/.test(text)) return text;
  return {
    problem:
      "must be 1 to 63 characters from a-z, 0-9 and _, and must not begin with a digit or pg_",
  };
}
