/** Normalizes the web origins given in the configuration. */
import { TrubaError } from "../errors.ts";
import { limits } from "../limits.ts";
import { shown } from "../shown-value.ts";

/** Scheme, host and non-default port, as browsers send them (RFC 6454 §6.1); else `undefined`. */
export function originOf(given: string): string | undefined {
  if (!/^https?:\/\//i.test(given) || !URL.canParse(given)) return undefined;
  const { origin, username, password, pathname, search, hash } = new URL(given);
  const isMore = username + password + search + hash !== "" || pathname !== "/";
  return isMore || /[*?#@]/.test(given) ? undefined : origin;
}

/** Normalizes the library's option `name`. Throws TrubaError BADCONFIG. */
export function checkedOrigins(given: unknown, name: string): readonly string[] {
  if (!Array.isArray(given) || given.length > limits.originsMaxCount) {
    const what = Array.isArray(given) ? `has ${given.length} entries` : `is ${shown(given)}`;
    throw new TrubaError(
      "BADCONFIG",
      `${name} ${what}; it must be a list of at most ${limits.originsMaxCount}`,
    );
  }
  return given.map((text) => {
    const origin = typeof text === "string" ? originOf(text) : undefined;
    if (origin !== undefined) return origin;
    throw new TrubaError(
      "BADCONFIG",
      `one of ${name} is ${shown(text)}; it must be an origin such as https://app.example:8443`,
    );
  });
}
