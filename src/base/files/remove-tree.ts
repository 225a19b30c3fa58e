/** Removes a file, or a directory with its contents. */
import { systemErrorCode } from "../errors.ts";
import type { FileSystem } from "./file-system.ts";

/** Does nothing if the path does not exist. The removal is durable once its parent is synced. */
export function removeTree(files: FileSystem, path: string): void {
  if (!files.existsSync(path)) return;
  try {
    files.removeDirectorySync(path);
  } catch (error) {
    const code = systemErrorCode(error);
    // A symbolic link ends here too, so it is never followed. Windows reports ENOENT for a file.
    if (code === "ENOTDIR" || code === "ENOENT") return files.unlinkSync(path);
    if (code !== "ENOTEMPTY" && code !== "EEXIST") throw error;
    for (const name of files.listSync(path)) removeTree(files, `${path}/${name}`);
    files.removeDirectorySync(path);
  }
}
