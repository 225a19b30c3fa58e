/**
 * `truba recover`: creates a new data directory from what is intact in a damaged one, or in the
 * survivors of a cluster that has lost its majority.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { unusedSibling } from "../../../base/advised-commands.ts";
import { TrubaError, errorText, systemErrorCode } from "../../../base/errors.ts";
import { lockForReading, type ReadLock } from "../../../base/ownership/read-lock.ts";
import { shown } from "../../../base/shown-value.ts";
import { type StoredState, copiedText } from "../../../node/archive/archive-state.ts";
import type { StoppedDirectory } from "../../../node/backup/folder-backup.ts";
import { newestIdentity, recoverCluster } from "../../../node/backup/recover.ts";
import { RecoveryRefusal } from "../../../node/backup/recovery-refusal.ts";
import { salvageIdentity } from "../../../node/backup/salvaged-identity.ts";
import type { BackupSource } from "../../../node/backup/survivors.ts";
import { storedArchive } from "../../../node/damage-remedy.ts";
import { printWarnings, withCleanExit } from "./backup-progress.ts";
import { CommandFailure, badUsage, badUsageExitCode } from "../../command-failure.ts";
import { findDataDirectory } from "../data-directory.ts";
import { cellText } from "../../output.ts";
import { pathArgument } from "../../path-argument.ts";
import { type RecoverFlags, recoverLine } from "./recover-command.ts";
import { type OldMember, probeOldMembers } from "./recover-probe.ts";
import { isArchivePlace, isRemote } from "./archive-argument.ts";
import { archiveAsBackup } from "./recover-archive.ts";
import { RecoverProgress } from "./recover-progress.ts";
import { reportText } from "./recover-report.ts";
import { shapeOf } from "./restore-shape.ts";
import { RestoreTarget, mustBeEmpty } from "./restore.ts";
import { systemEnvironment } from "../../system-environment.ts";

type CheckedFlags = RecoverFlags & { readonly with: readonly string[] };

export async function runRecover(given: RecoverFlags): Promise<void> {
  const flags = {
    ...given,
    data: findDataDirectory(given.data).path,
    to: pathArgument("--to", given.to),
    with: (given.with ?? []).map((each) => (isRemote(each) ? each : pathArgument("--with", each))),
  };
  const progress = new RecoverProgress(process.stderr);
  const text = await withCleanExit(() =>
    recover(flags, progress).catch((error: unknown) => {
      progress.finish();
      throw withNextCommand(error, flags);
    }),
  );
  // A pending connection to an unreachable machine must not keep the process alive.
  process.stdout.write(text, () => process.exit());
}

/** Returns the report. */
async function recover(flags: CheckedFlags, progress: RecoverProgress): Promise<string> {
  const shape = shapeOf(flags);
  const emptyPartitions = partitionList(flags.emptyPartitions);
  const environment = systemEnvironment();
  const archives = flags.with.filter(isArchivePlace);
  const local = flags.with.filter((other) => !archives.includes(other));
  const own = storedArchive(environment, flags.data);
  if (own !== undefined && holdsOwnWrites(own) && archives.length === 0 && !flags.withoutArchive)
    archives.push(own.url);
  const files = local.filter((other) => !statSync(other).isDirectory()).map(backupPath);
  const paths = local.filter((other) => !files.includes(other));
  mustDiffer([flags.data, ...paths]);
  checkTarget(flags, paths);
  const locks: ReadLock[] = [];
  const folder = await lockSurvivor(flags.data, progress, locks);
  const folders: StoppedDirectory[] = [];
  for (const other of paths) folders.push(await lockSurvivor(other, progress, locks));
  const members = await probeOldMembers(newestIdentity([folder, ...folders]), flags);
  const backups: (BackupSource | string)[] = [...files];
  for (const url of archives) backups.push(await archiveAsBackup(url, flags, progress));
  if (flags.acceptDataLoss) (await RestoreTarget.take(environment, flags.to)).begin();
  const recovery = await recoverCluster(environment, {
    ...shape,
    folder,
    folders,
    backups,
    emptyPartitions,
    directory: flags.acceptDataLoss ? flags.to : undefined,
    onStep: progress.update,
    beforeFinish() {
      for (const lock of locks) lock.check();
    },
    onUntagged(text) {
      progress.finish();
      process.stderr.write(`${text}\n`);
    },
    onDamagedItem({ group, item }) {
      if (!flags.listDamaged) return;
      progress.finish();
      process.stdout.write(`damaged\t${group}\t${item}\n`);
    },
  });
  progress.finish();
  printWarnings([...recovery.warnings, ...members.flatMap(warningsOf)].map(cellText));
  return reportText(recovery, flags, { members, hasArchive: own !== undefined, archives });
}

