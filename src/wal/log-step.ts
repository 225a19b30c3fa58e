/** One step of the WAL's file operations. The next step starts only when this one has completed. */
import { isOutOfFiles, isOutOfSpace } from "../base/errors.ts";
import type { FileHandle } from "../base/files/file-system.ts";

export interface DiskWrite {
  readonly handle: FileHandle;
  readonly bytes: Buffer;
  readonly position: number;
}

/** A file operation other than a write, such as an open or a rename. */
interface FileAction {
  act(): void;
  /** An asynchronous version of `act`, for operations that may be slow. */
  later?(): Promise<void>;
  /** Set if the operation is a sync, which must not be retried after running out of space. */
  readonly syncs?: true;
}

export type DiskStep = DiskWrite | FileAction;

/** Whether a retry is safe and may succeed. After a failed sync the disk's state is unknown. */
export function isRetryableStep(error: unknown, step: DiskStep): boolean {
  if (isOutOfFiles(error)) return true;
  return isOutOfSpace(error) && !("syncs" in step);
}
