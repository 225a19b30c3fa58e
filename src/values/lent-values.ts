/** Reads values for another replica. Those that are absent or damaged here are skipped. */
import type { OnDoubt } from "./file-faults.ts";
import type { FileKeeper } from "./file-keeper.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader } from "./file-reader.ts";
import type { NodeReference } from "./reference.ts";
import type { ValueFile } from "./value-file.ts";
import type { Visit } from "./value-storage.ts";

interface LendingParts {
  readonly map: FileMap;
  readonly reader: FileReader;
  readonly keeper: FileKeeper;
}

export class LentValues {
  readonly #parts: LendingParts;
  /** A search begins at this file, where the last one has found a value. */
  #searchFrom = 0;

  constructor(parts: LendingParts) {
    this.#parts = parts;
  }

  async read(references: readonly NodeReference[], visit: Visit, onDoubt: OnDoubt): Promise<void> {
    const { map, reader, keeper } = this.#parts;
    const missing = new Set(references);
    const found: Visit = (reference, bytes) => {
      if (missing.delete(reference)) visit(reference, bytes, undefined);
    };
    const read = (file: ValueFile, own: readonly NodeReference[]): Promise<void> => {
      file.pins++;
      return reader.readIntact(file, own, found, onDoubt).finally(() => file.pins--);
    };
    await Promise.all([...map.byFile(references)].map(([file, own]) => read(file, own)));
    // A retired replica may have the last copy. The map has forgotten its entries, but the indexes
    // of its files have not.
    const files = [...map.released.entries()];
    for (const [at, file] of [...files.splice(this.#searchFrom), ...files]) {
      if (missing.size === 0 || !keeper.keepsAll) return;
      const index = await reader.indexOf(file);
      const own = [...missing].filter((reference) => index.find(reference) !== undefined);
      if (own.length === 0) continue;
      this.#searchFrom = at;
      await read(file, own);
    }
  }
}
