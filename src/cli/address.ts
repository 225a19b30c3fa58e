/** The addresses of flags and settings, which are stricter than those that `connect` accepts. */
import { isIP } from "node:net";
import type { Address } from "../base/network/network.ts";
import { shown } from "../base/shown-value.ts";
import { addressIn, addressText } from "../base/network/addresses.ts";
import { badUsage } from "./command-failure.ts";
import { addressVariable } from "./connection-flags.ts";

const hostName =
  /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?)*$/i;

/** Accepts only `HOST:PORT` in full, with a well-formed host. Port 0 means any free port. */
export function fullAddressIn(text: string, portMin = 1): Address | undefined {
  const address = addressIn(text, portMin);
  if (address === undefined || addressText(address) !== text) return undefined;
  // A host of digits and dots must be valid IPv4: `127.0.0.300` would pass as a name.
  const isName = hostName.test(address.host) && !/^[\d.]+$/.test(address.host);
  return isName || isIP(address.host) !== 0 ? address : undefined;
}

/** Parses the comma-separated value of `--address`. Throws CommandFailure if it is invalid. */
export function addressesOf(given: string): Address[] {
  return given.split(",").map((text) => {
    const address = fullAddressIn(text.trim());
    if (address === undefined) throw badUsage(addressProblem(given));
    return address;
  });
}

/** The error message for an invalid `--address`. */
export function addressProblem(given: string): string {
  const source = given === process.env[addressVariable] ? addressVariable : "--address";
  return `${source} is ${shown(given)}; it must be HOST:PORT, with an IPv6 host in brackets`;
}
