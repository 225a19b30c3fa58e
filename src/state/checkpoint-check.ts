/**
 * Reads a partition's entire current checkpoint and reports damage. It changes nothing, not even
 * files left over from a crash, so a directory can be inspected before any repair.
 */
import { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import { manifestName, manifestNewName, readManifest } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import { damaged, incomingName, sortedFileName, fileIdOf } from "./sorted-file-format.ts";
import type { SortedFile } from "./sorted-file-format.ts";
import { SortedFileReader } from "./sorted-file-reader.ts";

export interface CheckpointDamage {
  /** DATADAMAGED or DATAVERSION. The message names the file, and the block and offset if known. */
  readonly error: TrubaError;
  /** A description of the data that is lost. */
  readonly lost: string;
}

export interface CheckpointReport {
  /** `undefined` if the manifest is missing or unreadable. */
  readonly manifest: Manifest | undefined;
  /** The number of rows in intact sorted files, including deletions. */
  readonly rows: number;
  /** The total size of the intact sorted files. */
  readonly bytes: number;
  /** Files that the manifest does not refer to. The next start removes them. */
  readonly leftovers: readonly string[];
  readonly damage: readonly CheckpointDamage[];
}

export interface CheckpointCheckOptions {
  readonly files: FileSystem;
  /** The partition's directory; if it is missing, the partition has no checkpoint. */
  readonly directory: string;
  readonly partition: number;
  /** Progress callback: receives the number of bytes read since its last call. */
  readonly onBytes?: (bytes: number) => void;
}

/** Damage is returned in the report; only file system errors are thrown. */
export async function checkCheckpoints(options: CheckpointCheckOptions): Promise<CheckpointReport> {
  const { files, directory, partition } = options;
  const names = files.existsSync(directory) ? files.listSync(directory) : [];
  const damage: CheckpointDamage[] = [];
  let manifest: Manifest | undefined;
  try {
    manifest = readManifest(files, directory, partition);
    if (manifest === undefined) checkNoSortedFiles(directory, names);
  } catch (error) {
    const lost = "every record of the partition that is not in the log";
    damage.push({ error: asTrubaError(error), lost });
    return { manifest: undefined, rows: 0, bytes: 0, leftovers: [], damage };
  }
  let rows = 0;
  let bytes = 0;
  for (const file of manifest?.sortedFiles ?? []) {
    try {
      await checkWholeFile(options, file);
      rows += file.rows;
      bytes += file.bytes;
    } catch (error) {
      const lost = `up to ${file.rows.toLocaleString("en-US")} rows: records, deletions and request ids`;
      damage.push({ error: asTrubaError(error), lost });
    }
  }
  const incoming = `${directory}/${incomingName}`;
  const arrived = files.existsSync(incoming) ? files.listSync(incoming) : [];
  const leftovers = leftoversOf(manifest, names);
  leftovers.push(...arrived.map((name) => `${incomingName}/${name}`));
  return { manifest, rows, bytes, leftovers, damage };
}

/**
 * Sorted files without a manifest mean that it was lost: it is durable before the first file is
 * created.
 */
function checkNoSortedFiles(directory: string, names: readonly string[]): void {
  const file = names.find((name) => fileIdOf(name) !== undefined);
  if (file === undefined) return;
  const text = `the manifest is missing, although run files exist (${file})`;
  throw damaged(`${directory}/${manifestName}`, text);
}

/**
 * Reads an entire sorted file. Throws TrubaError DATADAMAGED or DATAVERSION unless it is intact and
 * matches `file`.
 */
export async function checkWholeFile(
  options: CheckpointCheckOptions,
  file: SortedFile,
): Promise<void> {
  const { files, directory, partition, onBytes } = options;
  const reader = new SortedFileReader(files, directory, partition, file);
  let reported = 0;
  let blocks = 0;
  try {
    while (await reader.nextBlock()) {
      while (reader.nextRow());
      blocks++;
      // Estimate progress from the usual block size; the remainder is reported at the end.
      const read = Math.min(file.bytes, blocks * limits.sortedFileBlockBytes);
      onBytes?.(read - reported);
      reported = read;
    }
  } finally {
    onBytes?.(file.bytes - reported);
    await reader.close();
  }
}

function leftoversOf(manifest: Manifest | undefined, names: readonly string[]): string[] {
  const named = new Set(manifest?.sortedFiles.map((file) => sortedFileName(file.id)));
  return names.filter(
    (name) => name === manifestNewName || (fileIdOf(name) !== undefined && !named.has(name)),
  );
}

function asTrubaError(error: unknown): TrubaError {
  if (error instanceof TrubaError) return error;
  throw error;
}
