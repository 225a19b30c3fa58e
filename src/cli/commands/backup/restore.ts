/** `truba restore`, and `truba backup verify`, which restores into a temporary directory. */
import { createReadStream, existsSync, openSync, readdirSync, rmSync, rmdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Environment } from "../../../base/environment.ts";
import { assert } from "../../../base/assert.ts";
import { errorText, systemErrorCode } from "../../../base/errors.ts";
import { OwnedDirectory } from "../../../base/ownership/owned-directory.ts";
import { isOwnershipFile } from "../../../base/ownership/owner-files.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { shown } from "../../../base/shown-value.ts";
import { timeText } from "../../../node/archive/archive-errors.ts";
import { mustLieApart } from "../../../node/archive/archive-place.ts";
import { stateName } from "../../../node/archive/archive-state.ts";
import {
  type RestoredArchive,
  restoreArchive,
} from "../../../node/archive/reading/archive-restore.ts";
import { scratchName } from "../../../node/archive/reading/scratch-space.ts";
import { spoolName } from "../../../node/backup/inbox-pages.ts";
import { type Restored, restoreBackup } from "../../../node/backup/restore.ts";
import { refusedPushesName } from "../../../node/backup/restored-inbox.ts";
import {
  damageWarnings,
  incompleteText,
  repeatsLines,
} from "../../../node/backup/backup-reader.ts";
import { lackingLines } from "../../../node/backup/lacking-items.ts";
import { unpackBackup } from "../../../node/backup/unpacking.ts";
import { partitionDirectory } from "../../../node/replicas/partition-directory.ts";
import {
  finishRestore,
  interruptedRestore,
  makeDataDirectory,
  restoringName,
} from "../../../node/identity/identity.ts";
import { PostgresImport, notEmpty, storedClusterId } from "../../../postgres/postgres-import.ts";
import type { PostgresOptions } from "../../../postgres/primary.ts";
import {
  outputFlushed,
  printWarnings,
  summaryText,
  temporaryDirectory,
  withProgress,
} from "./backup-progress.ts";
import { CommandFailure, badUsage } from "../../command-failure.ts";
import { processConfiguration } from "../../config/configuration.ts";
import { cellText, counted, jsonLine, print } from "../../output.ts";
import { pathArgument } from "../../path-argument.ts";
import { type ShapeFlags, listenText, shapeOf, shareText } from "./restore-shape.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { type ArchiveFlags, atMsOf, isArchive, storeOfArgument } from "./archive-argument.ts";
import { type VerifyFlags, runVerifyArchive } from "./verify-archive.ts";

type RestoreFlags = ShapeFlags & ArchiveFlags & { readonly withoutDocuments: boolean };

/** The claim of a failed empty start. It must not pass to the restored database. */
const claimNames = [stateName, `${stateName}.new`];
/**
 * The files that a restore writes. The in-progress marker is listed last, so it is removed last.
 */
const restoredNames = [
  "partitions",
  "documents",
  "wal",
  spoolName,
  refusedPushesName,
  scratchName,
  ...claimNames,
  "node.json.new",
  "node.json.tmp",
  restoringName,
];
/** Ignored when checking for emptiness: lost+found, and leftovers of a failed start or restore. */
const ignoredNames = ["lost+found", "node.json.tmp", ...claimNames];

export async function runVerify(file: string, flags: VerifyFlags): Promise<void> {
  if (isArchive(file, flags)) return runVerifyArchive(file, flags);
  const { json } = flags;
  const partitions: { partition: number; position: number; rows: number; digest: number }[] = [];
  const summary = await withProgress("Verify", (onProgress) => {
    const directory = temporaryDirectory(file);
    return unpackBackup(systemEnvironment(), {
      chunks: inputOf(file),
      onProgress,
      directory,
      begin() {},
      async partition({ id, moment, state: { rows, digest } }) {
        partitions.push({ partition: id, position: moment.position, rows, digest });
        rmSync(partitionDirectory(directory, id), { recursive: true });
      },
    });
  });
  const { estimatedBytes: _, ...facts } = summary;
  if (json) await print(jsonLine({ ...facts, partitions }));
  if (summary.damagedValues > 0) {
    const lines = [
      incompleteText(summary.damagedValues),
      ...lackingLines(summary.lacking),
      `The rest can be restored with: truba restore ${shellWord(file)} --data DIR`,
      "For a whole backup, delete or replace these items in the database, then back it up again.",
    ];
    await outputFlushed();
    throw new CommandFailure(lines.join("\n"));
  }
  if (!json) await print(`the backup is intact: ${summaryText(summary)}\n`);
}

