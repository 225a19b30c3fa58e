/**
 * The line that `truba serve` prints when it is ready. `truba dev` and users' scripts wait for it.
 */
import type { Address } from "../../base/network/network.ts";
import { addressText } from "../../base/network/addresses.ts";

export function readyLine(parts: {
  version: string;
  address: Address;
  url: string | undefined;
  place: string;
}): string {
  const { version, address, url, place } = parts;
  const addresses = url === undefined ? addressText(address) : `${addressText(address)}, ${url}`;
  return `truba ${version} ready on ${addresses}, data in ${place}\n`;
}

/** The URL of the HTTP port, if this is a ready line that has one. */
export function urlInReadyLine(line: string): string | undefined {
  return /ready on \S+, (http\S+),/.exec(line)?.[1];
}
