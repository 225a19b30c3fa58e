/** Where a database is, in a spelling that all its handles share. See `ClientWorld.places`. */
import { realPath } from "../base/files/user-path.ts";
import { addressText } from "../base/network/addresses.ts";
import type { Address } from "../base/network/network.ts";
import type { OpenOptions } from "./open-options.ts";

/** `logName` is the schema and address of a log in PostgreSQL, which several directories may share. */
export function placesOfDirectory(
  directory: string,
  logName: string | undefined,
  { log }: Pick<OpenOptions, "log">,
): string[] {
  // A stream of the application's own may lead to any server.
  const hasStream = typeof log === "object" && "stream" in log && log.stream !== undefined;
  return logName === undefined || hasStream
    ? [realPath(directory)]
    : [realPath(directory), logName];
}

export function placeOfAddress(address: Address): string {
  const host = address.host.toLowerCase();
  return addressText({ ...address, host: host === "localhost" ? "127.0.0.1" : host });
}
