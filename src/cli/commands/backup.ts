/**
 * `truba backup`: backs up a running node, a stopped node's data directory, or a PostgreSQL log.
 */
import { TrubaError } from "../../base/errors.ts";
import { holdFolder } from "../../base/files/folder-lock.ts";
import { limits } from "../../base/limits.ts";
import { OverlayFileSystem } from "../../base/files/overlay-file-system.ts";
import { writeWholeFile } from "../../base/files/whole-file.ts";
import { addressText } from "../../client/addresses.ts";
import { isWildcard } from "../../cluster/join.ts";
import { BackupReader, checked, damageWarnings } from "../../node/backup/backup-reader.ts";
import { backUpFolder } from "../../node/backup/folder-backup.ts";
import type { BackupStream } from "../../node/backup/online-backup.ts";
import { Node } from "../../node/node.ts";
import { storedClusterId } from "../../postgres/postgres-import.ts";
import { PostgresStore } from "../../postgres/postgres-store.ts";
import { maybeJoinOwner } from "../folder-connection.ts";
import { backupOfAnyNode, backupOfNode } from "./backup-download.ts";
import { printWarnings, summaryText, temporaryDirectory, withProgress } from "./backup-progress.ts";
import { CommandFailure, badUsage } from "../command-failure.ts";
import {
  badConfigurationExitCode,
  loadConfiguration,
  processConfiguration,
} from "../config/configuration.ts";
import { systemConfigurationFiles } from "../config/configuration-file.ts";
import { environmentNameOf } from "../config/options.ts";
import { findDataDirectory } from "./data-directory.ts";
import { print } from "../output.ts";
import { pathArgument } from "../path-argument.ts";
import { type NodeFlags, addressVariable } from "../connection-flags.ts";
import { stateAt } from "./recover-probe.ts";
import { systemEnvironment } from "../system-environment.ts";

interface BackupFlags
  extends NodeFlags, Readonly<Partial<Record<"data" | "log" | "logSchema" | "config", string>>> {
  /** Whether `--address` was given explicitly. */
  readonly hasAddress: boolean;
}

export async function runBackup(file: string, flags: BackupFlags): Promise<void> {
  const isPipe = file === "-";
  if (isPipe && process.stdout.isTTY)
    throw badUsage("cannot write a backup to a terminal; specify a file or redirect the output");
  const path = isPipe ? undefined : pathArgument("FILE", file);
  const notes: string[] = [];
  const source = await sourceOf(flags, notes);
  const reader = new BackupReader();
  // A closed output pipe exits the process immediately, and that must count as a failure.
  process.exitCode = 1;
  await withProgress("Backup", async (onProgress) => {
    const chunks = async function* (): BackupStream {
      for await (const chunk of checked(source, reader)) {
        onProgress(reader.progress);
        yield chunk;
      }
    };
    if (path !== undefined) await writeWholeFile(path, chunks());
    else for await (const chunk of chunks()) await print(chunk);
  });
  process.exitCode = 0;
  printWarnings([...notes, ...damageWarnings(reader.end())]);
  (isPipe ? process.stderr : process.stdout).write(`backed up ${summaryText(reader.end())}\n`);
}

async function sourceOf(flags: BackupFlags, notes: string[]): Promise<BackupStream> {
  const { hasAddress, data, log = flags.logSchema } = flags;
  if (data === undefined && log === undefined) {
    if (hasAddress || process.env[addressVariable]) return backupOfAnyNode(flags, notes);
    const address = await nodeToBackUp(flags);
    if (address === undefined) return backupOfDatabase(flags, notes);
    return backupOfNode({ ...flags, address });
  }
  if (hasAddress) throw badUsage("--address cannot be combined with --data or --log");
  return data === undefined
    ? backupOfDatabase(flags, notes)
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

async function* backupOfDirectory(
  given: string,
  flags: BackupFlags,
  notes: string[],
): BackupStream {
  const { path } = findDataDirectory(given);
  const folder = await maybeJoinOwner(path);
  if (folder !== undefined) {
    try {
      yield* backupOfNode({ ...flags, address: path, folder });
      return;
    } finally {
      await folder.close();
    }
  }
  const lock = await holdFolder(path).catch((error: unknown) => {
    if (!(error instanceof TrubaError)) throw error;
    throw new CommandFailure(`${error.message}; stop that node, or back it up with --address`);
  });
  try {
    const { identity } = findDataDirectory(given);
    if (identity instanceof TrubaError) throw identity;
    if (identity.log !== undefined) {
      yield* backupOfDatabase(flags, notes, path);
      return;
    }
    if ((flags.log ?? "own") !== "own") throw badUsage(`${path} contains its own log; omit --log`);
    if ((identity.membership?.roster.members.length ?? 1) > 1)
      notes.push(
        "this node is one member of a cluster; the backup lacks any writes that it had not received",
      );
    yield* backUpFolder(systemEnvironment(), { path, identity });
  } finally {
    lock.release();
  }
}

/** Opens a temporary node on the database, using an empty directory or an overlay of `cache`. */
async function* backupOfDatabase(
  flags: BackupFlags,
  notes: string[],
  cache?: string,
): BackupStream {
  const { values, postgres } = processConfiguration({ ...flags });
  if (values === undefined) process.exit(badConfigurationExitCode);
  if (postgres === undefined)
    throw badUsage("the log is in PostgreSQL; specify it with --log postgres://USER@HOST/DATABASE");
  const system = systemEnvironment();
  const store = new PostgresStore(postgres, system);
  // Opening a node on an empty schema would create a new cluster there.
  if ((await storedClusterId(postgres, system.clock)) === undefined)
    throw new CommandFailure(`${store.name} contains no Truba log`);
  if (cache === undefined)
    notes.push(
      "documents are not stored in the database; to include them, use --address or add --data",
    );
  const files = cache === undefined ? system.files : new OverlayFileSystem(system.files);
  // A node's timers do not keep the process alive.
  const alive = setInterval(() => {}, 2 ** 30);
  const node = await Node.open(
    { ...system, files },
    {
      dataDirectory: cache ?? temporaryDirectory(),
      walSegmentBytes: limits.walSegmentMinBytes,
      log: { store, deadAfterMs: values.deadAfter },
    },
  );
  try {
    yield* node.backups.stream();
  } finally {
    await node.drain();
    await node.stop();
    clearInterval(alive);
  }
}
