/** Names the items whose values a backup lacks, in bounded memory. */
import { limits } from "../../base/limits.ts";
import {
  type ValueHolder,
  eachValueHolder,
  needsPurge,
  purgeAdvice,
} from "../../machines/value-holders.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";
import { referenceKey } from "../../values/reference.ts";
import type { StreamedValue } from "../../values/value-block.ts";

/** The records, or the items of one queue, session kind or workflow. */
export interface LackingValues {
  readonly group: string;
  /** The number of values that its items lack. */
  readonly values: number;
  /** May be only some of them. */
  readonly items: readonly string[];
}

export class LackingItems {
  readonly #groups = new Map<string, { values: number; readonly items: Set<string> }>();
  /** The damaged values of the current partition whose items are not known yet. */
  readonly #unnamed = new Set<string>();
  #namesCount = 0;

  get groups(): LackingValues[] {
    return [...this.#groups].map(([group, { values, items }]) => ({
      group,
      values,
      items: [...items],
    }));
  }

  add(partition: OfflinePartition, values: readonly StreamedValue[]): void {
    for (const { reference, isDamaged } of values)
      if (isDamaged) this.#unnamed.add(referenceKey(reference));
    if (this.#unnamed.size >= limits.backupLackingBatchCount) this.flush(partition);
  }

  /** Scans the rows for the values so far. Must follow the last values of each partition. */
  flush({ state, stack }: OfflinePartition): void {
    if (this.#unnamed.size === 0) return;
    eachValueHolder(state, stack, (reference, holder) => {
      if (this.#unnamed.has(referenceKey(reference))) this.#note(holder());
    });
    this.#unnamed.clear();
  }

  #note({ group, item }: ValueHolder): void {
    const known = this.#groups.getOrInsertComputed(group, () => ({ values: 0, items: new Set() }));
    known.values++;
    if (known.items.has(item)) return;
    if (known.items.size === 0 || this.#namesCount++ < limits.backupLackingNamesMaxCount)
      known.items.add(item);
  }
}

export function lackingLines(groups: readonly LackingValues[]): string[] {
  const max = limits.backupLackingShownMaxCount;
  const lines = groups.slice(0, max).map(({ group, values, items }) => {
    const more = items.length > max ? ", …" : "";
    return `values missing in ${group}: ${values} (${items.slice(0, max).join(", ")}${more})`;
  });
  if (groups.length > max || groups.some(({ values }) => values > max))
    lines.push('the list may be shortened; "truba backup verify --json FILE" prints a longer one');
  if (groups.some(({ items }) => items.some(needsPurge))) lines.push(purgeAdvice);
  return lines;
}
