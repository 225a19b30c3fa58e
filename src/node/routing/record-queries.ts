/** The record queries of the table in queries.ts. Results share no memory with the state. */
import { recordKey } from "../../machines/records/record-request.ts";
import type { Partition } from "../../partition/partition.ts";
import { slotOf } from "../../slots/slots.ts";
import { rowHeaderBytes } from "../../state/row.ts";

/** A tuple for compactness, because one query may request thousands of records. */
export type WantedRecord = readonly [key: Buffer, withValue: boolean];

/**
 * Version 0 means that the record does not exist, and expiry 0 that it never expires. An omitted
 * value is replaced by its length.
 */
export type FoundRecord = readonly [version: number, expiresAtMs: number, value: Buffer | number];

export interface KeysWanted {
  /** The hash to start from, or 0 for the beginning. */
  readonly from: number;
  /** The approximate number of records to visit. */
  readonly count: number;
  /** Only the keys of this slot are returned. */
  readonly slot?: number;
}

export interface KeysPage {
  /** The keys as latin1 strings, one character per byte. */
  readonly keys: readonly string[];
  /** The hash to continue from, or 0 at the end. */
  readonly next: number;
  /** Differs between replicas, and changes when one is reloaded or changes its order. */
  readonly seed: number;
  /** The seed of the order that `next` refers to. */
  readonly order: number;
}

export const recordQueries = {
  /** Omits all further values once the total size of the requested values exceeds `maxBytes`. */
  "records.get"(
    { stack: { records } }: Partition,
    { wanted, maxBytes }: { readonly wanted: readonly WantedRecord[]; readonly maxBytes: number },
  ): FoundRecord[] {
    let bytes = 0;
    return wanted.map(([key, withValue]) => {
      const parsed = recordKey(key);
      const address = records.find(parsed.buffer, 0, parsed.bytes);
      if (address === 0) return [0, 0, 0];
      const { length } = records.value(address);
      if (withValue) bytes += length;
      const value = withValue && bytes <= maxBytes ? records.read(address).value : undefined;
      return [records.version(address), records.expiresAt(address), value ?? length];
    });
  },

  "records.count": (partition: Partition, _input: object) => ({
    count: partition.stack.records.count,
    seed: seedOf(partition),
  }),

  "records.keys"(partition: Partition, wanted: KeysWanted): KeysPage {
    const { records } = partition.stack;
    const keys: string[] = [];
    const next = records.scan(wanted.from, wanted.count, (address) => {
      const key = records.key(address);
      if (wanted.slot === undefined || slotOf(key) === wanted.slot)
        keys.push(key.toString("latin1"));
    });
    return { keys, next, seed: seedOf(partition), order: records.order.seed };
  },

  /** The memory of a record's row; 0 if there is no such record. */
  "records.bytes"({ stack: { records } }: Partition, { key }: { readonly key: Buffer }): number {
    const parsed = recordKey(key);
    const address = records.find(parsed.buffer, 0, parsed.bytes);
    if (address === 0) return 0;
    const bytes = rowHeaderBytes + records.valueEnd(address) - records.keyStart(address);
    // Rows are aligned to 8 bytes.
    return (bytes + 7) & ~7;
  },
};

function seedOf({ state, stack }: Partition): number {
  return (state.seed + stack.records.order.seed) >>> 0;
}
