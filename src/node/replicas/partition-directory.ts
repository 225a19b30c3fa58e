/** The directories of a node's checkpoints. */
import { assert } from "../../base/assert.ts";
import { systemErrorCode } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";

/** Returns the path of a partition's checkpoints within a data directory. */
export function partitionDirectory(directory: string, partition: number): string {
  return `${directory}/partitions/${String(partition).padStart(4, "0")}`;
}

/** Returns the path of a retired replica's checkpoint. */
export function retiredDirectory(directory: string, partition: number): string {
  return `${partitionDirectory(directory, partition)}-retired`;
}

/** Durably removes all files in a directory and its subdirectories. */
export async function removeFiles(files: FileSystem, directory: string): Promise<void> {
  assert(directory.includes("/partitions/"), "only partition directories may be emptied");
  if (!files.existsSync(directory)) return;
  for (const name of files.listSync(directory)) {
    const path = `${directory}/${name}`;
    try {
      await files.unlink(path);
    } catch (error) {
      const code = systemErrorCode(error);
      if (code !== "EISDIR" && code !== "EPERM") throw error;
      await removeFiles(files, path);
    }
  }
  await files.syncDirectory(directory);
}
