/**
 * The manifest lists a partition's current sorted files, and holds the small part of its state that
 * is not in tables. docs/inside/checkpoint-format.md shows the format. It is replaced atomically,
 * so it is valid even after a crash.
 */
import { assert } from "../base/assert.ts";
import { errorText, systemErrorCode, TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import { decodeCheckedJson, encodeCheckedJson, isCount, isObject } from "./checked-json.ts";
import { damaged, fileFooterBytes, fileHeaderBytes } from "./sorted-file-format.ts";
import type { SortedFile } from "./sorted-file-format.ts";

export const manifestFormatVersion = 1;
export const manifestName = "manifest";
export const manifestNewName = "manifest.new";

export interface Manifest {
  readonly partition: number;
  /** Greater than every file id used so far. */
  readonly nextFileId: number;
  /** Oldest first: a base, then deltas. */
  readonly sortedFiles: readonly SortedFile[];
  /** The state that is not in tables; `null` before the first checkpoint. */
  readonly state: Readonly<Record<string, unknown>> | null;
}

/** Encodes a manifest as one line of JSON, followed by one line with its checksum. */
export function encodeManifest({ partition, nextFileId, sortedFiles, state }: Manifest): Buffer {
  const json = sortedJson({
    format: manifestFormatVersion,
    partition,
    nextRun: nextFileId,
    runs: sortedFiles,
    state,
  });
  const bytes = encodeCheckedJson(json);
  assert(bytes.length <= limits.manifestMaxBytes, "the manifest exceeds its size limit");
  return bytes;
}

/**
 * Throws TrubaError DATADAMAGED if the manifest is corrupt or belongs to another partition, and
 * DATAVERSION if a newer version wrote it.
 */
export function decodeManifest(bytes: Buffer, path: string, partition: number): Manifest {
  const content = decodeCheckedJson(bytes, path, "manifest");
  if (content["format"] !== manifestFormatVersion) {
    const found = JSON.stringify(content["format"]);
    const text = `${path}: the manifest has format ${found}; this version reads ${manifestFormatVersion}`;
    throw new TrubaError("DATAVERSION", text);
  }
  if (content["partition"] !== partition) {
    const found = JSON.stringify(content["partition"]);
    throw damaged(path, `the manifest belongs to partition ${found}, not ${partition}`);
  }
  const { nextRun: nextFileId, runs: sortedFiles, state } = content;
  if (!isCount(nextFileId)) throw damaged(path, "nextRun is not a non-negative integer");
  if (!isFileList(sortedFiles, nextFileId)) throw damaged(path, "the list of runs is invalid");
  if (state !== null && !isObject(state)) throw damaged(path, "the state is not an object");
  return { partition, nextFileId, sortedFiles, state };
}

/** Reads the directory's manifest, if any. Throws the same errors as {@link decodeManifest}. */
export function readManifest(
  files: FileSystem,
  directory: string,
  partition: number,
): Manifest | undefined {
  const path = `${directory}/${manifestName}`;
  if (!files.existsSync(path)) return undefined;
  const handle = files.openSync(path, "read");
  try {
    const size = handle.sizeSync();
    if (size > limits.manifestMaxBytes) {
      throw damaged(
        path,
        `the manifest has ${size} bytes; the limit is ${limits.manifestMaxBytes}`,
      );
    }
    const bytes = Buffer.alloc(size);
    if (handle.readSync(bytes, 0) !== size) throw damaged(path, "the manifest is truncated");
    return decodeManifest(bytes, path, partition);
  } catch (error) {
    if (systemErrorCode(error) !== "EIO") throw error;
    throw damaged(path, `the manifest cannot be read: ${errorText(error)}`, error);
  } finally {
    handle.closeSync();
  }
}

/** Serializes to compact JSON with sorted keys, so that equal content produces equal text. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(value, (_name, inner: unknown) => {
    assert(isJson(inner), "a manifest may contain only JSON values");
    if (!isObject(inner)) return inner;
    // The object has no prototype, so that `__proto__` is an ordinary key.
    const sorted: Record<string, unknown> = Object.create(null);
    for (const name of Object.keys(inner).sort()) sorted[name] = inner[name];
    return sorted;
  });
}

/** Whether the value has a JSON type; its content is not checked. */
function isJson(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  return typeof value === "string" || typeof value === "boolean" || typeof value === "object";
}

function isFileList(value: unknown, nextFileId: number): value is readonly SortedFile[] {
  if (!Array.isArray(value)) return false;
  const sortedFiles: readonly unknown[] = value;
  if (!sortedFiles.every((file, place) => isSortedFile(file, place, nextFileId))) return false;
  return (
    new Set(sortedFiles.map((file) => isObject(file) && file["id"])).size === sortedFiles.length
  );
}

function isSortedFile(value: unknown, place: number, nextFileId: number): boolean {
  if (!isObject(value)) return false;
  const { id, kind, rows, bytes, checksum: sum } = value;
  if (kind !== (place === 0 ? "base" : "delta")) return false;
  if (!isCount(id) || !isCount(rows) || !isCount(bytes) || !isCount(sum)) return false;
  return id < nextFileId && bytes >= fileHeaderBytes + fileFooterBytes && sum <= 0xffff_ffff;
}
