/** Replaces the catalog, one change at a time. Every method rejects with system errors. */
import { commitFile, prepareFile } from "../state/replaced-file.ts";
import { pathOf } from "../wal/segment.ts";
import { type OpenedCatalog, catalogName, encodeCatalog } from "./catalog.ts";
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
  #exists: boolean;
  /** The number of changes in memory that the catalog on disk may lack. */
  #changes: number;
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: CatalogWriterParts) {
    const { nextPack, exists, damage } = parts.catalog;
    this.#parts = parts;
    this.#nextPack = nextPack;
    this.#exists = exists;
    this.#changes = damage === undefined ? 0 : 1;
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
      const { released } = this.#parts.map;
      await this.#write(released.filter((file) => file.isListed || segments.includes(file)));
      for (const file of segments) file.isListed = true;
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
      for (const file of removed) file.isListed = false;
      for (const file of added) file.isListed = true;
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
    const catalog = { nextPack: this.#nextPack, files: [...listed, ...map.incoming] };
    await prepareFile(files, path, encodeCatalog(catalog));
    try {
      await commitFile(files, path);
    } catch (error) {
      // Either catalog may be on disk, so the files of both must stay.
      this.markStale();
      throw error;
    }
    this.#changes -= changes;
    this.#exists = true;
  }
}
