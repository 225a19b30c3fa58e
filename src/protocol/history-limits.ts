/**
 * The two bounds on a run's history. Workers begin no call beyond its *limit*, which follows from
 * `maxBytes`. The node refuses any record beyond its *capacity*. The reserve between the two holds
 * the ends of the calls that have begun, a failure, and a cancel with its undos.
 */
import { limits } from "../base/limits.ts";

export interface HistorySize {
  readonly count: number;
  readonly bytes: number;
}

/** Above the default of `maxBytes`, the limit on records rises in proportion. */
export function recordsLimit(maxBytes: number): number {
  const factor = Math.max(1, maxBytes / limits.historyDefaultBytes);
  return Math.floor(factor * limits.historyRecordsMaxCount);
}

/** The node does not know the maps of a run, so all runs with rules 3 have the same capacity. */
export function historyCapacity(maxBytes: number, hasRules3: boolean): HistorySize {
  if (hasRules3) return { count: limits.historyCapacityCount, bytes: limits.historyCapacityBytes };
  return {
    count: limits.historyRecordsMaxCount + limits.historyReserveCount,
    bytes: maxBytes + limits.historyReserveBytes,
  };
}
