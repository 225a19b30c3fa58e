/**
 * Divides a limit of the database among its partitions. No part is below a quarter, because the data
 * of one queue or one tag cannot spread.
 */
const partsMaxCount = 4;

export function partitionShare(limit: number, partitionsCount: number): number {
  return Math.ceil(limit / Math.min(partitionsCount, partsMaxCount));
}

/** Up to feature level 5, every partition has this share. */
export function smallestShare(limit: number): number {
  return partitionShare(limit, partsMaxCount);
}
