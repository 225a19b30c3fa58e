/** Deletes what no restore needs. The functions pass on the errors of the store. */
import { limits } from "../../base/limits.ts";
import type { ObjectStore } from "../../base/objects/object-store.ts";
import { type Base, baseKey, folders, numberOfKey, partKey } from "./archive-format.ts";
import { listBases, readBase, unlessDamaged } from "./archive-listing.ts";

/**
 * Deletes all before the newest base that ended by `keepFromMs`, and the parts of unfinished bases.
 * The bases go first, so that an interruption leaves none that cannot be restored.
 */
export async function deleteExpired(
  store: ObjectStore,
  { newest, keepFromMs }: { readonly newest: Base; readonly keepFromMs: number },
  signal: AbortSignal,
): Promise<void> {
  const bases = (await listBases(store, signal)).filter((number) => number <= newest.number);
  let first = bases[0] ?? 0;
  for (const number of bases) {
    const base = await readBase(store, number, signal).catch(unlessDamaged);
    // A base from a clock that was ahead must not keep all later ones.
    if (base === undefined || base.endMs > newest.endMs) continue;
    if (base.endMs > keepFromMs) break;
    // An earlier base may have the only intact copy of a value that is still in use.
    if (base.damagedValues > 0 && newest.damagedValues > 0) continue;
    if (await hasAllParts(store, base, signal)) first = number;
  }
  for (const number of bases) if (number < first) await store.delete(baseKey(number), signal);
  const kept = new Set(bases.filter((number) => number >= first));
  await deleteBelow(store, store.list(folders.parts, { signal }), newest.number, { kept, signal });
  await deleteBelow(store, store.list(folders.pieces, { signal }), first, { signal });
}

/**
 * Keeps failed uploads from piling up before the base `number`. The last one stays, because the
 * request that completes it may still arrive.
 */
export async function deleteUnfinished(
  store: ObjectStore,
  number: number,
  signal: AbortSignal,
): Promise<void> {
  const after = partKey({ base: ((await listBases(store, signal)).at(-1) ?? 0) + 1, part: 0 });
  const keys: string[] = [];
  for await (const key of store.list(folders.parts, { after, signal }))
    if ((numberOfKey(key) ?? Infinity) < number) keys.push(key);
  await deleteBelow(store, keys, numberOfKey(keys.at(-1) ?? "") ?? 0, { signal });
}

export async function hasAllParts(
  store: ObjectStore,
  { number, partsCount }: Pick<Base, "number" | "partsCount">,
  signal: AbortSignal,
): Promise<boolean> {
  let part = 1;
  const after = partKey({ base: number, part: 0 });
  for await (const key of store.list(folders.parts, { after, signal })) {
    if (numberOfKey(key) === undefined) continue;
    if (key !== partKey({ base: number, part })) break;
    if (part++ === partsCount) return true;
  }
  return false;
}

async function deleteBelow(
  store: ObjectStore,
  keys: AsyncIterable<string> | Iterable<string>,
  end: number,
  { kept, signal }: { readonly kept?: ReadonlySet<number>; readonly signal: AbortSignal },
): Promise<void> {
  const group: string[] = [];
  const deleteGroup = (): Promise<unknown> =>
    Promise.all(group.splice(0).map((key) => store.delete(key, signal)));
  for await (const key of keys) {
    const number = numberOfKey(key);
    if (number === undefined || kept?.has(number) === true) continue;
    if (number >= end) break;
    if (group.push(key) === limits.archiveDeletesCount) await deleteGroup();
  }
  await deleteGroup();
}
