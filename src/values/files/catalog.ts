/**
 * The catalog lists a node's value files, each with its range of positions in each partition. It is
 * one line of JSON and a checksum, is replaced like a manifest, and has a second copy. See
 * docs/inside/value-format.md.
 */
import { TrubaError } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { decodeCheckedJson, encodeCheckedJson, isCount } from "../../state/checked-json.ts";
import { damaged } from "../../state/sorted-file-format.ts";
import { pathOf } from "../../wal/segment.ts";
import {
  type Catalog,
  isOutdated,
  lastSegmentOf,
  newerOf,
  unlistedFiles,
} from "./catalog-choice.ts";
import { ReadablePages } from "./readable-pages.ts";
import { rebuildList } from "./rebuilt-catalog.ts";
import type { ValueDirectory } from "./segment-extents.ts";
import { type StoredFile, ValueFile, isValueFileName } from "./value-file.ts";

const formatVersion = 1;
export const catalogName = "catalog";
export const catalogCopyName = "catalog.copy";

export interface OpenedCatalog extends Catalog {
  readonly exists: boolean;
  /** The names of value files that it does not list, which a crash has left. */
  readonly leftovers: readonly string[];
  /** Set if a missing file was tolerated. */
  readonly damage?: string | undefined;
  /** What was wrong with the catalog itself, and what replaces it. */
  readonly repair?: string | undefined;
  /** Whether the two copies on disk must be written again. */
  readonly isStale?: boolean;
  /** The kept segments whose index is missing. */
  readonly unindexed?: readonly ValueFile[];
}

export function encodeCatalog({ nextPack, files, generation, lastSegment }: Catalog): Buffer {
  const stored = files.map(({ segment, pack, bytes, health, transfer, shares }): StoredFile => {
    const ranges = [...shares].map(([id, { first, last }]) => [id, first, last] as const);
    return { segment, pack, bytes, checkedAtMs: health.checkedAtMs, transfer, ranges };
  });
  const content = { format: formatVersion, generation, lastSegment, nextPack, files: stored };
  return encodeCheckedJson(JSON.stringify(content));
}

/**
 * Reads or rebuilds the catalog in a log's directory. Changes nothing. Throws TrubaError
 * DATAVERSION. A missing file stays listed: with `refuse` a row that refers to it fails to load, and
 * with `retire` only the reads of its values fail.
 */
export function openCatalog(
  files: FileSystem,
  directory: string,
  onDamage: "refuse" | "retire" = "refuse",
): OpenedCatalog {
  const names = new Set(files.existsSync(directory) ? files.listSync(directory) : []);
  const valueNames = [...names].filter(isValueFileName);
  if (!names.has(catalogName) && !names.has(catalogCopyName) && valueNames.length === 0)
    return { nextPack: 1, files: [], exists: false, leftovers: [] };
  const { isRebuilt, ...catalog } = currentCatalog({ files, directory }, names);
  let loss: TrubaError | undefined;
  for (const file of catalog.files) {
    const missing = file.missingName(names);
    if (missing !== undefined) {
      const error = damaged(
        pathOf(directory, missing),
        "the file is listed in the catalog but missing",
      );
      file.health.markIncomplete(onDamage === "refuse" ? error : undefined);
      if (onDamage === "retire") loss ??= error;
    } else if (!file.hasLogName) {
      const bytes = ReadablePages.sizeOf(files, pathOf(directory, file.name));
      if (bytes !== file.bytes) file.health.markIncomplete();
    }
  }
  const listed = new Set(catalog.files.flatMap(({ name, indexName }) => [name, indexName]));
  return {
    ...catalog,
    exists: true,
    // After a loss, an unlisted file may have the last copy of a value.
    leftovers: isRebuilt || loss ? [] : valueNames.filter((name) => !listed.has(name)),
    damage: loss?.message,
    unindexed: catalog.files.filter(({ pack, indexName }) => pack === 0 && !names.has(indexName)),
  };
}

function currentCatalog(disk: ValueDirectory, names: ReadonlySet<string>) {
  const { catalog: main, fault } = readCatalog(disk, catalogName);
  const { catalog: copy } = readCatalog(disk, catalogCopyName);
  const newer = newerOf({ main, copy }, names);
  const stored = newer ?? { nextPack: 1, files: [] };
  for (const file of stored.files) file.resumeRenaming(names);
  const isLastWritten = newer === main && main?.generation !== undefined;
  const isRebuilt = newer === undefined || isOutdated(newer, names, isLastWritten);
  const unlisted = unlistedFiles(stored, names);
  const cause = fault ?? `${pathOf(disk.directory, catalogName)}: the catalog is out of date`;
  const remedy = isRebuilt ? "it is rebuilt from the value files" : "its copy is used";
  return {
    files: isRebuilt ? rebuildList(disk, { listed: stored.files, unlisted }) : stored.files,
    nextPack: unlisted.reduce((next, { pack }) => Math.max(next, pack + 1), stored.nextPack),
    generation: Math.max(main?.generation ?? 0, copy?.generation ?? 0),
    lastSegment: lastSegmentOf({ files: unlisted, lastSegment: lastSegmentOf(stored) }),
    repair: isRebuilt || newer !== main ? `${cause}; ${remedy}` : undefined,
    isStale: isRebuilt || !isLastWritten || copy?.generation !== main?.generation,
    isRebuilt,
  };
}

function readCatalog(
  { files, directory }: ValueDirectory,
  name: string,
): { catalog?: Catalog; fault?: string } {
  const path = pathOf(directory, name);
  const { bytes, error: code } = ReadablePages.readWhole(files, path);
  if (code === "ENOENT") return { fault: `${path}: the catalog is missing` };
  if (code !== undefined) return { fault: `${path}: reading the catalog failed with ${code}` };
  try {
    return { catalog: decodeCatalog(bytes, path) };
  } catch (error) {
    if (!(error instanceof TrubaError) || error.code !== "DATADAMAGED") throw error;
    return { fault: error.message };
  }
}

/** Throws TrubaError DATADAMAGED or DATAVERSION. */
export function decodeCatalog(bytes: Buffer, path: string): Catalog {
  const { format, nextPack, files, generation, lastSegment } = decodeCheckedJson(
    bytes,
    path,
    "catalog",
  );
  if (format !== formatVersion) {
    const text = `${path}: the catalog has format ${JSON.stringify(format)}; this version reads ${formatVersion}`;
    throw new TrubaError("DATAVERSION", text);
  }
  if (!isCount(nextPack) || !Array.isArray(files) || !files.every(isStoredFile))
    throw damaged(path, "the list of files is invalid");
  return {
    nextPack,
    files: files.map((stored) => ValueFile.fromCatalog(stored)),
    generation: isCount(generation) ? generation : undefined,
    lastSegment: isCount(lastSegment) ? lastSegment : undefined,
  };
}

function isStoredFile(value: unknown): value is StoredFile {
  const {
    segment,
    pack,
    bytes,
    checkedAtMs,
    transfer = 0,
    ranges,
  } = Object(value) as Record<string, unknown>;
  return (
    [segment, pack, bytes, transfer].every(isCount) &&
    typeof checkedAtMs === "number" &&
    Array.isArray(ranges) &&
    ranges.every((range) => Array.isArray(range) && range.length === 3 && range.every(isCount))
  );
}
