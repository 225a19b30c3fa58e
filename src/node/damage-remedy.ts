/** The next step after a start has found damage. docs/operations/runbook.md has the same steps. */
import { advisesTrubaCommand, moveAsideCommand, recoverCommand } from "../base/advised-commands.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { silentLogger } from "../base/logger.ts";
import { namesArchive } from "./archive/archive-errors.ts";
import { ArchiveState, type StoredState } from "./archive/archive-state.ts";
import { isConfirmed, readIdentity } from "./identity/identity.ts";

/** Adds the remedy to damage or a read error that prevents a start, unless it has its own. */
export function withDamageRemedy(
  error: unknown,
  environment: Environment,
  directory: string,
): unknown {
  const { files } = environment;
  if (!Error.isError(error) || advisesTrubaCommand(error.message)) return error;
  const isUnreadable = [error, error.cause].some((each) => systemErrorCode(each) === "EIO");
  const isDamage = error instanceof TrubaError && error.code === "DATADAMAGED";
  if (!isUnreadable && !isDamage) return error;
  const archive = storedArchive(environment, directory);
  // The steps below would send the operator to a directory that is sound, or empty.
  if (namesArchive(error.message)) return error;
  if (archive?.awaitsBase && !isConfirmed(files, directory)) return error;
  const rejoin = `In a cluster whose other members are ready, run "${moveAsideCommand(files, directory)}" and start again with --join`;
  const steps = [
    error.message,
    isUnreadable
      ? "Check the disk, and start again"
      : "If a file was moved, put it back and start again",
    ...(mayRejoin(files, directory) ? [rejoin] : []),
    // It uses the archive. A restore would drop the intact writes that the archive lacks.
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

/** What the directory remembers of its archive, if it has one. */
export function storedArchive(
  environment: Environment,
  directory: string,
): StoredState | undefined {
  try {
    const { current } = new ArchiveState({ ...environment, logger: silentLogger }, directory);
    return current.url === "" ? undefined : current;
  } catch {
    return undefined;
  }
}

/** Without its identity, a directory does not show whether it has peers. */
function mayRejoin(files: FileSystem, directory: string): boolean {
  try {
    return readIdentity(files, `${directory}/node.json`).membership?.isReplaceable === true;
  } catch {
    return true;
  }
}
