/** The next step after `truba verify` has found damage. */
import { existsSync } from "node:fs";
import { moveAsideCommand, unusedSibling } from "../../../base/advised-commands.ts";
import { TrubaError } from "../../../base/errors.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { purgeAdvice } from "../../../machines/value-holders.ts";
import type { DataDirectory } from "../data-directory.ts";
import { recoverLine } from "../backup/recover-command.ts";
import type { DocumentsReport } from "./verify-documents.ts";

/** `valuesCount` of the findings are single values, which do not prevent a start. */
export function adviceText(
  directory: DataDirectory,
  damage: DocumentsReport["damage"],
  valuesCount: number,
): string {
  const { path, identity } = directory;
  const known = identity instanceof TrubaError ? undefined : identity;
  const serve = `  truba serve --data ${shellWord(path)}`;
  const recover = recoverLine({ data: path, to: unusedSibling({ existsSync }, path, "recovered") });
  const moveAside = `  ${moveAsideCommand({ existsSync }, path)}`;
  if (damage.some(({ code }) => code === "DATAVERSION"))
    return "A newer version of Truba has written this directory. Install it, and repeat the command.";
  if (known?.log !== undefined)
    return `Start the node with its usual options: it replaces damaged checkpoints from PostgreSQL.
If it does not start, move this directory aside first. Only documents are not in the database:
${moveAside}`;
  const isOnlyValues = damage.length === valuesCount;
  if (known?.membership?.isReplaceable === true || (hasPeers(directory) && isOnlyValues))
    return `Start the node with its usual options. It repairs itself from the other members, or names the next step:
${serve}
If the cluster has lost its majority for good, stop all nodes, and see what can be saved:
${recover}`;
  if (isOnlyValues)
    return `Only these items are affected. Start the node or application as usual, and delete them or write them again:
${serve}
Then, ${purgeAdvice}.
To get their values from a backup instead, add --with FILE to:
${recover}`;
  return `If a file was moved or the disk has failed, repair that first. Otherwise ${hasPeers(directory) ? "stop all nodes, and " : ""}see what can be saved:
${recover}`;
}

export function hasPeers({ identity }: DataDirectory): boolean {
  return !(identity instanceof TrubaError) && (identity.membership?.roster.members.length ?? 0) > 1;
}
