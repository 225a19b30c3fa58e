/** Tells a lost log from a new one. */
import { TrubaError } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { listLog } from "../../wal/segment.ts";

/** Every node that has served has a log; a lost log must not be mistaken for a new one. */
export function mustHoldLog(files: FileSystem, directory: string): void {
  if (listLog(files, `${directory}/wal`).segments.length > 0) return;
  throw new TrubaError(
    "DATADAMAGED",
    `${directory}/wal has no segments, although ${directory}/node.json exists: the log is lost`,
  );
}
