/** `truba recover`: creates a new cluster from the survivors of one that has lost its majority. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { TrubaError } from "../../base/errors.ts";
import { holdFolder } from "../../base/files/folder-lock.ts";
import { shown } from "../../base/shown-value.ts";
import type { StoppedDirectory } from "../../node/backup/folder-backup.ts";
import { type Recovery, newestIdentity, recoverCluster } from "../../node/backup/recover.ts";
import type { NewMembers } from "../../node/backup/restored-members.ts";
import { withProgress } from "./backup-progress.ts";
import { CommandFailure, badUsage } from "../command-failure.ts";
import { findDataDirectory } from "./data-directory.ts";
import { cellText, counted, numberColumns, tableText } from "../output.ts";
import { pathArgument } from "../path-argument.ts";
import type { ConnectionFlags } from "../connection-flags.ts";
import { type OldMember, probeOldMembers } from "./recover-probe.ts";
import { type ShapeFlags, listenText, shapeOf, shareText } from "./restore-shape.ts";
import { RestoreTarget, mustBeEmpty } from "./restore.ts";
import { systemEnvironment } from "../system-environment.ts";

interface RecoverFlags extends ConnectionFlags, ShapeFlags {
  readonly data: string;
  readonly to: string;
  readonly with?: readonly string[];
  readonly emptyPartitions?: string;
  readonly acceptDataLoss: boolean;
}

export async function runRecover(flags: RecoverFlags): Promise<void> {
  const { path } = findDataDirectory(flags.data);
  const to = pathArgument("--to", flags.to);
  const shape = shapeOf(flags);
  const emptyPartitions = partitionList(flags.emptyPartitions);
  const environment = systemEnvironment();
  const text = await withProgress("Recover", async (onProgress) => {
    const others = (flags.with ?? []).map((given) => pathArgument("--with", given));
    const backups = others.filter((other) => !statSync(other).isDirectory()).map(backupPath);
    const paths = others.filter((other) => !backups.includes(other));
    mustDiffer([path, ...paths]);
    mustBeOutside({ flag: "--data", path, to });
    for (const other of paths) mustBeOutside({ flag: "--with", path: other, to });
    mustBeEmpty(to);
    const folder = await lockSurvivor(path);
    const folders: StoppedDirectory[] = [];
    for (const other of paths) folders.push(await lockSurvivor(other));
    const members = await probeOldMembers(newestIdentity([folder, ...folders]), flags);
    if (flags.acceptDataLoss) (await RestoreTarget.take(environment, to)).begin();
    const directory = flags.acceptDataLoss ? to : undefined;
    const options = { ...shape, folder, folders, backups, emptyPartitions, directory, onProgress };
    const recovery = await recoverCluster(environment, options);
    for (const warning of [...recovery.warnings, ...members.flatMap(warningsOf)])
      process.stderr.write(`truba: warning: ${cellText(warning)}\n`);
    const next = flags.acceptDataLoss ? doneText(to, recovery, shape.members) : dryRunText(to);
    return `${planText(recovery, members)}\n${next}`;
  });
  // A pending connection to an unreachable machine must not keep the process alive.
  process.stdout.write(text, () => process.exit());
}

function partitionList(given: string | undefined): number[] {
  if (given === undefined) return [];
  if (/^\d{1,9}(, ?\d{1,9})*$/.test(given)) return given.split(",").map(Number);
  throw badUsage(
    `--empty-partitions is ${shown(given)}; it must be partition numbers, such as 2 or 2,5`,
  );
}

/** Locks the data directory until the process exits, so that no node can start on it. */
async function lockSurvivor(given: string): Promise<StoppedDirectory> {
  const { path } = findDataDirectory(given);
  const lock = await holdFolder(path).catch((error: unknown) => {
    if (!(error instanceof TrubaError)) throw error;
    throw new CommandFailure(`${error.message}; stop that node first`);
  });
  process.once("exit", () => lock.release());
  const { identity } = findDataDirectory(given);
  if (identity instanceof TrubaError) throw identity;
  return { path, identity };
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

function planText(recovery: Recovery, members: readonly OldMember[]): string {
  const { partitions, documents, mergedDocuments } = recovery;
  const table = tableText(
    [...numberColumns("partition", "term", "position"), "last write", "source"],
    partitions.map(({ partition, term, position, timeMs, source }) => {
      const time = timeMs === 0 ? "none" : new Date(timeMs).toISOString();
      return [partition, term, position, time, source];
    }),
  );
  const merged = mergedDocuments === 0 ? "" : `, ${mergedDocuments} merged from several survivors`;
  const names = members.map(({ name, address }) => cellText(`${name} (${address})`));
  const asked = names.length === 0 ? "" : `No old member is ready: ${names.join(", ")}\n`;
  return `${table}${counted(documents, "document")}${merged}\n${asked}${lossText(recovery)}`;
}

function lossText({ lost }: Recovery): string {
  if (lost.length === 0) return "";
  const lines = lost.map(({ partition, slots, holders }) => {
    const held = holders.length === 0 ? "" : `, which were on ${cellText(holders.join(", "))}`;
    return `Partition ${partition} is lost, and starts empty: slots ${slots.first}-${slots.last}${held}.`;
  });
  return `
${lines.join("\n")}
All records, queues, tasks, schedules, sessions, workflow runs and request ids of these slots are lost.
No survivor knows their names or their number. CLUSTER KEYSLOT NAME gives the slot of a key or queue.
Create the lost queues and schedules again. Documents, workflow definitions and session kinds are kept.
`;
}

function dryRunText(to: string): string {
  return `This was a dry run: nothing was written. Writes missing from the sources above will be lost.
If a majority of the old nodes can start again, start them instead: that loses nothing.
Otherwise stop all old nodes, and add each other survivor's data directory or backup with --with.
Then repeat the command with --accept-data-loss to write ${cellText(to)}.
`;
}

function doneText(to: string, { share }: Recovery, members: NewMembers | undefined): string {
  if (share !== undefined)
    return `Recovered into ${cellText(to)}: ${shareText(share)}Keep all old nodes stopped and move their data directories aside, or the old cluster could resume.
Start this node with its usual options: truba serve --data ${cellText(to)}${listenText(members)}
`;
  return `Recovered into ${cellText(to)}, as a new cluster of one node. Next:
1. Keep all old nodes stopped and move their data directories aside, or the old cluster could resume.
2. Start the first node: truba serve --data ${cellText(to)}, with its usual options.
3. Start the other nodes with empty data directories and --join.
`;
}
