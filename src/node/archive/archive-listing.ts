/** Finds the objects of an archive. All functions pass on the errors of the store. */
import { TrubaError, hasCode } from "../../base/errors.ts";
import type { ListOptions, ObjectStore } from "../../base/objects/object-store.ts";
import {
  type Base,
  type Piece,
  baseKey,
  decodeBase,
  decodePiece,
  folders,
  numberOfKey,
  pieceKey,
} from "./archive-format.ts";

/** The numbers of the bases, oldest first. */
export function listBases(store: ObjectStore, signal?: AbortSignal): Promise<number[]> {
  return listNumbers(store, folders.bases, { signal });
}

/** The numbers of the pieces from `first` on. A week can have 600,000, so begin at a base. */
export function listPieces(
  store: ObjectStore,
  first: number,
  signal?: AbortSignal,
): Promise<number[]> {
  return listNumbers(store, folders.pieces, { after: pieceKey(Math.max(0, first - 1)), signal });
}

/** Throws TrubaError DATADAMAGED, also if the piece is missing, or DATAVERSION. */
export async function readPiece(
  store: ObjectStore,
  number: number,
  signal?: AbortSignal,
): Promise<Piece> {
  return decodePiece(await readObject(store, pieceKey(number), signal), number);
}

/** Throws the same errors as {@link readPiece}. */
export async function readBase(
  store: ObjectStore,
  number: number,
  signal?: AbortSignal,
): Promise<Base> {
  return decodeBase(await readObject(store, baseKey(number), signal), number);
}

/** Throws TrubaError DATADAMAGED if the object is missing. */
export async function readObject(
  store: ObjectStore,
  key: string,
  signal?: AbortSignal,
): Promise<Buffer> {
  const bytes = await store.get(key, signal);
  if (bytes === undefined) throw new TrubaError("DATADAMAGED", `${key} of the archive is missing`);
  return bytes;
}

/** For `catch`: treats a damaged object like one that does not exist. */
export function unlessDamaged(error: unknown): undefined {
  if (!(error instanceof TrubaError) || error.code !== "DATADAMAGED") throw error;
}

async function listNumbers(
  store: ObjectStore,
  folder: string,
  options: ListOptions,
): Promise<number[]> {
  const numbers: number[] = [];
  let { after } = options;
  for (;;) {
    const from = after;
    try {
      for await (after of store.list(folder, { ...options, after })) {
        const number = numberOfKey(after);
        if (number !== undefined) numbers.push(number);
      }
      return numbers;
    } catch (error) {
      // If each failed page began the listing anew, a long one might never end on a flaky store.
      if (after === from || !hasCode(error, "NOCONNECTION")) throw error;
    }
  }
}
