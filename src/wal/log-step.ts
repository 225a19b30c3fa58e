/** One step of the log's file work; the next step begins only when it is done. */
import { isOutOfFiles, isOutOfSpace } from "../base/errors.ts";
import type { FileHandle } from "../base/files/file-system.ts";

export interface DiskWrite {
  readonly handle: FileHandle;
  readonly bytes: Buffer;
  readonly position: number;
}

/** Something else that must be done before the next write. */
interface Act {
  act(): void;
  /** The same off the event loop, where it may take long. */
  later?(): Promise<void>;
  /** It is a sync, which must not be retried. */
  readonly syncs?: true;
}

export type DiskStep = DiskWrite | Act;

/** Whether a retry is safe and may succeed. After a failed sync the disk's state is unknown. */
export function mayPass(error: unknown, step: DiskStep): boolean {
  if (isOutOfFiles(error)) return true;
  return isOutOfSpace(error) && !("syncs" in step);
}
