/** Writes the newest state of an archive as a backup file, which keeps the cluster's id. */
import type { Environment } from "../../../base/environment.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { entryBytesAfter, readContents } from "./archive-contents.ts";
import { fetchBase } from "./object-fetching.ts";
import { Replay } from "./replay.ts";
import { RestorePoint } from "./restore-point.ts";

interface ArchiveBackupOptions {
  readonly store: ObjectStore;
  /** An empty directory for the replay and the file. */
  readonly directory: string;
  readonly onProgress: (bytes: number, totalBytes: number) => void;
}

/** Returns the file's path, and the damage that was worked around. Rejects like `restoreArchive`. */
export async function backupOfArchive(
  environment: Environment,
  options: ArchiveBackupOptions,
): Promise<{ file: string; warnings: readonly string[] }> {
  const contents = await readContents(options.store, environment.clock);
  let totalBytes = 0;
  const replay = new Replay(environment, contents, {
    directory: options.directory,
    onProgress: (share) => options.onProgress(share * totalBytes, totalBytes),
  });
  const point = new RestorePoint(contents, replay, Infinity);
  const file = `${options.directory}/newest.backup`;
  const handle = environment.files.openSync(file, "create");
  try {
    const base = await point.chooseBase();
    totalBytes = base.bytes + entryBytesAfter(contents, base, base.lastPiece);
    const chunks = base.isTimed
      ? fetchBase(contents.store, base)
      : (await replay.backup(await point.reach(base))).chunks;
    let offset = 0;
    for await (const chunk of chunks) {
      await handle.write(chunk, offset);
      offset += chunk.length;
    }
    return { file, warnings: point.warnings };
  } finally {
    handle.closeSync();
    await replay.clear();
  }
}
