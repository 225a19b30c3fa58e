/** Parses addresses such as `127.0.0.1:8765`, `node-1.example:8765` and `[::1]:8765`. */
import { isIPv4, isIPv6 } from "node:net";
import type { Address } from "../base/network/network.ts";
import { shown } from "../base/shown-value.ts";
import { badUsage } from "./command-failure.ts";
import { addressVariable } from "./connection-flags.ts";

const hostName =
  /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?)*$/i;
const port = /^(0|[1-9]\d{0,4})$/;

/** Parses `HOST:PORT`, IPv6 in brackets; `undefined` if invalid. Port 0 means any free port. */
export function parseAddress(text: string): Address | undefined {
  const parts = /^(?:\[([^[\]]+)\]|([^:[\]]+)):([^:]+)$/.exec(text);
  if (parts === null) return undefined;
  const [, bracketed, plain = "", digits = ""] = parts;
  const host = bracketed ?? plain;
  if (!port.test(digits) || Number(digits) > 65_535) return undefined;
  if (bracketed !== undefined) return isIPv6(host) ? { host, port: Number(digits) } : undefined;
  // A host of digits and dots must be valid IPv4: `127.0.0.300` would pass as a name.
  const valid = /^[\d.]+$/.test(host) ? isIPv4(host) : hostName.test(host);
  return valid ? { host, port: Number(digits) } : undefined;
}

/** Parses the comma-separated value of `--address`. Throws CommandFailure if it is invalid. */
export function addressesOf(given: string): Address[] {
  return given.split(",").map((text) => {
    const address = parseAddress(text.trim());
    if (address === undefined || address.port === 0) throw badUsage(addressProblem(given));
    return address;
  });
}

/** The error message for an invalid `--address`. */
export function addressProblem(given: string): string {
  const source = given === process.env[addressVariable] ? addressVariable : "--address";
  return `${source} is ${shown(given)}; it must be HOST:PORT, with an IPv6 host in brackets`;
}
