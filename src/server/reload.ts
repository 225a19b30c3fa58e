/** A reload as RESP and HTTP ask for it. The command line reads and applies the files. */
import { TrubaError } from "../base/errors.ts";
import type { ReloadReport } from "../protocol/reload-report.ts";
import type { ServerContext } from "./server-context.ts";

/**
 * Rereads the node's files, and closes the connections that have lost access. The `caller`, a
 * connection or an HTTP call, is spared so that it gets its answer. Throws TrubaError BADCONFIG,
 * after which nothing has changed, or NOTSUPPORTED.
 */
export function reload(context: ServerContext, caller: object): ReloadReport {
  if (context.rereadFiles === undefined)
    throw new TrubaError(
      "NOTSUPPORTED",
      "this node is embedded in a program and has no files to reload; restart the program with new options",
    );
  const report = context.rereadFiles();
  for (const closeRevoked of context.reloadListeners) closeRevoked(caller);
  return report;
}
