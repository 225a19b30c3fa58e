/** How much a busy machine stretches the time limits of the checks. */
import os from "node:os";

/** At most this much, so that a deadline of 5 s stays below the default lease of 30 s. */
export const stretchMax = 5;
const cores = os.availableParallelism();

/** The number of processes that compete for each core, from 1 to 5. */
export function loadFactor() {
  const [load = 0] = os.loadavg();
  return Math.min(Math.max(load / cores, 1), stretchMax);
}
