/**
 * On Windows, a file cannot be renamed or deleted while a virus scanner or the search indexer has
 * it open, as they briefly do with new files. The failed call has no effect, so it is repeated.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode } from "../errors.ts";
import { limits } from "../limits.ts";

const retryMs = 20;
const busyCodes: ReadonlySet<string | undefined> = new Set(["EPERM", "EACCES", "EBUSY"]);

export async function retryWhileBusy(
  change: () => Promise<void>,
  platform = process.platform,
): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += retryMs) {
    try {
      return await change();
    } catch (error) {
      if (!mayRetry(error, platform, waitedMs)) throw error;
    }
    await sleep(retryMs);
  }
}

/** Blocks the thread between attempts, as a slow disk would. */
export function retryWhileBusySync(change: () => void, platform = process.platform): void {
  for (let waitedMs = 0; ; waitedMs += retryMs) {
    try {
      return change();
    } catch (error) {
      if (!mayRetry(error, platform, waitedMs)) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs);
  }
}

function mayRetry(error: unknown, platform: NodeJS.Platform, waitedMs: number): boolean {
  if (platform !== "win32" || waitedMs >= limits.busyFileMaxMs) return false;
  return busyCodes.has(systemErrorCode(error));
}
