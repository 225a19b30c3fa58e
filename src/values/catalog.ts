/**
 * The catalog lists a node's value files, each with its range of positions in each partition. It is
 * one line of JSON and a checksum, and is replaced like a manifest. See
 * docs/inside/value-format.md.
 */
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { decodeCheckedJson, encodeCheckedJson, isCount } from "../state/checked-json.ts";
import { damaged } from "../state/run-format.ts";
import { pathOf } from "../wal/segment.ts";
import { ValueFile, isValueFileName } from "./value-file.ts";

const formatVersion = 1;
export const catalogName = "catalog";

export interface Catalog {
  /** Greater than the number of every pack so far. */
  readonly nextPack: number;
  /** Oldest first. */
  readonly files: readonly ValueFile[];
}

export interface OpenedCatalog extends Catalog {
  readonly exists: boolean;
  /** The names of value files that it does not list, which a crash has left. */
  readonly leftovers: readonly string[];
  /** Set if damage was tolerated. */
  readonly damage?: string | undefined;
}

interface StoredFile extends Pick<ValueFile, "segment" | "pack" | "bytes" | "checkedAtMs"> {
  readonly transfer?: number | undefined;
  readonly ranges: readonly (readonly [partition: number, first: number, last: number])[];
}

export function encodeCatalog({ nextPack, files }: Catalog): Buffer {
  const stored = files.map(
    ({ segment, pack, bytes, checkedAtMs, transfer, shares }): StoredFile => {
      const ranges = [...shares].map(([id, { first, last }]) => [id, first, last] as const);
      return { segment, pack, bytes, checkedAtMs, transfer, ranges };
    },
  );
  return encodeCheckedJson(JSON.stringify({ format: formatVersion, nextPack, files: stored }));
}

/**
 * Reads the catalog in a log's directory, and checks that its files exist. Changes nothing. Throws
 * TrubaError DATADAMAGED or DATAVERSION. With `retire`, it omits what is lost instead, and the
 * replicas that need it fail to load.
 */
export function openCatalog(
  files: FileSystem,
  directory: string,
  onDamage: "refuse" | "retire" = "refuse",
): OpenedCatalog {
  const path = pathOf(directory, catalogName);
  const names = new Set(files.existsSync(directory) ? files.listSync(directory) : []);
  const exists = names.has(catalogName);
  let damage: string | undefined;
  const tolerate = (error: unknown): void => {
    if (onDamage === "refuse" || !(error instanceof TrubaError) || error.code !== "DATADAMAGED")
      throw error;
    damage ??= error.message;
  };
  let catalog: Catalog = { nextPack: 1, files: [] };
  try {
    if (exists) catalog = decodeCatalog(readWhole(files, path), path);
  } catch (error) {
    tolerate(error);
  }
  const found = catalog.files.filter((file) => {
    // A segment is listed before it is renamed.
    file.hasLogName = file.pack === 0 && !names.has(file.name) && names.has(file.logName);
    const lost = namesOf(file).find((name) => !names.has(name));
    if (lost !== undefined)
      tolerate(damaged(pathOf(directory, lost), "the file is listed in the catalog but missing"));
    return lost === undefined;
  });
  // A transfer cannot resume after a gap.
  const kept = found.filter(({ transfer }) => damage === undefined || transfer === undefined);
  for (const name of kept.flatMap(namesOf)) names.delete(name);
  const leftovers = [...names].filter(isValueFileName);
  if (!exists && leftovers.length > 0)
    tolerate(damaged(path, `the catalog is missing, although value files exist (${leftovers[0]})`));
  return { nextPack: catalog.nextPack, files: kept, exists, leftovers, damage };
}

function namesOf(file: ValueFile): string[] {
  return [file.hasLogName ? file.logName : file.name, file.indexName];
}

function decodeCatalog(bytes: Buffer, path: string): Catalog {
  const { format, nextPack, files } = decodeCheckedJson(bytes, path, "catalog");
  if (format !== formatVersion) {
    const text = `${path}: the catalog has format ${JSON.stringify(format)}; this version reads ${formatVersion}`;
    throw new TrubaError("DATAVERSION", text);
  }
  if (!isCount(nextPack) || !Array.isArray(files) || !files.every(isStoredFile))
    throw damaged(path, "the list of files is invalid");
  return { nextPack, files: files.map(fileOf) };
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

function fileOf(stored: StoredFile): ValueFile {
  const file = new ValueFile(stored);
  file.bytes = stored.bytes;
  file.transfer = stored.transfer;
  file.isListed = true;
  for (const [partition, first, last] of stored.ranges)
    Object.assign(file.shareOf(partition), { first, last });
  return file;
}

function readWhole(files: FileSystem, path: string): Buffer {
  const handle = files.openSync(path, "read");
  try {
    const bytes = Buffer.alloc(handle.sizeSync());
    return bytes.subarray(0, handle.readSync(bytes, 0));
  } catch (error) {
    if (systemErrorCode(error) !== "EIO") throw error;
    throw damaged(path, `the catalog cannot be read: ${errorText(error)}`, error);
  } finally {
    handle.closeSync();
  }
}
