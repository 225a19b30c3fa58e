/**
 * Holds and replaces a partition's current manifest. Every new checkpoint becomes durable here, in
 * one atomic step. Files left over from a crash or an error are removed later.
 */
import type { FileSystem } from "../base/files/file-system.ts";
import { type Manifest, encodeManifest, manifestName } from "./manifest.ts";
import { commitFile, prepareFile } from "./replaced-file.ts";
import { type SortedFile, sortedFileName } from "./sorted-file-format.ts";
import type { StrayFiles } from "./stray-files.ts";

export type ManifestContent = Pick<Manifest, "sortedFiles" | "state">;

type FileId = Pick<SortedFile, "id">;

export interface CurrentManifestParts {
  readonly files: FileSystem;
  readonly directory: string;
  readonly partition: number;
  /** `undefined` before the first manifest is written. */
  readonly manifest: Manifest | undefined;
  readonly strays: StrayFiles;
  /** The id of the next sorted file. */
  readonly nextFileId: () => number;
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

  get sortedFiles(): readonly SortedFile[] {
    return this.#manifest?.sortedFiles ?? [];
  }

  /** Whether the last replacement failed at a point where either manifest may be on disk. */
  get isInDoubt(): boolean {
    return this.#isInDoubt;
  }

  pathOf(file: FileId): string {
    return `${this.#parts.directory}/${sortedFileName(file.id)}`;
  }

  /**
   * Replaces the manifest with the result of `change`, then removes the files that it no longer
   * lists. Calls are serialized. On a system error nothing has changed, and the `added` sorted
   * files are removed.
   */
  replace(
    added: readonly FileId[],
    change: (sortedFiles: readonly SortedFile[], state: Manifest["state"]) => ManifestContent,
  ): Promise<void> {
    const { strays } = this.#parts;
    const replacement = this.#replaced.then(async () => {
      const before = this.sortedFiles;
      const changed = change(before, this.#manifest?.state ?? null);
      await this.#put(added, changed);
      const kept = new Set(changed.sortedFiles.map((file) => file.id));
      for (const file of before) if (!kept.has(file.id)) strays.add(this.pathOf(file));
      await strays.removeAll();
    });
    this.#replaced = replacement.catch(() => {});
    return replacement;
  }

  async #put(added: readonly FileId[], changed: ManifestContent): Promise<void> {
    const { files, directory, partition, strays, nextFileId } = this.#parts;
    const manifest = { partition, nextFileId: nextFileId(), ...changed };
    const path = `${directory}/${manifestName}`;
    try {
      await prepareFile(files, path, encodeManifest(manifest));
    } catch (error) {
      for (const file of added) await strays.remove(this.pathOf(file));
      throw error;
    }
    try {
      await commitFile(files, path);
    } catch (error) {
      // The new manifest may be on disk, so keep its sorted files until a later manifest is
      // durable.
      for (const file of added) strays.add(this.pathOf(file));
      this.#isInDoubt = true;
      throw error;
    }
    this.#isInDoubt = false;
    this.#manifest = manifest;
  }
}
