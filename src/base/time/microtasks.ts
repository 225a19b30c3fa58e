/** Waits for the end of Node's microtask queue, whichever clock is in use. */

/** Resolves when all promise callbacks have run, and theirs too; before any timer or input. */
export async function microtasksDone(): Promise<void> {
  // Only a tick that a promise callback queues runs after the other callbacks.
  await Promise.resolve();
  return new Promise((resolve) => process.nextTick(resolve));
}
