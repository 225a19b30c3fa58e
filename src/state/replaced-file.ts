/** Replaces a file atomically and durably, in two steps. All functions throw system errors. */
import { dirname } from "node:path";
import type { FileSystem } from "../base/files/file-system.ts";

/** Writes and syncs a whole file, but not its name. After an error it tries to remove the file. */
export async function writeSyncedFile(
  files: FileSystem,
  path: string,
  bytes: Buffer,
): Promise<void> {
  if (files.existsSync(path)) files.unlinkSync(path);
  const handle = files.openSync(path, "create");
  await removingOnError(files, path, async () => {
    try {
      await handle.write(bytes, 0);
      await handle.syncData();
    } finally {
      handle.closeSync();
    }
  });
}

/**
 * Writes `PATH.new` next to the current file, which stays in effect. It also makes the names in the
 * directory durable, so the new file may refer to them.
 */
export async function prepareFile(files: FileSystem, path: string, bytes: Buffer): Promise<void> {
  await writeSyncedFile(files, `${path}.new`, bytes);
  await removingOnError(files, `${path}.new`, () => files.syncDirectory(dirname(path)));
}

/** Activates the prepared file. If this throws, a crash may leave the old or the new one. */
export async function commitFile(files: FileSystem, path: string): Promise<void> {
  await files.rename(`${path}.new`, path);
  await files.syncDirectory(dirname(path));
}

async function removingOnError(
  files: FileSystem,
  path: string,
  step: () => Promise<void>,
): Promise<void> {
  try {
    await step();
  } catch (error) {
    // If this fails, the next attempt removes the file.
    await files.unlink(path).catch(() => {});
    throw error;
  }
}
