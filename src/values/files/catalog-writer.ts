/** Replaces the catalog, one change at a time. Every method rejects with system errors. */
import { assert } from "../../base/assert.ts";
import { errorText, systemErrorCode } from "../../base/errors.ts";
import { commitFile, prepareFile, writeSyncedFile } from "../../state/replaced-file.ts";
import { pathOf } from "../../wal/segment.ts";
import { lastSegmentOf } from "./catalog-choice.ts";
import { type OpenedCatalog, catalogCopyName, catalogName, encodeCatalog } from "./catalog.ts";
import { type FileMap, withChange } from "./file-map.ts";
import type { ValueDisk } from "./file-reader.ts";
import { ValueFile } from "./value-file.ts";

interface CatalogWriterParts extends ValueDisk {
  readonly catalog: OpenedCatalog;
  readonly map: FileMap;
}

export class CatalogWriter {
  readonly #parts: CatalogWriterParts;
  #nextPack: number;
  #generation: number;
  #lastSegment: number;
  #exists: boolean;
  /** The number of changes in memory that the catalog on disk may lack. */
  #changes: number;
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: CatalogWriterParts) {
    const { nextPack, exists, generation = 0, isStale = false } = parts.catalog;
    this.#parts = parts;
    this.#nextPack = nextPack;
    this.#exists = exists;
    this.#changes = isStale ? 1 : 0;
    this.#generation = generation;
    this.#lastSegment = lastSegmentOf(parts.catalog);
  }

  /** While this is set, the catalog on disk may list a file that the map lacks. */
  get isStale(): boolean {
    return this.#changes > 0;
  }

  markStale(): void {
    this.#changes++;
  }

  /** `segment` is the oldest source of the pack, or 0 if its values come from elsewhere. */
  newPack(segment: number): ValueFile {
    const checkedAtMs = this.#parts.clock.wallMs();
    return new ValueFile({ segment, pack: this.#nextPack++, checkedAtMs });
  }

  /**
   * Must precede the first value file. Such files without a catalog then prove that it was lost.
   */
  async create(): Promise<void> {
    if (!this.#exists) await this.list([]);
  }

  async flush(): Promise<void> {
    if (this.isStale) await this.list([]);
  }

  /** Adds released segments whose indexes are durable. */
  list(segments: readonly ValueFile[]): Promise<void> {
    return this.#inTurn(async () => {
      for (const { state } of segments)
        assert(state === "indexed", "an index must be durable before its segment is listed");
      const { released } = this.#parts.map;
      await this.#write(released.filter((file) => file.isListed || segments.includes(file)));
      for (const file of segments) file.markListed();
    });
  }

  /** Removes files from the catalog and the map. A durable `pack` takes over their values. */
  replace(removed: readonly ValueFile[], pack?: ValueFile): Promise<void> {
    return this.#inTurn(async () => {
      const { map } = this.#parts;
      const added = pack === undefined ? [] : [pack];
      const listed = map.released.filter(({ isListed }) => isListed);
      pack?.inherit(removed);
      await this.#write(withChange(listed, removed, added));
      // The counts have changed during the write.
      pack?.inherit(removed);
      for (const file of removed) file.markDropped();
      for (const file of added) file.markListed();
      map.replace(removed, added);
    });
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const changing = this.#last.then(change);
    this.#last = changing.catch(() => {});
    return changing;
  }

  async #write(listed: readonly ValueFile[]): Promise<void> {
    const { files, directory, map } = this.#parts;
    const path = pathOf(directory, catalogName);
    const changes = this.#changes;
    this.#lastSegment = lastSegmentOf({ files: listed, lastSegment: this.#lastSegment });
    const bytes = encodeCatalog({
      generation: ++this.#generation,
      lastSegment: this.#lastSegment,
      nextPack: this.#nextPack,
      files: [...listed, ...map.incoming],
    });
    await prepareFile(files, path, bytes);
    try {
      await commitFile(files, path);
    } catch (error) {
      // Either catalog may be on disk, so the files of both must stay.
      this.markStale();
      throw error;
    }
    await this.#writeCopy(bytes);
    this.#changes -= changes;
    this.#exists = true;
  }

  /** A failure must not keep a full disk from deleting files. The next write tries again. */
  async #writeCopy(bytes: Buffer): Promise<void> {
    const { files, directory, logger } = this.#parts;
    const path = pathOf(directory, catalogCopyName);
    try {
      if (files.existsSync(path)) await files.unlink(path);
      await writeSyncedFile(files, path, bytes);
      await files.syncDirectory(directory);
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      logger.warn({ error: errorText(error) }, "writing the copy of the value catalog failed");
    }
  }
}