export async function runRestore(file: string, flags: RestoreFlags): Promise<void> {
  const { values, postgres } = processConfiguration(flags);
  if (values === undefined) return;
  const { withoutDocuments } = flags;
  const readsArchive = isArchive(file, flags);
  const atMs = atMsOf(flags);
  const shape = shapeOf(flags);
  const { partitions, members } = shape;
  if (members !== undefined && postgres !== undefined)
    throw badUsage(
      "--members cannot be used with a PostgreSQL log, where every node has all partitions",
    );
  const directory = values.data;
  const environment = systemEnvironment();
  const warnings: string[] = [];
  const text = await withProgress("Restore", async (onProgress, onUntagged) => {
    const source = readsArchive
      ? { store: storeOfArgument(file, values, environment.clock), atMs }
      : { chunks: inputOf(file) };
    if (source.store !== undefined) mustLieApart(source.store, directory);
    const target = await RestoreTarget.take(environment, directory);
    if (postgres !== undefined && (await isCommitted(environment, directory, postgres))) {
      await finishRestore(environment.files, directory);
      return "completed the earlier restore, which the database had already committed\n";
    }
    target.begin();
    const database = postgres && new PostgresImport(postgres, environment.clock);
    // Once the commit starts, the database may hold the restore, so keep the restored documents.
    database?.onCommit(() => target.keep());
    const options = { ...shape, onProgress, onUntagged, directory, database, withoutDocuments };
    const restoring: Promise<Restored & Partial<RestoredArchive>> =
      source.store === undefined
        ? restoreBackup(environment, { ...options, ...source })
        : restoreArchive(environment, { ...options, ...source });
    const summary = await restoring.finally(() => database?.close());
    warnings.push(
      ...(summary.warnings ?? []),
      ...refusalWarnings(summary, directory),
      ...damageWarnings(summary),
      ...lackingLines(summary.lacking),
    );
    const documents = withoutDocuments ? 0 : summary.documents;
    const isSplit = partitions !== undefined && partitions !== summary.partitions;
    const split = isSplit ? `; split into ${counted(partitions, "partition")}` : "";
    const share = members === undefined ? "" : shareText(summary);
    const timed = summary.isTimed
      ? `A cluster archives only timed backups, so the data is from ${timeText(summary.createdAtMs)}.\n`
      : "";
    return `restored ${summaryText({ ...summary, documents })}${split}\n${timed}${share}${repeatsLines.join("\n")} before you start its workers.\n`;
  });
  const log = postgres === undefined ? "" : ` --log ${postgres.address.text}`;
  const schema = postgres === undefined ? "" : ` --log-schema ${postgres.schema}`;
  const start = `truba serve --data ${cellText(directory)}${log}${schema}${listenText(members)}`;
  process.stdout.write(`${text}Start it with: ${start}\n`);
  if (readsArchive && postgres === undefined)
    process.stdout.write(
      "To write to the same archive, stop its old writer, add the archive's options, and start once with --archive-claim (claim: true in the library).\n",
    );
  printWarnings(warnings);
}

function refusalWarnings({ refusals }: Restored, directory: string): string[] {
  if (refusals.size === 0) return [];
  const count = [...refusals.values()].reduce((sum, each) => sum + each);
  const reasons = [...refusals].map(([code, each]) => `${cellText(each)} ${code}`).join(", ");
  const path = cellText(join(directory, refusedPushesName));
  return [
    `NOT RESTORED: ${counted(count, "inbox row")} (${reasons}). These committed pushes were rejected, and the built-in log has no inbox to retry them from. They were saved to ${path}; fix the causes and push them again`,
  ];
}

/** Opens the backup for reading. Throws immediately if the file cannot be opened. */
function inputOf(file: string): AsyncIterable<Buffer> {
  if (file === "-" && process.stdin.isTTY)
    throw badUsage("cannot read a backup from a terminal; specify a file or redirect the input");
  if (file === "-") return process.stdin;
  const path = pathArgument("FILE", file);
  try {
    return createReadStream(path, { fd: openSync(path, "r"), highWaterMark: 1_048_576 });
  } catch (error) {
    if (systemErrorCode(error) !== "ENOENT") throw error;
    throw new CommandFailure(
      `${errorText(error)}; specify a backup file, an archive's directory, or s3://BUCKET/PREFIX`,
    );
  }
}

/** Whether the schema holds this directory's interrupted restore. Throws if it holds other data. */
async function isCommitted(
  { files, clock }: Environment,
  directory: string,
  postgres: PostgresOptions,
): Promise<boolean> {
  const stored = await storedClusterId(postgres, clock);
  if (stored === undefined) return false;
  if (stored === interruptedRestore(files, directory)?.clusterId) return true;
  throw notEmpty(postgres);
}

/** The locked target directory. If the restore does not finish, its files are removed on exit. */
export class RestoreTarget {
  readonly #path: string;
  #isWritten = false;

  private constructor(path: string) {
    this.#path = path;
  }

  /**
   * Creates and locks the directory. Throws CommandFailure if not empty, or TrubaError DATALOCKED.
   */
  static async take({ files }: Environment, path: string): Promise<RestoreTarget> {
    const target = new RestoreTarget(path);
    mustBeEmpty(path);
    const made: string[] = [];
    for (let each = resolve(path); !existsSync(each); each = dirname(each)) made.push(each);
    await makeDataDirectory(files, path);
    const lock = await files.lock(path, { note: (text) => printWarnings([text]), lost() {} });
    assert(lock instanceof OwnedDirectory, "a restore writes to the real file system");
    process.once("exit", () => {
      if (!lock.isHeld) return;
      if (target.#isWritten && !existsSync(join(path, "node.json"))) target.#clear();
      if (readdirSync(path).every(isOwnershipFile)) lock.erase();
      lock.release();
      for (const each of made.filter((one) => existsSync(one)))
        if (readdirSync(each).length === 0) rmdirSync(each);
    });
    mustBeEmpty(path);
    return target;
  }

  /** Marks the start of writing, and removes the leftovers of an interrupted restore. */
  begin(): void {
    this.#isWritten = true;
    this.#clear();
  }

  keep(): void {
    this.#isWritten = false;
  }

  #clear(): void {
    for (const name of restoredNames)
      rmSync(join(this.#path, name), { recursive: true, force: true, maxRetries: 3 });
  }
}

/**
 * Throws CommandFailure unless the directory is empty, apart from an interrupted restore's files.
 */
export function mustBeEmpty(path: string): void {
  const names = existsSync(path) ? readdirSync(path) : [];
  const allowed = [...ignoredNames, ...(names.includes(restoringName) ? restoredNames : [])];
  const other = names.find((name) => !allowed.includes(name) && !isOwnershipFile(name));
  if (other === undefined) return;
  const text = `${path} is not empty: it contains ${shown(other)}`;
  throw new CommandFailure(`${text}; restore into an empty or new directory`);
}
