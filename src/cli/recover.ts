/** `truba recover`: a new cluster from the survivors of one that has lost its majority. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { TrubaError } from "../base/errors.ts";
import { holdFolder } from "../base/folder-lock.ts";
import { type Recovery, recoverCluster } from "../node/backup/recover.ts";
import { counted, withProgress } from "./backup-progress.ts";
import { CommandFailure, badUsage } from "./command-failure.ts";
import { findDataDirectory } from "./data-directory.ts";
import { cellText, numberColumns, tableText } from "./output.ts";
import { pathArgument } from "./path-argument.ts";
import type { ReachFlags } from "./reach-flags.ts";
import { type OldMember, askOldMembers } from "./recover-probe.ts";
import { Target, bumpOf, mustBeEmpty } from "./restore.ts";
import { systemEnvironment } from "./system-environment.ts";

interface RecoverFlags extends ReachFlags {
  readonly data: string;
  readonly to: string;
  readonly with?: readonly string[];
  readonly acceptDataLoss: boolean;
  readonly bump?: string;
}

export async function runRecover(flags: RecoverFlags): Promise<void> {
  const { path } = findDataDirectory(flags.data);
  const to = pathArgument("--to", flags.to);
  const bump = bumpOf(flags.bump);
  const environment = systemEnvironment();
  const text = await withProgress("Recover", async (onProgress) => {
    const backups = flags.with?.map(backupPath);
    mustBeOutside({ path, to });
    mustBeEmpty(to);
    const lock = await holdFolder(path).catch((error: unknown) => {
      if (!(error instanceof TrubaError)) throw error;
      throw new CommandFailure(`${error.message}; stop that node first`);
    });
    process.once("exit", () => lock.release());
    const { identity } = findDataDirectory(flags.data);
    if (identity instanceof TrubaError) throw identity;
    const members = await askOldMembers(identity, flags);
    if (flags.acceptDataLoss) (await Target.take(environment, to)).begin();
    const directory = flags.acceptDataLoss ? to : undefined;
    const options = { folder: { path, identity }, backups, directory, bump, onProgress };
    const recovery = await recoverCluster(environment, options);
    for (const warning of [...recovery.warnings, ...members.flatMap(warningsOf)])
      process.stderr.write(`truba: warning: ${cellText(warning)}\n`);
    return `${planText(recovery, members)}\n${flags.acceptDataLoss ? doneText(to) : dryRunText(to)}`;
  });
  // A connection to a machine that is off must not keep the process.
  process.stdout.write(text, () => process.exit());
}

function backupPath(given: string): string {
  const path = pathArgument("--with", given);
  if (statSync(path).isFile()) return path;
  throw badUsage(
    `--with ${path} is not a file; of a folder, make one: truba backup FILE --data DIR`,
  );
}

function mustBeOutside({ path, to }: Record<"path" | "to", string>): void {
  let existing = resolve(to);
  while (!existsSync(existing)) existing = dirname(existing);
  if (!`${realpathSync(existing)}${sep}`.startsWith(`${realpathSync(path)}${sep}`)) return;
  throw badUsage(`--to ${to} is within --data ${path}, which must not change; name another place`);
}

function warningsOf({ name, address, state }: OldMember): string[] {
  if (state === "absent") return [];
  return [
    `the member ${name} still runs at ${address}, and may hold later writes. If it and this node are a majority, start this node instead. Otherwise stop it, and pass its backup with --with`,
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
  return `${table}${counted(documents, "document")}${merged}\n${asked}`;
}

function dryRunText(to: string): string {
  return `This was a dry run: nothing was written. Writes that no source above has received will be lost.
If a majority of the old nodes can start again, start them instead: that loses nothing.
Otherwise stop all old nodes, and add each other survivor's backup with --with.
Then repeat the command with --accept-data-loss to write ${cellText(to)}.
`;
}

function doneText(to: string): string {
  return `Recovered into ${cellText(to)}, as a new cluster of one node. Next:
1. Keep all old nodes stopped, and move their folders aside: an old majority would serve again.
2. Start the first node: truba serve --data ${cellText(to)}, with its usual options.
3. Start the others with empty folders and --join.
`;
}
