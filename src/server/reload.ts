/** Handles reload requests from RESP and HTTP. The CLI layer reads and applies the files. */
import { TrubaError } from "../base/errors.ts";
import type { ReloadReport } from "../protocol/reload-report.ts";
import type { ServerContext } from "./server-context.ts";

/**
 * Rereads the node's files and closes the connections that have lost access. The `caller`, a
 * connection or an HTTP call, stays open to receive its response. Throws TrubaError NOTSUPPORTED,
 * or BADCONFIG, in which case nothing has changed.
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
