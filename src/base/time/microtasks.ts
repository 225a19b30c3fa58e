/** Waits for the end of Node's microtask queue, whichever clock is in use. */

/** Resolves after all promise callbacks, including chained ones, and before any timer or I/O. */
export async function microtasksDone(): Promise<void> {
  // `nextTick` waits for the other promise callbacks only if it is called from one of them.
  await Promise.resolve();
  return new Promise((resolve) => process.nextTick(resolve));
}
