/** Backups that the command takes itself: of a data directory, or of a log in PostgreSQL. */
import { TrubaError } from "../../../base/errors.ts";
import { lockForReading, type ReadLock } from "../../../base/ownership/read-lock.ts";
import { OverlayFileSystem } from "../../../base/files/overlay-file-system.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { limits } from "../../../base/limits.ts";
import { backUpFolder } from "../../../node/backup/folder-backup.ts";
import type { BackupStream } from "../../../node/backup/online-backup.ts";
import { Node } from "../../../node/node.ts";
import { storedClusterId } from "../../../postgres/postgres-import.ts";
import { PostgresDatabase } from "../../../postgres/postgres-database.ts";
import { CommandFailure, badUsage } from "../../command-failure.ts";
import { badConfigurationExitCode, processConfiguration } from "../../config/configuration.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { maybeJoinOwner } from "../../folder-connection.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { backupOfNode } from "./backup-download.ts";
import { printWarnings, temporaryDirectory } from "./backup-progress.ts";
import { findDataDirectory } from "../data-directory.ts";

export interface BackupFlags
  extends NodeFlags, Readonly<Partial<Record<"data" | "log" | "logSchema" | "config", string>>> {
  /** Whether `--address` was given explicitly. */
  readonly hasAddress: boolean;
}

export async function* backupOfDirectory(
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
  const lock = await lockForReading(path, (text) => printWarnings([text])).catch(
    (error: unknown) => {
      if (!(error instanceof TrubaError)) throw error;
      throw new CommandFailure(`${error.message}; stop that node, or back it up with --address`);
    },
  );
  try {
    const { identity } = findDataDirectory(given);
    if (identity instanceof TrubaError) throw identity;
    if (identity.log !== undefined) {
      yield* checked(lock, backupOfDatabase(flags, notes, { cache: path }));
      return;
    }
    if ((flags.log ?? "own") !== "own") throw badUsage(`${path} contains its own log; omit --log`);
    if ((identity.membership?.roster.members.length ?? 1) > 1)
      notes.push(
        "this node is one member of a cluster; the backup lacks any writes that it had not received",
      );
    yield* checked(lock, backUpFolder(systemEnvironment(), { path, identity }));
  } catch (error) {
    lock.check();
    if (!(error instanceof TrubaError) || !error.code.endsWith("DAMAGED")) throw error;
    const text = `${error.message}; for all damage and the next step, run:\n  truba verify --data ${shellWord(path)}`;
    throw new CommandFailure(text);
  } finally {
    lock.release();
  }
}

/** Checks before each chunk, since the last one completes a backup that goes to a pipe. */
async function* checked(lock: ReadLock, chunks: BackupStream): BackupStream {
  for await (const chunk of chunks) {
    lock.check();
    yield chunk;
  }
}

/**
 * Opens a temporary node on the database. It uses an overlay of the data directory `cache`, or a
 * temporary directory for the backup `file`.
 */
export async function* backupOfDatabase(
  flags: BackupFlags,
  notes: string[],
  place: { readonly cache: string } | { readonly file: string },
): BackupStream {
  const { values, postgres } = processConfiguration({ ...flags });
  if (values === undefined) process.exit(badConfigurationExitCode);
  if (postgres === undefined)
    throw badUsage("the log is in PostgreSQL; specify it with --log postgres://USER@HOST/DATABASE");
  const system = systemEnvironment();
  const database = new PostgresDatabase(postgres, system);
  // Opening a node on an empty schema would create a new cluster there.
  if ((await storedClusterId(postgres, system.clock)) === undefined)
    throw new CommandFailure(`${database.name} contains no Truba log`);
  if ("file" in place)
    notes.push(
      "documents are not stored in the database; to include them, use --address or add --data",
    );
  const files = "file" in place ? system.files : new OverlayFileSystem(system.files);
  const dataDirectory = "file" in place ? temporaryDirectory(place.file) : place.cache;
  // A node's timers do not keep the process alive.
  const alive = setInterval(() => {}, 2 ** 30);
  const node = await Node.open(
    { ...system, files },
    {
      dataDirectory,
      walSegmentBytes: limits.walSegmentMinBytes,
      log: { database, deadAfterMs: values.deadAfter },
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
