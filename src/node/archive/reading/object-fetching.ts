/** Fetches the objects of an archive in order, several at once, in bounded memory. */
import { setMaxListeners } from "node:events";
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { BackupReader } from "../../backup/backup-reader.ts";
import { type Base, type Piece, baseKey, damagedObject, partKey } from "../archive-format.ts";
import { readObject, readPiece } from "../archive-listing.ts";

/** For `catch`: returns an error that reports damage, and throws any other. */
export function asDamage(error: unknown): TrubaError {
  if (error instanceof TrubaError && error.code.endsWith("DAMAGED")) return error;
  throw error;
}

/** `bytes` is the expected size of one object. Ending the loop aborts the calls in flight. */
export async function* fetchInOrder<T>(
  numbers: Iterable<number>,
  get: (number: number, signal: AbortSignal) => Promise<T>,
  bytes = 0,
): AsyncGenerator<T, void, void> {
  const count = Math.min(limits.archiveFetchesCount, limits.archiveFetchBytes / bytes);
  const stop = new AbortController();
  const calls: Promise<T>[] = [];
  setMaxListeners(2 * limits.archiveFetchesCount, stop.signal);
  try {
    for (const number of numbers)
      if (calls.push(handled(get(number, stop.signal))) >= count) yield must(calls.shift());
    while (calls.length > 0) yield must(calls.shift());
  } finally {
    stop.abort();
  }
}

/** Yields the backup of a base. Throws TrubaError DATADAMAGED, at the latest after the last chunk. */
export async function* fetchBase(
  store: ObjectStore,
  base: Base,
): AsyncGenerator<Buffer, void, void> {
  const reader = new BackupReader();
  const keyOf = (part: number): string => partKey({ base: base.number, part });
  const parts = fetchInOrder(
    range(1, base.partsCount),
    (part, signal) => readObject(store, keyOf(part), signal),
    base.bytes / base.partsCount,
  );
  let part = 0;
  for await (const bytes of parts) {
    inObject(keyOf(++part), () => reader.push(bytes));
    yield bytes;
  }
  const { bytes, sha256 } = inObject(keyOf(part), () => reader.end());
  if (bytes !== base.bytes || sha256 !== base.sha256)
    throw damagedObject(baseKey(base.number), "its parts are those of another backup");
}

/**
 * Yields each piece in `(after.number, end]`, or its damage. A store does not tell sizes in advance.
 * So the last piece of each group is fetched early: its `totalBytes` gives the size of the others.
 */
export async function* fetchPieces(
  store: ObjectStore,
  after: Pick<Base, "number" | "totalBytes">,
  end: number,
): AsyncGenerator<Piece | TrubaError, void, void> {
  const stop = new AbortController();
  const get = (number: number, signal = stop.signal): Promise<Piece | TrubaError> =>
    handled(readPiece(store, number, signal).catch(asDamage));
  const groupEnd = (done: number): number => Math.min(done + limits.archiveFetchesCount, end);
  let { totalBytes } = after;
  let early: Promise<Piece | TrubaError> | undefined;
  try {
    for (let done = after.number; done < end; done = groupEnd(done)) {
      const last = await (early ?? get(groupEnd(done)));
      if (groupEnd(done) < end) early = get(groupEnd(groupEnd(done)));
      const isSmall =
        "header" in last && last.header.totalBytes - totalBytes <= limits.archiveFetchBytes;
      yield* fetchInOrder(
        range(done + 1, groupEnd(done) - 1),
        get,
        isSmall ? 0 : limits.archivePieceBytes,
      );
      yield last;
      if ("header" in last) totalBytes = last.header.totalBytes;
    }
  } finally {
    stop.abort();
  }
}

function inObject<T>(key: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw damagedObject(key, asDamage(error).message);
  }
}

/** The caller may stop before it awaits the promise. */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}

function* range(first: number, last: number): Generator<number> {
  for (let number = first; number <= last; number++) yield number;
}
