/**
 * Holds and replaces a partition's current manifest. Every new checkpoint becomes durable here, in
 * one atomic step. Files left over from a crash or an error are removed later.
 */
import type { FileSystem } from "../base/files/file-system.ts";
import { type Manifest, encodeManifest, manifestName } from "./manifest.ts";
import { commitFile, prepareFile } from "./replaced-file.ts";
import { type RunInfo, runFileName } from "./sorted-file-format.ts";
import type { StrayFiles } from "./stray-files.ts";

export type ManifestContent = Pick<Manifest, "runs" | "state">;

export interface CurrentManifestParts {
  readonly files: FileSystem;
  readonly directory: string;
  readonly partition: number;
  /** `undefined` before the first manifest is written. */
  readonly manifest: Manifest | undefined;
  readonly strays: StrayFiles;
  /** The id of the next run. */
  readonly nextRun: () => number;
}

export class CurrentManifest {
  readonly #parts: CurrentManifestParts;
  #manifest: Manifest | undefined;
  #isInDoubt = false;
  /** Settles when the most recently started replacement has finished. */
  #replaced: Promise<void> = Promise.resolve();

  constructor(parts: CurrentManifestParts) {
    this.#parts = parts;
    this.#manifest = parts.manifest;
  }

  /** The manifest on disk, if any. While {@link isInDoubt}, the older of the two candidates. */
  get manifest(): Manifest | undefined {
    return this.#manifest;
  }

  get runs(): readonly RunInfo[] {
    return this.#manifest?.runs ?? [];
  }

  /** Whether the last replacement failed at a point where either manifest may be on disk. */
  get isInDoubt(): boolean {
    return this.#isInDoubt;
  }

  pathOf(run: RunInfo): string {
    return `${this.#parts.directory}/${runFileName(run.id)}`;
  }

  /**
   * Replaces the manifest with the result of `change`, then removes the files that it no longer
   * lists. Calls are serialized. On a system error nothing has changed, and the `added` runs are
   * removed.
   */
  replace(
    added: readonly RunInfo[],
    change: (runs: readonly RunInfo[], state: Manifest["state"]) => ManifestContent,
  ): Promise<void> {
    const { strays } = this.#parts;
    const replacement = this.#replaced.then(async () => {
      const before = this.runs;
      const changed = change(before, this.#manifest?.state ?? null);
      await this.#put(added, changed);
      const kept = new Set(changed.runs.map((run) => run.id));
      for (const run of before) if (!kept.has(run.id)) strays.add(this.pathOf(run));
      await strays.removeAll();
    });
    this.#replaced = replacement.catch(() => {});
    return replacement;
  }

  async #put(added: readonly RunInfo[], changed: ManifestContent): Promise<void> {
    const { files, directory, partition, strays, nextRun } = this.#parts;
    const manifest = { partition, nextRun: nextRun(), ...changed };
    const path = `${directory}/${manifestName}`;
    try {
      await prepareFile(files, path, encodeManifest(manifest));
    } catch (error) {
      for (const run of added) await strays.remove(this.pathOf(run));
      throw error;
    }
    try {
      await commitFile(files, path);
    } catch (error) {
      // The new manifest may be on disk, so keep its runs until a later manifest is durable.
      for (const run of added) strays.add(this.pathOf(run));
      this.#isInDoubt = true;
      throw error;
    }
    this.#isInDoubt = false;
    this.#manifest = manifest;
  }
}
