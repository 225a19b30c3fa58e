/** The interface to the place of an archive: a bucket, a directory, or the simulator's store. */

/**
 * Holds objects that never change. A key is `FOLDER/NAME`, of lowercase letters, digits and hyphens.
 * Calls may overlap, also between processes, and each sees all calls that had resolved before it.
 *
 * A call makes one attempt, and does not hang for ever. It rejects with TrubaError BADCONFIG if a
 * setting or permission must change, and otherwise with NOCONNECTION. The message names the store
 * and the cause, but no secret. An aborted call rejects at once, with the reason of its signal.
 *
 * **A rejected `create` or `delete` may still take effect, even later.**
 */
export interface ObjectStore {
  /** The URL or the absolute path. */
  readonly name: string;
  /**
   * Stores a whole object durably. Resolves with `false`, and changes nothing, if the key exists.
   * Some servers ignore that condition: they replace the object, and the result is `true`.
   * A request can arrive twice, so the existing object may be that of this very call.
   */
  create(key: string, bytes: Buffer, signal?: AbortSignal): Promise<boolean>;
  /** Resolves with `undefined` if there is no such object. */
  get(key: string, signal?: AbortSignal): Promise<Buffer | undefined>;
  /** Yields the keys of a folder in ascending order. It requests them as they are needed. */
  list(folder: string, options?: ListOptions): AsyncIterable<string>;
  /** Succeeds if there is no such object. */
  delete(key: string, signal?: AbortSignal): Promise<void>;
  /** The caller has written here before, so a missing directory is an outage, and is not created. */
  mustExist?(): void;
}

export interface ListOptions {
  /** Only greater keys are listed. This one need not exist. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Whether this can be the NAME of a key. A listing skips other files, such as `.DS_Store`. */
export function isObjectName(name: string): boolean {
  return /^[a-z\d-]+$/.test(name);
}
