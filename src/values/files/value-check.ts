/**
 * Reads every value that the checkpoints of a stopped node refer to, and reports damage. Newer
 * values are in the log, which has its own check. Nothing is changed.
 */
import type { EntryPlaces } from "../../wal/entry-index.ts";
import { pathOf } from "../../wal/segment.ts";
import { openCatalog } from "./catalog.ts";
import { type DurableRows, eachReference, referencesInto } from "./durable-references.ts";
import { FileMap } from "./file-map.ts";
import { FileReader, type ValueDisk, noOtherReplicas } from "./file-reader.ts";
import { referenceKey } from "../reference.ts";
import type { LoadedCheckpoint, Visit } from "../value-storage.ts";

export interface ValueCheckOptions extends ValueDisk {
  readonly placesOf: (partition: number) => EntryPlaces;
  readonly rows: DurableRows;
  /** The intact checkpoints, by partition. */
  readonly checkpoints: ReadonlyMap<number, LoadedCheckpoint>;
  /** Whether a start would treat a missing file as so many damaged values. */
  readonly hasPeers?: boolean;
  /** Finds better names for some damaged items, in other rows than their own. */
  readonly namesOf?: (
    rows: DurableRows,
    partition: number,
    items: ReadonlySet<string>,
  ) => Promise<ReadonlyMap<string, string>>;
  readonly onProgress?: (bytes: number, totalBytes: number) => void;
}

export interface ValueReport {
  readonly totals: { files: number; count: number; bytes: number };
  readonly notes: string[];
  readonly damage: { readonly item: string; readonly text: string }[];
}

/** The references into this many files are held in memory at once. */
const windowFiles = 16;

/** Throws TrubaError DATADAMAGED or DATAVERSION for what prevents a start: see `openCatalog`. */
export async function checkValues(options: ValueCheckOptions): Promise<ValueReport> {
  const { files, directory, clock, placesOf, rows, checkpoints, onProgress } = options;
  const partitions = [...checkpoints.keys()];
  const catalog = openCatalog(files, directory, options.hasPeers === true ? "retire" : "refuse");
  const map = new FileMap(catalog.files, placesOf, clock);
  for (const [partition, checkpoint] of checkpoints) map.maybeInstall(partition, checkpoint);
  const reader = new FileReader(options, map, noOtherReplicas);
  const totals = { files: catalog.files.length, count: 0, bytes: 0 };
  const notes = catalog.leftovers.map((name) => `${pathOf(directory, name)}: unreferenced file`);
  if (catalog.repair !== undefined) notes.push(catalog.repair);
  const faults = new Map<string, string>();
  for (const partition of partitions)
    await eachReference(rows, partition, (reference) => {
      const share = map.shareOf(partition, reference.position);
      share?.file.health.throwIfRefused();
      totals.count++;
      totals.bytes += reference.length;
      if (share !== undefined) share.countDurable(reference.length);
      else
        faults.set(
          referenceKey(reference, partition),
          `${directory}: no file holds entry ${reference.position} of partition ${partition}`,
        );
    });

  let checkedBytes = 0;
  const visit: Visit = (reference, _bytes, fault) => {
    checkedBytes += reference.length;
    if (fault !== undefined) faults.set(referenceKey(reference, reference.partition), fault.damage);
  };
  for (const unchecked = map.all; unchecked.length > 0;) {
    const window = unchecked.splice(0, windowFiles);
    const found = await referencesInto(window, { rows, map });
    for (const file of window) {
      if (file.isListed && (await reader.indexOf(file)).isDamaged)
        notes.push(
          `${pathOf(directory, file.indexName)}: the index is damaged; the values that it has lost, if any, are listed`,
        );
      for await (const _ of reader.scan(file, found.take(file), visit))
        onProgress?.(checkedBytes, totals.bytes);
      if (reader.rebuilt.isUnstored(file))
        notes.push(
          `${pathOf(directory, file.indexName)}: the index is missing or damaged; the node will rebuild it`,
        );
    }
  }

  const damage: ValueReport["damage"] = [];
  for (const partition of faults.size > 0 ? partitions : [])
    for (const each of await damageIn(partition, faults, options)) damage.push(each);
  return { totals, notes, damage };
}

async function damageIn(
  partition: number,
  faults: ReadonlyMap<string, string>,
  { rows, namesOf }: ValueCheckOptions,
): Promise<ValueReport["damage"]> {
  const damage: ValueReport["damage"] = [];
  await eachReference(rows, partition, (reference, item) => {
    const text = faults.get(referenceKey(reference, partition));
    if (text !== undefined) damage.push({ item: item(), text });
  });
  if (damage.length === 0) return [];
  const names = await namesOf?.(rows, partition, new Set(damage.map(({ item }) => item)));
  return damage.map(({ item, text }) => ({
    item: `${names?.get(item) ?? item} in partition ${partition}`,
    text,
  }));
}
