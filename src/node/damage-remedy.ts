/** The next step after a start has found damage. docs/operations/runbook.md has the same steps. */
import { moveAsideCommand, recoverCommand, advisesTrubaCommand } from "../base/advised-commands.ts";
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { isError } from "../base/realm.ts";
import { readIdentity } from "./identity/identity.ts";

/** Adds the remedy to damage or a read error that prevents a start, unless it has its own. */
export function withDamageRemedy(error: unknown, files: FileSystem, directory: string): unknown {
  if (!isError(error) || advisesTrubaCommand(error.message)) return error;
  const isUnreadable = [error, error.cause].some((each) => systemErrorCode(each) === "EIO");
  const isDamage = error instanceof TrubaError && error.code === "DATADAMAGED";
  if (!isUnreadable && !isDamage) return error;
  const rejoin = `In a cluster whose other members are ready, run "${moveAsideCommand(files, directory)}" and start again with --join`;
  const steps = [
    error.message,
    isUnreadable
      ? "Check the disk, and start again"
      : "If a file was moved, put it back and start again",
    ...(mayRejoin(files, directory) ? [rejoin] : []),
    `Otherwise ${recoverText(files, directory)}`,
  ];
  const message = steps.join(". ");
  return isDamage
    ? new TrubaError(error.code, message, { cause: error.cause })
    : Object.assign(error, { message });
}

export function damagedReplicaText(files: FileSystem, directory: string): string {
  return `a replica is damaged and out of service; its files are kept, and it is replaced once the other members have a majority. If they cannot get one, put the file back or repair the disk, and restart. Otherwise stop all nodes, and ${recoverText(files, directory)}`;
}

/** The command comes last, so that it can be copied up to the end of the line. */
function recoverText(files: FileSystem, directory: string): string {
  return `see what can be saved with: ${recoverCommand(files, directory)}`;
}

/** Without its identity, a directory does not show whether it has peers. */
function mayRejoin(files: FileSystem, directory: string): boolean {
  try {
    return readIdentity(files, `${directory}/node.json`).membership?.isReplaceable === true;
  } catch {
    return true;
  }
}
