/** The next step after a start has found damage. docs/operations/runbook.md has the same steps. */
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { isError } from "../base/realm.ts";
import { shellWord } from "../base/shell-word.ts";
import { readIdentity } from "./identity.ts";

/** Adds the remedy to damage or a read error that prevents a start, unless it has its own. */
export function withDamageRemedy(error: unknown, files: FileSystem, directory: string): unknown {
  if (!isError(error) || /; (run "truba|restore it)/.test(error.message)) return error;
  const isUnreadable = [error, error.cause].some((each) => systemErrorCode(each) === "EIO");
  const isDamage = error instanceof TrubaError && error.code === "DATADAMAGED";
  if (!isUnreadable && !isDamage) return error;
  const steps = [
    error.message,
    isUnreadable
      ? "Check the disk, and start again"
      : "If a file was moved, put it back and start again",
    ...(isReplaceable(files, directory) ? [rejoinText(directory)] : []),
    `Otherwise ${recoverText(directory)}`,
  ];
  const message = steps.join(". ");
  return isDamage
    ? new TrubaError(error.code, message, { cause: error.cause })
    : Object.assign(error, { message });
}

export function damagedReplicaText(directory: string): string {
  return `a replica is damaged and out of service; its files are kept, and it is replaced once the other members have a majority. If they cannot get one, put the file back or repair the disk, and restart. Otherwise stop all nodes, and ${recoverText(directory)}`;
}

/** The command comes last, so that it can be copied up to the end of the line. */
function recoverText(directory: string): string {
  return `see what can be saved with: truba recover --data ${shellWord(directory)} --to ${beside(directory, "recovered")}`;
}

function rejoinText(directory: string): string {
  return `If the other members are ready, run "mv ${shellWord(directory)} ${beside(directory, "damaged")}" and start again with --join`;
}

function beside(directory: string, suffix: string): string {
  const path = directory.replace(/[\\/]+$/, "");
  return shellWord(/(^|[\\/])\.\.?$/.test(path) ? `${path}/../${suffix}` : `${path}-${suffix}`);
}

function isReplaceable(files: FileSystem, directory: string): boolean {
  try {
    return readIdentity(files, `${directory}/node.json`).membership?.isReplaceable === true;
  } catch {
    return false;
  }
}
