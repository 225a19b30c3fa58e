/** The memory available to this process. */
import { totalmem } from "node:os";

/** The container's limit, or else the machine's memory, in bytes. */
export function machineBytes(): number {
  // Without a limit, Node returns `undefined`, 0 or 2^64, depending on its version.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}

/** The size at which this process's JavaScript heap, or else its memory, runs out. */
export function heapLimitBytes(): number {
  const { heap_size_limit: bytes } = process.getBuiltinModule("node:v8").getHeapStatistics();
  return Math.min(bytes || Infinity, machineBytes() / 2);
}
