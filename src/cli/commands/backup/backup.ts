/**
 * `truba backup`: backs up a running node, a stopped node's data directory, or a PostgreSQL log.
 */
import { bareText } from "../../../base/files/user-text.ts";
import { addressText } from "../../../base/network/addresses.ts";
import { isWildcard } from "../../../cluster/joining/join.ts";
import { BackupReader } from "../../../node/backup/backup-reader.ts";
import type { BackupStream } from "../../../node/backup/online-backup.ts";
import { saveBackup, wholeBackup } from "../../../node/backup/whole-backup.ts";
import { storedClusterId } from "../../../postgres/postgres-import.ts";
import { badUsage } from "../../command-failure.ts";
import { systemConfigurationFiles } from "../../config/configuration-file.ts";
import { loadConfiguration } from "../../config/configuration.ts";
import { environmentNameOf } from "../../config/options.ts";
import { addressVariable } from "../../connection-flags.ts";
import { print } from "../../output.ts";
import { pathArgument } from "../../path-argument.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { backupOfAnyNode, backupOfNode } from "./backup-download.ts";
import { outputFlushed, printWarnings, summaryText, withProgress } from "./backup-progress.ts";
import type { BackupFlags } from "./backup-storage.ts";
import { stateAt } from "./recover-probe.ts";

export async function runBackup(file: string, flags: BackupFlags): Promise<void> {
  if (/^s3:\//i.test(bareText(file)))
    throw badUsage(
      'truba backup writes a file, and cannot write to a bucket; for a continuous backup there, run "truba serve --archive s3://BUCKET/PREFIX"',
    );
  const isPipe = file === "-";
  if (isPipe && process.stdout.isTTY)
    throw badUsage("cannot write a backup to a terminal; specify a file or redirect the output");
  const path = isPipe ? undefined : pathArgument("FILE", file);
  const notes: string[] = [];
  const source = await sourceOf(file, flags, notes);
  const reader = new BackupReader();
  // A closed output pipe exits the process immediately, and that must count as a failure.
  process.exitCode = 1;
  await withProgress("Backup", async (onProgress) => {
    const chunks = async function* (): BackupStream {
      for await (const chunk of source) {
        yield chunk;
        onProgress(reader.progress);
      }
    };
    if (path !== undefined) await saveBackup(path, chunks(), reader);
    else for await (const chunk of wholeBackup(chunks(), reader)) await print(chunk);
  }).finally(async () => {
    if (!reader.lacksValues) return;
    printWarnings(notes);
    await outputFlushed();
  });
  process.exitCode = 0;
  printWarnings(notes);
  (isPipe ? process.stderr : process.stdout).write(`backed up ${summaryText(reader.end())}\n`);
}

async function sourceOf(file: string, flags: BackupFlags, notes: string[]): Promise<BackupStream> {
  const { hasAddress, data, log = flags.logSchema } = flags;
  if (data === undefined && log === undefined) {
    if (hasAddress || addressVariable in process.env) return backupOfAnyNode(flags, notes);
    const address = await nodeToBackUp(flags);
    if (address !== undefined) return backupOfNode({ ...flags, address });
  }
  if (hasAddress) throw badUsage("--address cannot be combined with --data or --log");
  // A download collects garbage all the time, and a node's code would double the cost of that.
  const { backupOfDatabase, backupOfDirectory } = await import("./backup-storage.ts");
  return data === undefined
    ? backupOfDatabase(flags, notes, { file })
    : backupOfDirectory(data, flags, notes);
}

/**
 * Returns the node's address, or `undefined` to read the database that TRUBA_LOG or the
 * configuration file names. The configured node wins if it is running on that database, because it
 * also has the documents.
 */
async function nodeToBackUp(flags: BackupFlags): Promise<string | undefined> {
  const sources = { environment: process.env, files: systemConfigurationFiles };
  const { values, postgres, problems } = loadConfiguration({ ...sources, flags: { ...flags } });
  // A mistyped URL is reported. Other problems do not concern the backup of a running node.
  if (postgres === undefined && !problems.some(({ source }) => source === environmentNameOf("log")))
    return flags.address;
  if (postgres === undefined || values === undefined) return undefined;
  const clusterId = await storedClusterId(postgres, systemEnvironment().clock);
  if (clusterId === undefined) return undefined;
  const { listen } = values;
  const address = addressText(isWildcard(listen) ? { ...listen, host: "127.0.0.1" } : listen);
  const state = await stateAt({ ...flags, address }, clusterId).catch(() => "absent");
  return state === "absent" ? undefined : address;
}
