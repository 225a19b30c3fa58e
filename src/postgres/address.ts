/** `postgres://USER@HOST[:PORT][,HOST]/DB[?sslmode=…]`, and the name of a schema. */

export interface PostgresAddress {
  /** The address without password and parameters, for messages. */
  readonly text: string;
  /** Empty: the driver's default. */
  readonly role: string;
  readonly hasPassword: boolean;
  /** One for each host, with the port. */
  readonly urls: readonly URL[];
}

export const defaultSchema = "truba";

const form = /^postgres(?:ql)?:\/\/([^/?#]*@)?([^/?#@]+)(\/[^/?#@]+)(\?[^#]*)?$/;
const malformed = { problem: "must be own or postgres://USER@HOST[:PORT][,HOST]/DATABASE" };

/** The problem never repeats the text, which may hold a password. */
export function readPostgresAddress(text: string): PostgresAddress | { readonly problem: string } {
  const [, login = "", hosts = "", database = "", query = ""] = form.exec(text) ?? [];
  try {
    const urls = hosts
      .split(",")
      .map((host) => new URL(`postgres://${login}${host}${database}${query}`));
    const [first] = urls;
    if (first === undefined || urls.some(({ hostname }) => hostname === "")) return malformed;
    for (const url of urls) url.port ||= "5432";
    const { username, password, searchParams } = first;
    return {
      text: `postgres://${username === "" ? "" : `${username}@`}${hosts}${database}`,
      role: decodeURIComponent(username),
      hasPassword: password !== "" || searchParams.has("password"),
      urls,
    };
  } catch {
    return malformed;
  }
}

/** The name stands in the bodies of routines, so only plain ones are taken. */
export function readSchemaName(text: string): string | { readonly problem: string } {
  if (/^(?!pg_)[a-z_][a-z0-9_]{0,62}$/.test(text)) return text;
  return { problem: "must be 1 to 63 of a-z, 0-9 and _, and not begin with a digit or pg_" };
}
