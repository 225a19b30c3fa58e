/** Divides a memory limit between data and all else, and says how full that is. Pure. */
import { limits } from "../base/limits.ts";
import type { MemoryBudget } from "../cluster/cluster-view.ts";

export interface MemoryOptions {
  /** The limit that the user has set. */
  readonly maxBytes?: number | undefined;
  /** The container's limit, or else the machine's memory. */
  readonly machineBytes: number;
  /** Absent where the process belongs to an application: only Truba's share is bounded then. */
  readonly ownProcess?: OwnProcess | undefined;
}

export interface OwnProcess {
  residentBytes(): number;
  /** Collects garbage if what is allocated beside the data has grown by `maxBytes`. */
  boundGarbage(bound: { dataBytes: number; maxBytes: number }): void;
}

export interface MemoryUse {
  /** Of all partitions and documents. */
  readonly dataBytes: number;
  /** Of the largest partition, if a peer's checkpoint could replace it; otherwise 0. */
  readonly transferBytes: number;
}

export function budgetOf({ maxBytes, machineBytes, ownProcess }: MemoryOptions): MemoryBudget {
  const limitBytes = maxBytes ?? machineBytes;
  const processBytes = ownProcess === undefined ? 0 : limits.memoryProcessBytes;
  if (maxBytes === undefined) {
    // Nobody has asked for a limit, so no headroom is held back: it only prevents an abort.
    const share = limitBytes * limits.memoryResidentMaxRatio;
    const dataBytes = Math.floor(Math.max(share - processBytes, share / 4));
    return { limitBytes, dataBytes, reservesTransfer: false };
  }
  // The remainder is for requests in flight, checkpoints, garbage, and the allocator's gaps.
  const dataBytes = Math.floor((limitBytes - processBytes) * limits.memoryDataRatio);
  return { limitBytes, dataBytes, reservesTransfer: true };
}

/**
 * 1 is full. A replica that installs a checkpoint holds the old state and the new one at once. It
 * applies no writes meanwhile, so half of the second state fits into the memory for requests.
 */
export function fillRatio(budget: MemoryBudget, { dataBytes, transferBytes }: MemoryUse): number {
  return (dataBytes + (budget.reservesTransfer ? transferBytes / 2 : 0)) / budget.dataBytes;
}

/** The largest replica that raises the fill ratio by no more than `ratio`. */
export function replicaBytesWithin(budget: MemoryBudget, ratio: number): number {
  return ratio / fillRatio(budget, { dataBytes: 1, transferBytes: 1 });
}

/**
 * Raises a fill ratio if the process is larger than its data explains, as with a fragmented heap.
 * The allocator keeps freed memory for reuse, so the size of the process alone must not count:
 * deleting data has to end the refusals.
 */
export function withResident(ratio: number, budget: MemoryBudget, residentBytes: number): number {
  const resident = residentBytes / (budget.limitBytes * limits.memoryResidentMaxRatio);
  return resident < 1 ? ratio : Math.max(ratio, Math.min(resident, 2 * ratio));
}
