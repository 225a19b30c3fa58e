/** Parses the node addresses that `connect` accepts. */
import { TrubaError } from "../errors.ts";
import type { Address } from "./network.ts";
import { isUrl } from "../realm.ts";
import { shown } from "../shown-value.ts";

const defaultPort = 8_765;

/** Accepts an array or a comma-separated string. Throws TrubaError BADVALUE. */
export function addressList(
  given: string | URL | readonly (string | URL)[],
): [string, ...string[]] {
  const list: readonly unknown[] = typeof given === "string" ? given.split(",") : [given].flat();
  const [first, ...rest] = list.map((one) => {
    if (typeof one === "string" || isUrl(one)) return String(one).trim();
    throw new TrubaError("BADVALUE", `an address is ${shown(one)}; it must be text`);
  });
  if (first === undefined) throw new TrubaError("BADVALUE", "connect needs an address");
  return [first, ...rest];
}

/** `HOST`, `HOST:PORT` or `[IPV6]:PORT`, with optional `truba://`. Throws TrubaError BADVALUE. */
export function parseAddress(text: string): Address {
  const address = addressIn(text);
  if (address !== undefined) return address;
  throw new TrubaError(
    "BADVALUE",
    `${JSON.stringify(text)} is not a node address; it must be HOST, HOST:PORT or [IPV6]:PORT`,
  );
}

export function isAddress(text: string): boolean {
  return addressIn(text) !== undefined;
}

/** Like {@link parseAddress}, but returns `undefined` for invalid text. */
export function addressIn(text: string, portMin = 1): Address | undefined {
  // A bare port number would be dialed as a one-part IPv4 address.
  if (/^(?:truba:\/\/)?[1-9]\d*\/?$/.test(text)) return undefined;
  const parts =
    /^(?:truba:\/\/)?(?:\[([0-9a-fA-F:.]+(?:%[\w.:-]+)?)\]|([^\s:/[\]]+))(?::(\d{1,5}))?\/?$/.exec(
      text,
    );
  const host = parts?.[1] ?? parts?.[2];
  const port = parts?.[3] === undefined ? defaultPort : Number(parts[3]);
  return host !== undefined && port >= portMin && port <= 65_535 ? { host, port } : undefined;
}

/** `HOST:PORT`, or the path of a socket. */
export function addressText({ host, port, path }: Address): string {
  if (path !== undefined) return path;
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
