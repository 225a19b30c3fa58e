/** Judges whether a catalog is current, by its other copy and by the files in its directory. */
import { ValueFile } from "./value-file.ts";

export interface Catalog {
  /** Greater than the number of every pack so far. */
  readonly nextPack: number;
  /** Oldest first. */
  readonly files: readonly ValueFile[];
  /** Rises with each write. Version 0.6.0 and a restore write neither this nor the next field. */
  readonly generation?: number | undefined;
  /** The newest segment that has ever been listed. */
  readonly lastSegment?: number | undefined;
}

type Names = ReadonlySet<string>;

export function newerOf(
  { main, copy }: Record<"main" | "copy", Catalog | undefined>,
  names: Names,
): Catalog | undefined {
  if (main === undefined || copy === undefined) return main ?? copy;
  if (main.generation !== undefined) return main.generation < (copy.generation ?? 0) ? copy : main;
  // Version 0.6.0 wrote it, either after a rollback or before the upgrade.
  const misfits = (catalog: Catalog): number =>
    missingCount(catalog, names) + unlistedFiles(catalog, names).length;
  return main.nextPack <= copy.nextPack && misfits(copy) < misfits(main) ? copy : main;
}

/** Whether an unlisted file may be newer than the catalog, instead of being left by a crash. */
export function isOutdated(catalog: Catalog, names: Names, isLastWritten: boolean): boolean {
  const lastSegment = lastSegmentOf(catalog);
  const lacksFiles = missingCount(catalog, names) > 0;
  return unlistedFiles(catalog, names).some(({ segment, pack, indexName }) => {
    // An index is written last, and deleted first.
    if (!names.has(indexName)) return false;
    const mayBeInstalled = !isLastWritten && segment === 0 && pack >= catalog.nextPack;
    return segment > lastSegment || mayBeInstalled || (pack !== 0 && lacksFiles);
  });
}

export function lastSegmentOf({ files, lastSegment = 0 }: Omit<Catalog, "nextPack">): number {
  return files.reduce((last, { segment }) => Math.max(last, segment), lastSegment);
}

/** The kept segments and packs that the catalog lacks. They have no ranges. */
export function unlistedFiles({ files }: Catalog, names: Names): ValueFile[] {
  const listed = new Set(files.map(({ name }) => name));
  return [...names].flatMap((name) => (listed.has(name) ? [] : (ValueFile.named(name) ?? [])));
}

function missingCount({ files }: Catalog, names: Names): number {
  return files.filter((file) => file.missingName(names) !== undefined).length;
}
