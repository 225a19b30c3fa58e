/** Reads values for another replica. Those that are absent or damaged here are skipped. */
import { prefixLength } from "../../base/bisect.ts";
import type { SalvagedLog } from "../../wal/salvaged-log.ts";
import type { Wal } from "../../wal/wal.ts";
import type { OnDoubt } from "./file-faults.ts";
import type { FileKeeper } from "./file-keeper.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader } from "./file-reader.ts";
import type { NodeReference } from "../reference.ts";
import type { ValueFile } from "./value-file.ts";
import type { Visit } from "../value-storage.ts";

interface LendingParts {
  readonly wal: Wal;
  readonly map: FileMap;
  readonly reader: FileReader;
  readonly keeper: FileKeeper;
}

export class LentValues {
  readonly #parts: LendingParts;
  /** A search begins at this file, where the last one has found a value. */
  #searchFrom = 0;
  #log: SalvagedLog | undefined;

  constructor(parts: LendingParts) {
    this.#parts = parts;
  }

  /** Called when a replica is retired, or its files are given up. */
  forgetLog(): void {
    this.#log = undefined;
  }

  /** Rejects with a system error if the log cannot be read. The other replica then asks again. */
  async read(references: readonly NodeReference[], visit: Visit, onDoubt: OnDoubt): Promise<void> {
    const { map, reader, keeper } = this.#parts;
    const missing = new Set(references);
    const found: Visit = (reference, bytes) => {
      if (missing.delete(reference)) visit(reference, bytes, undefined);
    };
    const read = (file: ValueFile, own: readonly NodeReference[]): Promise<void> =>
      file.whilePinned(() => reader.readIntact(file, own, found, onDoubt));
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
    for (const reference of keeper.keepsAll ? missing : []) {
      const bytes = this.#findInLog(reference);
      if (bytes !== undefined) found(reference, bytes, undefined);
    }
  }

  /** The running log knows neither a retired replica's entries, nor those beyond damage. */
  #findInLog(reference: NodeReference): Buffer | undefined {
    const { partition, position } = reference;
    this.#log ??= this.#parts.wal.salvage();
    for (const replica of this.#log.replicasOf(partition)) {
      const entry = replica.entries[prefixLength(replica.entries, ({ index }) => index < position)];
      const bytes = entry?.index === position ? replica.read(entry, reference) : undefined;
      if (bytes !== undefined) return bytes;
    }
    return undefined;
  }
}