/** Otherwise the archive has the writes of another directory, which must not be mixed with these. */
function holdsOwnWrites({ awaitsBase, isReplaced, gap }: StoredState): boolean {
  return !awaitsBase && !isReplaced && gap !== copiedText;
}

function withNextCommand(error: unknown, flags: CheckedFlags): unknown {
  const text = errorText(error);
  const code = systemErrorCode(error);
  if (code === "DATALOCKED")
    return new CommandFailure(
      `${text}; stop that node first, and then run:\n${recoverLine(flags)}`,
    );
  if (code === "EIO")
    return new CommandFailure(`${text}; check the disk, and then run:\n${recoverLine(flags)}`);
  if (code === "ENOSPC")
    return new CommandFailure(
      `${text}; free some space or choose another --to, and then run:\n${recoverLine(flags)}`,
    );
  if (!(error instanceof RecoveryRefusal)) return error;
  const { remedy } = error;
  const change =
    "without" in remedy
      ? withoutSource(flags, remedy.without)
      : { emptyPartitions: remedy.emptyPartitions.join() || undefined };
  const lead = "without" in remedy ? "; to go on without it" : "";
  const exitCode = error.code.startsWith("BAD") ? badUsageExitCode : 1;
  return new CommandFailure(`${text}${lead}:\n${recoverLine({ ...flags, ...change })}`, exitCode);
}

/** Without a given archive, the directory's own would take its place, and is often the same. */
function withoutSource(flags: CheckedFlags, source: string): Partial<RecoverFlags> {
  const others = flags.with.filter((path) => path !== source);
  const isArchive = isArchivePlace(source) || !flags.with.includes(source);
  const hasOwn = storedArchive(systemEnvironment(), flags.data) !== undefined;
  return { with: others, withoutArchive: flags.withoutArchive === true || (isArchive && hasOwn) };
}

function partitionList(given: string | undefined): number[] {
  if (given === undefined) return [];
  if (/^\d{1,9}(, ?\d{1,9})*$/.test(given)) return given.split(",").map(Number);
  throw badUsage(
    `--empty-partitions is ${shown(given)}; it must be partition numbers, such as 2 or 2,5`,
  );
}

/** Locks the data directory until the process exits, so that no node can start on it. */
async function lockSurvivor(
  given: string,
  progress: RecoverProgress,
  locks: ReadLock[],
): Promise<StoppedDirectory> {
  const { path } = findDataDirectory(given);
  const lock = await lockForReading(path, (text) => printWarnings([text]));
  locks.push(lock);
  process.once("exit", () => lock.release());
  const { identity } = findDataDirectory(given);
  if (!(identity instanceof TrubaError)) return { path, identity };
  if (identity.code !== "DATADAMAGED") throw identity;
  const derived = await salvageIdentity(systemEnvironment(), path, progress.update);
  progress.finish();
  printWarnings([
    `${cellText(identity.message)}. If you have a copy of it, put that back instead. The other files show ${derived.partitions} partitions, but not the cluster's id, so check yourself that anything given with --with belongs to this data. Without --with, the cluster name becomes "${derived.clusterName}"`,
  ]);
  return { path, identity: derived };
}

function backupPath(path: string): string {
  if (statSync(path).isFile()) return path;
  throw badUsage(`--with ${path} is not a file or a directory`);
}

function mustDiffer(paths: readonly string[]): void {
  const real = paths.map((path) => realpathSync(path));
  const repeated = paths.find((path, at) => real.indexOf(realpathSync(path)) < at);
  if (repeated !== undefined) throw badUsage(`directory ${repeated} is given twice`);
}

function checkTarget(flags: RecoverFlags, others: readonly string[]): void {
  const { data, to } = flags;
  try {
    mustBeOutside({ flag: "--data", path: data, to });
    for (const path of others) mustBeOutside({ flag: "--with", path, to });
    mustBeEmpty(to);
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    const line = recoverLine({ ...flags, to: unusedSibling({ existsSync }, data, "recovered") });
    throw new CommandFailure(`${error.message}:\n${line}`, error.exitCode);
  }
}

function mustBeOutside({ flag, path, to }: Record<"flag" | "path" | "to", string>): void {
  let existing = resolve(to);
  while (!existsSync(existing)) existing = dirname(existing);
  if (!`${realpathSync(existing)}${sep}`.startsWith(`${realpathSync(path)}${sep}`)) return;
  throw badUsage(
    `--to ${to} is inside ${flag} ${path}, which must not be modified; choose another directory`,
  );
}

function warningsOf({ name, address, state }: OldMember): string[] {
  if (state === "absent") return [];
  return [
    `member ${name} is still running at ${address} and may have newer writes. If it forms a majority with this node, start this node instead. Otherwise stop it, and pass its data directory or backup with --with`,
  ];
}
