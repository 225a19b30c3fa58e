/** Completes the values of the recovered partitions from all survivors, and reports the rest. */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { limits } from "../../base/limits.ts";
import { type ValueHolder, eachValueHolder } from "../../machines/value-holders.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import { countDamaged, decodeBlock, encodeBlock } from "../../values/value-block.ts";
import { loadedPartition } from "./partition-in-memory.ts";
import type { ValueCopies } from "./salvaged-values.ts";

export interface DamagedValues extends Pick<ValueHolder, "group"> {
  /** The number of damaged values. */
  count: number;
  /** The first few of their items. */
  readonly items: string[];
}

export class RecoveredValues {
  /** The partitions with every value that any survivor has. They last until their survivor closes. */
  readonly parts: readonly ExportedPartition[];
  /** Of the values that were read so far. */
  damagedCount = 0;
  readonly #sources: readonly ValueCopies[];
  /** For each partition, the offsets of the damaged values by the position of their entry. */
  readonly #damaged: readonly Map<number, number[]>[];

  constructor(parts: readonly ExportedPartition[], sources: readonly ValueCopies[]) {
    this.#sources = sources;
    this.#damaged = parts.map(() => new Map());
    this.parts = parts.map((part, id) => ({
      manifest: part.manifest,
      files: part.files,
      valueBytes: part.valueBytes,
      read: (name, offset, length) => part.read(name, offset, length),
      values: () => this.#completed(id, part),
      release() {},
    }));
  }

  /** Call it once all values have been read. The largest group comes first. */
  async damagedByHolder(
    environment: Environment,
    onItem?: (item: ValueHolder) => void,
  ): Promise<DamagedValues[]> {
    const groups = new Map<string, DamagedValues>();
    const partitions = this.parts.length;
    for (const [id, part] of this.parts.entries()) {
      const offsets = must(this.#damaged[id]);
      if (offsets.size === 0) continue;
      const { state, stack } = await loadedPartition(environment, { id, partitions, part });
      eachValueHolder(state, stack, ({ position, offset }, holder) => {
        if (offsets.get(position)?.includes(offset) !== true) return;
        const { group, item } = holder();
        const found = groups.getOrInsertComputed(group, () => ({ group, count: 0, items: [] }));
        found.count++;
        // Rows come in a random order, but a dry run should show the same items as the recovery.
        found.items.push(item);
        found.items.sort().splice(limits.recoverShownItemsCount);
        onItem?.({ group, item });
      });
    }
    return [...groups.values()].sort((a, b) => b.count - a.count || (a.group < b.group ? -1 : 1));
  }

  async *#completed(id: number, part: ExportedPartition): AsyncGenerator<Buffer> {
    for await (const block of part.values())
      yield countDamaged(block) === 0 ? block : await this.#repaired(id, block);
  }

  #repaired(id: number, block: Buffer): Promise<Buffer> {
    const values = decodeBlock(block, id);
    const references = values.map(({ reference }) => reference);
    return encodeBlock(references, async (put) => {
      const missing = new Set(references);
      const found: typeof put = (reference, bytes) => {
        missing.delete(reference);
        put(reference, bytes);
      };
      for (const { reference, bytes, isDamaged } of values) if (!isDamaged) found(reference, bytes);
      for (const source of this.#sources) await source.read(id, [...missing], found);
      const offsets = must(this.#damaged[id]);
      for (const { position, offset } of missing) {
        if (offsets.has(position)) must(offsets.get(position)).push(offset);
        else offsets.set(position, [offset]);
      }
      this.damagedCount += missing.size;
    });
  }
}
