/** The memory that this process can get. */
import { totalmem } from "node:os";

/** The container's limit, or else the machine's memory, in bytes. */
export function machineBytes(): number {
  // Without a limit, versions of Node answer `undefined`, 0 or 2^64.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}
