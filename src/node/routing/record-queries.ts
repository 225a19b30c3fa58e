/** The rows of queries.ts about records. No answer shares memory with the state. */
import { recordKey } from "../../machines/records/record-request.ts";
import type { Partition } from "../../partition/partition.ts";
import { slotOf } from "../../placement/slots.ts";
import { rowHeaderBytes } from "../../state/row.ts";

/** A tuple, because one query may ask for thousands. */
export type WantedRecord = readonly [key: Buffer, withValue: boolean];

/**
 * Version 0 = there is no such record; expiry 0 = never. A value that is left out is replaced by
 * its length.
 */
export type FoundRecord = readonly [version: number, expiresAtMs: number, value: Buffer | number];

export interface KeysWanted {
  /** The hash to begin at; 0 = the start. */
  readonly from: number;
  /** About so many records are visited. */
  readonly count: number;
  /** Only the keys of this slot are returned. */
  readonly slot?: number;
}

export interface KeysPage {
  /** A character for each byte. */
  readonly keys: readonly string[];
  /** The hash to go on from; 0 = the end. */
  readonly next: number;
  /** Of the replica's state. A hash means nothing in a state with another seed. */
  readonly seed: number;
}

export const recordQueries = {
  /** Leaves out the wanted values from the first one on that would exceed `maxBytes` in all. */
  "records.get"(
    { stack: { records } }: Partition,
    { wanted, maxBytes }: { readonly wanted: readonly WantedRecord[]; readonly maxBytes: number },
  ): FoundRecord[] {
    let bytes = 0;
    return wanted.map(([key, withValue]) => {
      const parsed = recordKey(key);
      const address = records.find(parsed.buffer, 0, parsed.bytes);
      const { version, value, expiresAtMs = 0 } = records.view(address);
      if (value === undefined) return [0, 0, 0];
      if (withValue) bytes += value.length;
      const isSent = withValue && bytes <= maxBytes;
      return [version, expiresAtMs, isSent ? Buffer.from(value) : value.length];
    });
  },

  "records.count": ({ stack, state }: Partition, _input: object) => ({
    count: stack.records.count,
    seed: state.seed,
  }),

  "records.keys"({ stack: { records }, state }: Partition, wanted: KeysWanted): KeysPage {
    const keys: string[] = [];
    const next = records.scan(wanted.from, wanted.count, (address) => {
      const key = records.key(address);
      if (wanted.slot === undefined || slotOf(key) === wanted.slot)
        keys.push(key.toString("latin1"));
    });
    return { keys, next, seed: state.seed };
  },

  /** The memory of a record's row; 0 if there is no such record. */
  "records.bytes"({ stack: { records } }: Partition, { key }: { readonly key: Buffer }): number {
    const parsed = recordKey(key);
    const address = records.find(parsed.buffer, 0, parsed.bytes);
    if (address === 0) return 0;
    const bytes = rowHeaderBytes + records.valueEnd(address) - records.keyStart(address);
    // Rows begin at multiples of 8.
    return (bytes + 7) & ~7;
  },
};
