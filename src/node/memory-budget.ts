/** Pure functions that split a memory limit between data and overhead, and compute its usage. */
import { limits } from "../base/limits.ts";
import type { MemoryBudget } from "../cluster/cluster-view.ts";

export interface MemoryOptions {
  /** The limit that the user has set. */
  readonly maxBytes?: number | undefined;
  /** The container's limit, or else the machine's memory. */
  readonly machineBytes: number;
  /** Absent if Truba is embedded in an application, where `maxBytes` limits only Truba's share. */
  readonly ownProcess?: OwnProcess | undefined;
  /** Measures the process that Truba is embedded in: see {@link hostedCapacity}. */
  readonly processBytes?: () => number;
  /** The log and the checkpoints are in memory too. */
  readonly hasFilesInMemory?: boolean;
}

export interface OwnProcess {
  /** The resident memory, without the memory that is free inside the allocator. */
  residentBytes(): number;
  /**
   * Collects garbage whenever allocations other than the data have grown by `maxBytes`. The bound
   * applies until the next call.
   */
  boundGarbage(bound: { dataBytes: number; maxBytes: number }): void;
}

export function budgetOf(options: MemoryOptions): MemoryBudget {
  const { maxBytes, machineBytes, ownProcess, hasFilesInMemory } = options;
  const limitBytes = maxBytes ?? machineBytes;
  const isShare = maxBytes !== undefined && ownProcess === undefined;
  const runtimeBytes = isShare ? 0 : limits.memoryProcessBytes;
  if (maxBytes === undefined && ownProcess !== undefined) {
    // A server controls its garbage, so by default it reserves only enough to prevent an abort.
    const share = limitBytes * limits.memoryResidentMaxRatio;
    const dataBytes = Math.floor(Math.max(share - runtimeBytes, share / 4));
    return { limitBytes, dataBytes };
  }
  // The remainder is for requests in flight, checkpoints, garbage, and the allocator's gaps.
  const dataBytes = Math.max((limitBytes - runtimeBytes) * limits.memoryDataRatio, limitBytes / 8);
  const copies = maxBytes === undefined && hasFilesInMemory ? limits.memoryFileCopiesCount : 1;
  return { limitBytes, dataBytes: Math.floor(dataBytes / copies) };
}

/**
 * The capacity that an application leaves to its embedded database. While the process is near the
 * limit, the data may not grow beyond the size that it had when the process got there. The
 * process's size alone must not decide: it seldom shrinks, and deleting data must make writes
 * possible again.
 */
export function hostedCapacity(
  beforeBytes: number,
  now: { limitBytes: number; processBytes: number; dataBytes: number },
): number {
  if (now.processBytes < now.limitBytes * limits.memoryHostMaxRatio) return Infinity;
  return beforeBytes < Infinity
    ? beforeBytes
    : Math.max(now.dataBytes, limits.memoryEmbeddedMinBytes);
}

/**
 * The cache of values gets half of the budget that the data leaves, so it shrinks before
 * MEMORYFULL. Evicted values stay resident until a full collection, and need the other half.
 */
export function cacheBytesOf(options: MemoryOptions | undefined, dataBytes: number): number {
  if (options === undefined) return limits.valueCacheDefaultBytes;
  const budget = budgetOf(options);
  // The minimum lies outside the budget, and the runtime takes most of a small server's limit.
  const minBytes = Math.min(
    limits.valueCacheMinBytes,
    budget.limitBytes / 16,
    budget.dataBytes / 10,
  );
  // An application may need the rest of its container for itself.
  const shareBytes = options.ownProcess === undefined ? budget.limitBytes / 16 : Infinity;
  const maxBytes = options.maxBytes ?? Math.min(limits.valueCacheDefaultBytes, shareBytes);
  return Math.min(Math.max((budget.dataBytes - dataBytes) / 2, minBytes), maxBytes);
}

/**
 * Raises a fill ratio if the process is larger than its data accounts for, as with a fragmented
 * heap. Process size alone must not decide, because deleting data must make writes possible again.
 */
export function withResident(ratio: number, budget: MemoryBudget, residentBytes: number): number {
  const resident = residentBytes / (budget.limitBytes * limits.memoryResidentMaxRatio);
  return resident < 1 ? ratio : Math.max(ratio, Math.min(resident, 2 * ratio));
}
