/** Measures of duration that a busy machine does not inflate. */

/** The processor time of synchronous work, in milliseconds. For work without steps to count. */
export function cpuMsOf(work: () => void): number {
  const before = process.cpuUsage();
  work();
  return process.cpuUsage(before).user / 1_000;
}

/**
 * Counts the ticks of a 10 ms timer until `work` settles. A stall of any length adds one tick, so a
 * busy machine lowers the count, and only real waiting raises it.
 */
export async function ticksDuring(work: () => PromiseLike<unknown>): Promise<number> {
  let ticks = 0;
  using _ = setInterval(() => ticks++, 10);
  await work();
  return ticks;
}
