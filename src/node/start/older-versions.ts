/**
 * Keeps version 0.6.0 and older out of a directory that this node owns. They know no claims, and may
 * share no system lock with it. Below level 4 they see its heartbeat in `owner.json`. That would make
 * tools that watch source files restart, so from level 4 on they refuse its `node.json` instead.
 */
import { systemErrorCode } from "../../base/errors.ts";
import { supports } from "../../base/feature-level.ts";
import type { DirectoryLock } from "../../base/files/file-system.ts";
import {
  formatOfLevel,
  type Identity,
  levelOfFormat,
  type StoredIdentity,
} from "../identity/identity.ts";

/** Throws TrubaError DATALOCKED. */
export async function lockOutOlder(lock: DirectoryLock, identity: StoredIdentity): Promise<void> {
  if (!supports(levelOfFormat(identity), "claimsOnly")) await lock.keepOwnerJson?.();
}

/** Raises the format of `node.json` to that of the cluster's level. */
export function maybeRaiseFormat(lock: DirectoryLock, identity: Identity, level: number): void {
  if (identity.format >= formatOfLevel(level)) return;
  try {
    identity.storeFormat(formatOfLevel(level));
    lock.dropOwnerJson?.();
  } catch (error) {
    // The heartbeat goes on, and the next call tries again.
    if (systemErrorCode(error) === undefined) throw error;
  }
}
