/** The bases and the last piece of an archive at one moment. A writer may append afterwards. */
import { TrubaError } from "../../../base/errors.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { RetryingStore } from "../../../base/objects/retrying-store.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { type Base, type PieceHeader, baseKey, decodeBase } from "../archive-format.ts";
import { listBases, listPieces, readPiece } from "../archive-listing.ts";
import { asDamage, fetchInOrder } from "./object-fetching.ts";

export interface ArchiveContents {
  /** Repeats failed calls. */
  readonly store: ObjectStore;
  /** Those whose header is intact, oldest first. */
  readonly bases: readonly Base[];
  /** The others, by number. */
  readonly damagedBases: ReadonlyMap<number, TrubaError>;
  /** The number of the last piece. */
  readonly end: number;
  /** Its header, or its damage. */
  readonly last: PieceHeader | TrubaError;
}

/** Rejects with TrubaError BADCONFIG if there is no archive, DATAVERSION, or an error of the store. */
export async function readContents(given: ObjectStore, clock: Clock): Promise<ArchiveContents> {
  const store = new RetryingStore(given, keepingAlive(clock));
  const pieces = await listPieces(store, (await listBases(store)).at(-1) ?? 0);
  // List them again, because the last piece may rely on a base that has just been stored.
  const numbers = await listBases(store);
  const bases: Base[] = [];
  const damagedBases = new Map<number, TrubaError>();
  const fetched = fetchInOrder(numbers, async (number, signal) => ({
    number,
    bytes: await store.get(baseKey(number), signal),
  }));
  for await (const { number, bytes } of fetched) {
    try {
      // Otherwise it has expired meanwhile.
      if (bytes !== undefined) bases.push(decodeBase(bytes, number));
    } catch (error) {
      damagedBases.set(number, asDamage(error));
    }
  }
  const end = Math.max(pieces.at(-1) ?? 0, numbers.at(-1) ?? 0, bases.at(-1)?.lastPiece ?? 0);
  if (end === 0) {
    const text = `there is no archive in ${store.name}: it has no objects in log/ or bases/. Specify the same place as the node's archive option`;
    throw new TrubaError("BADCONFIG", text);
  }
  const last = await readPiece(store, end).then(({ header }) => header, asDamage);
  return { store, bases, damagedBases, end, last };
}

/** Why the history of the newest base may not hold the newest state. */
export function newestObstacle(contents: ArchiveContents): string | undefined {
  const { bases, damagedBases, last } = contents;
  const base = bases.at(-1);
  if (last instanceof TrubaError) return last.message;
  const damage = [...damagedBases].findLast(([number]) => number > (base?.number ?? 0))?.[1];
  if (base === undefined) return damage?.message ?? "it has no base";
  if (base.history < last.served)
    return damage?.message ?? "the writes after its last gap have no base";
  return base.isTimed ? damage?.message : undefined;
}

/** Estimates the size of the entries between a base and the one after the piece `through`. */
export function entryBytesAfter(
  { bases, last }: ArchiveContents,
  base: Base,
  through: number,
): number {
  const next = bases.find(({ number }) => number > through) ?? last;
  return base.isTimed || next instanceof TrubaError
    ? 0
    : Math.max(0, next.totalBytes - base.totalBytes);
}

/** Whether the writer's retention has deleted the base or piece since it was listed. */
export async function hasExpired({ store }: ArchiveContents, number: number): Promise<boolean> {
  const [oldest = 0] = await listBases(store);
  return oldest > number;
}

export function expired({ store }: ArchiveContents, { number }: Base): TrubaError {
  const text = `${baseKey(number)} of the archive ${store.name} has expired while it was being read; try again`;
  return new TrubaError("STOPPED", text);
}

/** During a pause between two attempts, a restore has nothing else that keeps its process alive. */
function keepingAlive(clock: Clock): Clock {
  return {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, task) => clock.after(delayMs, task, true),
    soon: (task) => clock.soon(task),
  };
}
