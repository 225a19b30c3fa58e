/** Normalizes the web origins given in the configuration. */

/** Scheme, host and non-default port, as browsers send them (RFC 6454 §6.1); else `undefined`. */
export function originOf(given: string): string | undefined {
  if (!/^https?:\/\//i.test(given) || !URL.canParse(given)) return undefined;
  const { origin, username, password, pathname, search, hash } = new URL(given);
  const isMore = username + password + search + hash !== "" || pathname !== "/";
  return isMore || /[*?#@]/.test(given) ? undefined : origin;
}
