/** Inspects a partition's directory at startup: the manifest, its runs, and a crash's leftovers. */
import type { FileSystem } from "../base/files/file-system.ts";
import { manifestName, manifestNewName, readManifest } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import { damaged, incomingName, runFileName, runIdOf } from "./sorted-file-format.ts";
import { checkRun } from "./sorted-file-reader.ts";

export interface FoundCheckpoint {
  /** `undefined` before the first manifest is written. */
  readonly manifest: Manifest | undefined;
  /** Greater than the id of every past or present run. */
  readonly nextRun: number;
  /** Paths of files that the manifest does not refer to. */
  readonly leftovers: readonly string[];
}

/**
 * Changes nothing. Throws TrubaError DATADAMAGED (naming the file), DATAVERSION, or system errors.
 */
export function inspectCheckpointDirectory(
  files: FileSystem,
  directory: string,
  partition: number,
): FoundCheckpoint {
  const names = files.listSync(directory);
  const manifest = readManifest(files, directory, partition);
  const named = new Set(manifest?.runs.map((run) => runFileName(run.id)));
  let nextRun = manifest?.nextRun ?? 1;
  const leftovers: string[] = [];
  for (const name of names) {
    const id = runIdOf(name);
    if (id === undefined || named.has(name)) continue;
    if (manifest === undefined) {
      // The manifest was lost, since it is durable before the first run is created.
      const text = `the manifest is missing, although run files exist (${name})`;
      throw damaged(`${directory}/${manifestName}`, text);
    }
    nextRun = Math.max(nextRun, id + 1);
    leftovers.push(`${directory}/${name}`);
  }
  const incoming = `${directory}/${incomingName}`;
  for (const name of names.includes(incomingName) ? files.listSync(incoming) : []) {
    nextRun = Math.max(nextRun, (runIdOf(name) ?? 0) + 1);
    leftovers.push(`${incoming}/${name}`);
  }
  for (const run of manifest?.runs ?? []) checkRun(files, directory, partition, run);
  if (names.includes(manifestNewName)) leftovers.push(`${directory}/${manifestNewName}`);
  return { manifest, nextRun, leftovers };
}

/** Creates the directory and any missing parents, and syncs each new directory entry. */
export function makeDirectoryDurably(files: FileSystem, directory: string): void {
  if (files.existsSync(directory)) return;
  const slash = directory.lastIndexOf("/");
  const parent = slash < 0 ? "." : directory.slice(0, slash);
  if (slash > 0) makeDirectoryDurably(files, parent);
  files.makeDirectorySync(directory);
  files.syncDirectorySync(slash === 0 ? "/" : parent);
}
