/** Opens a node's documents, which share the node's turns, write restrictions and lifecycle. */
import type { Environment } from "../../base/environment.ts";
import { sourceOf } from "../../cluster/roster/roster.ts";
import { Documents, type DocumentsParts } from "../../documents/documents.ts";
import type { OpenedDirectory } from "./node-start.ts";

/** Throws TrubaError DATADAMAGED or DATAVERSION if the document journal cannot be read. */
export function openDocuments(
  { files, clock, random, logger }: Environment,
  { path, wal, identity, entryMaxBytes, historyDays, database }: OpenedDirectory,
  callbacks: Pick<DocumentsParts, "wake" | "onUnlogged">,
): Promise<Documents> {
  return Documents.open({
    files,
    clock,
    random,
    logger,
    wal,
    directory: `${path}/documents`,
    source: sourceOf(identity),
    nodeId: identity.nodeId,
    entryMaxBytes,
    ...callbacks,
    historyDays,
    log: database === undefined ? "directory" : "database",
  });
}
