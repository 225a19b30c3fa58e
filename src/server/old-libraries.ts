/**
 * Refuses libraries older than the previous release. They state no version, so they are known by
 * what they leave out: they ask for a heartbeat without naming their library or process. The command
 * line of the previous release does the same, but it neither subscribes nor opens a directory as an
 * application. So those two steps are where the refusal comes.
 */
import { TrubaError } from "../base/errors.ts";
import { minVersion } from "../base/feature-level.ts";
import type { ListedClient } from "./server-context.ts";

/** Throws TrubaError NOTSUPPORTED. */
export function refuseOldLibrary(client: ListedClient): void {
  if (!client.hasAskedHeartbeat || client.libraryName !== "" || client.process !== "") return;
  const text = `this node needs the Truba library ${minVersion} or newer; update the package truba in the application. A client of your own must first send CLIENT SETINFO LIB-NAME`;
  throw new TrubaError("NOTSUPPORTED", text);
}
