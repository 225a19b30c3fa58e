/** Divides a memory limit between data and all else, and says how full that is. Pure. */
import { limits } from "../base/limits.ts";
import type { MemoryBudget } from "../cluster/cluster-view.ts";

export interface MemoryOptions {
  /** The limit that the user has set. */
  readonly maxBytes?: number | undefined;
  /** The container's limit, or else the machine's memory. */
  readonly machineBytes: number;
  /** Absent where the process belongs to an application: only Truba's share is bounded then. */
  readonly residentBytes?: (() => number) | undefined;
}

export interface MemoryUse {
  /** Of all partitions and documents. */
  readonly dataBytes: number;
  /** Of the largest partition, if a peer's checkpoint could replace it; otherwise 0. */
  readonly transferBytes: number;
}

export function budgetOf({ maxBytes, machineBytes, residentBytes }: MemoryOptions): MemoryBudget {
  const limitBytes = maxBytes ?? machineBytes;
  const processBytes = residentBytes === undefined ? 0 : limits.memoryProcessBytes;
  if (maxBytes === undefined) {
    // Nobody has asked for a limit, so no headroom is held back: it only prevents an abort.
    const dataBytes = Math.floor(limitBytes * limits.memoryResidentMaxRatio - processBytes);
    return { limitBytes, dataBytes: Math.max(dataBytes, processBytes), reservesTransfer: false };
  }
  // For requests in flight, checkpoints, and garbage. Most of that does not grow with the data.
  const rest = limitBytes - processBytes;
  const working = Math.min(0.3 * rest, limits.memoryWorkingBytes + 0.1 * rest);
  return { limitBytes, dataBytes: Math.floor(rest - working), reservesTransfer: true };
}

/** 1 is full. A replica that installs a checkpoint holds the old state and the new one at once. */
export function fillRatio(budget: MemoryBudget, { dataBytes, transferBytes }: MemoryUse): number {
  return (dataBytes + (budget.reservesTransfer ? transferBytes : 0)) / budget.dataBytes;
}

/**
 * Raises a fill ratio if the process is larger than its data explains, as with a fragmented heap.
 * The allocator keeps freed memory for reuse, so the size of the process alone must not count:
 * deleting data has to end the refusals.
 */
export function withResident(ratio: number, budget: MemoryBudget, residentBytes: number): number {
  const resident = residentBytes / (budget.limitBytes * limits.memoryResidentMaxRatio);
  return Math.max(ratio, Math.min(resident, 2 * ratio));
}
