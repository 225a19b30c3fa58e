/** Restores the newest state of an archive into the empty directory of a starting node. */
import type { Environment } from "../../../base/environment.ts";
import { TrubaError, errorText } from "../../../base/errors.ts";
import type { FileSystem } from "../../../base/files/file-system.ts";
import { removeTree } from "../../../base/files/remove-tree.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { nameOfDirectory } from "../../../documents/document-name.ts";
import { damageWarnings, repeatsLines } from "../../backup/backup-reader.ts";
import { spoolName } from "../../backup/inbox-pages.ts";
import { lackingLines } from "../../backup/lacking-items.ts";
import { isConfirmed, restoringName } from "../../identity/identity.ts";
import { timeText } from "../archive-errors.ts";
import { restoreArchive } from "./archive-restore.ts";
import { Unrestorable, atFlag } from "./restore-point.ts";
import { markUnfinished, scratchName } from "./scratch-space.ts";

const progressEveryMs = 5_000;

interface StartRestore {
  readonly store: ObjectStore;
  readonly directory: string;
  /** Whether the last writer closed the archive, which then has all its writes. */
  readonly wasClosed?: boolean;
}

/** The directory must be locked, and have no `node.json`. Rejects like `restoreArchive`. */
export async function restoreAtStart(
  environment: Environment,
  { store, directory, wasClosed }: StartRestore,
): Promise<void> {
  const { files, clock, logger } = environment;
  const url = store.name;
  let loggedMs = clock.monotonicMs();
  const onProgress = (share: number): void => {
    if (clock.monotonicMs() - loggedMs < progressEveryMs) return;
    loggedMs = clock.monotonicMs();
    logger.info({ url, percent: Math.min(100, Math.floor(100 * share)) }, "restoring the archive");
  };
  logger.info({ url, directory }, "the data directory is empty; restoring the archive");
  // The mark comes first: a log without any identity would look like a lost `node.json`.
  await markUnfinished(files, directory);
  await removeLeftovers(files, directory);
  try {
    const restored = await restoreArchive(environment, { store, directory, onProgress });
    for (const text of [
      ...restored.warnings,
      ...damageWarnings(restored),
      ...lackingLines(restored.lacking),
    ])
      logger.warn({ url }, text);
    const time = timeText(restored.restoredAtMs);
    logger.info({ url, bytes: restored.bytes }, `restored the archive as of ${time}`);
    const loss = `the last writer did not close the archive, so its writes after ${time} may be lost`;
    if (!wasClosed) logger.warn({ url }, `${loss}. ${repeatsLines.join(" ")}`);
  } catch (error) {
    await undo(environment, directory);
    if (!(error instanceof Unrestorable) || error.goodMs === undefined) throw error;
    const command = `truba restore ${shellWord(url)} --data ${shellWord(directory)} ${atFlag(error.goodMs)}`;
    const text = `${error.message}. To give up the later writes, run "${command}", and start once with --archive-claim (claim: true in the library)`;
    throw new TrubaError("DATADAMAGED", text);
  }
}

async function undo({ files, logger }: Environment, directory: string): Promise<void> {
  try {
    if (isConfirmed(files, directory)) return;
    await removeLeftovers(files, directory);
    files.unlinkSync(`${directory}/${restoringName}`);
  } catch (error) {
    logger.warn(
      { directory, error: errorText(error) },
      "the files of the failed restore stay until the next start",
    );
  }
}

/** Durably removes what an interrupted restore or first start has written, except for the mark. */
async function removeLeftovers(files: FileSystem, directory: string): Promise<void> {
  for (const name of [scratchName, "partitions", "wal", spoolName, "node.json.new"])
    removeTree(files, `${directory}/${name}`);
  const documents = `${directory}/documents`;
  // A folder of this name may also hold files of the user.
  if (files.existsSync(documents)) {
    for (const name of files.listSync(documents))
      if (nameOfDirectory(name) !== undefined) removeTree(files, `${documents}/${name}`);
    if (files.listSync(documents).length === 0) removeTree(files, documents);
    else await files.syncDirectory(documents);
  }
  await files.syncDirectory(directory);
}
