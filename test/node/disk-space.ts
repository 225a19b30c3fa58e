/** Disk space levels as the log reports them, for tests that set the level directly. */
import type { DiskSpace } from "../../src/wal/wal-options.ts";

export const enough: DiskSpace = { level: "enough", freeBytes: 2, neededBytes: 1 };
/** Allows only operations that add no data. */
export const short: DiskSpace = { level: "short", freeBytes: 1, neededBytes: 2 };
/** Allows only reads. */
export const none: DiskSpace = { level: "none", freeBytes: 0, neededBytes: 2 };
