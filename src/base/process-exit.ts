/** Lets a database report on a process that ends without closing it. */

/**
 * Calls `listener` at `process.exit`, after an uncaught error, or when no work is left. A signal
 * without a handler ends the process without it. Returns a function that removes the listener.
 */
export function onProcessExit(listener: () => void): () => void {
  allowListeners(1);
  process.on("exit", listener);
  return () => {
    process.off("exit", listener);
    allowListeners(-1);
  };
}

/** Node warns of a leak above ten listeners, but a process may open more databases. */
function allowListeners(moreCount: number): void {
  const max = process.getMaxListeners();
  if (max > 0) process.setMaxListeners(Math.max(1, max + moreCount));
}
