/** The memory available to this process. */
import { totalmem } from "node:os";

/** The container's limit, or else the machine's memory, in bytes. */
export function machineBytes(): number {
  // Without a limit, Node returns `undefined`, 0 or 2^64, depending on its version.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}
