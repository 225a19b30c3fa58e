/** For commands that read a stopped node's directory, and must not change it even by a claim. */
import { TrubaError } from "../errors.ts";
import { limits } from "../limits.ts";
import { awaitFormerClaim, awaitOlderOwner } from "./former-owner.ts";
import { retryWhileLocked, takeMachineLocks } from "./machine-locks.ts";
import { highestClaim, isSameClaim, readOlderOwner } from "./owner-files.ts";
import { thisProcess } from "./owner.ts";

export interface ReadLock {
  /**
   * Call it before relying on what was read. The machine's locks do not keep every process out, so
   * it throws TrubaError DATALOCKED if the directory has had an owner meanwhile.
   */
  check(): void;
  release(): void;
}

/** Throws TrubaError DATALOCKED. `note` is told why it waits. */
export function lockForReading(
  directory: string,
  note: (text: string) => void,
  silentMs: number = limits.ownerSilenceMs,
): Promise<ReadLock> {
  const { platform } = process;
  return retryWhileLocked(async () => {
    const locks = await takeMachineLocks(directory, platform);
    try {
      const own = thisProcess(directory, platform, locks.hasSystemLock);
      const claimant = { directory, platform, own, note, silentMs };
      const former = await awaitFormerClaim(claimant);
      await awaitOlderOwner(claimant);
      const older = readOlderOwner(directory)?.text;
      const check = (): void => {
        const isSame = isSameClaim(highestClaim(directory), former);
        if (isSame && readOlderOwner(directory)?.text === older) return;
        const text = `data directory "${directory}" was opened by another process while it was being read`;
        throw new TrubaError("DATALOCKED", text);
      };
      return { check, release: () => locks.release() };
    } catch (error) {
      locks.release();
      throw error;
    }
  });
}

/** Describes the process that is known to use the directory. Waits for no heartbeat. */
export async function userOfDirectory(directory: string): Promise<string | undefined> {
  try {
    (await lockForReading(directory, () => {}, 0)).release();
    return undefined;
  } catch (error) {
    if (error instanceof TrubaError) return error.message;
    throw error;
  }
}
