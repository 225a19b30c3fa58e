/**
 * Scans record keys over all partitions. The cursor is partition × 2^32 + a hash within it
 * (state/row-index.ts). A record present from the first call to the last is visited exactly once,
 * despite other changes. Cursors do not outlive a restart.
 */
import type { Partition } from "../partition/partition.ts";

const hashes = 2 ** 32;

/** Whether there can be such a cursor. */
export function isCursor(cursor: number, partitions: readonly Partition[]): boolean {
  return Number.isSafeInteger(cursor) && cursor >= 0 && cursor < partitions.length * hashes;
}

/** Visits about `count` keys, valid until the state changes. Returns the next cursor; 0 = done. */
export function scanRecords(
  partitions: readonly Partition[],
  from: { readonly cursor: number; readonly count: number },
  visit: (key: Buffer) => void,
): number {
  let partition = Math.floor(from.cursor / hashes);
  let hash = from.cursor % hashes;
  let left = from.count;
  for (; partition < partitions.length; partition++, hash = 0) {
    const records = partitions[partition]?.stack.records;
    if (records === undefined) break;
    const next = records.scan(hash, left, (address) => {
      left--;
      visit(records.key(address));
    });
    if (next !== 0) return partition * hashes + next;
    if (left <= 0 && partition + 1 < partitions.length) return (partition + 1) * hashes;
  }
  return 0;
}
