/** A wait that a signal can end. */
import { offAbort, onAbort } from "../abort.ts";
import type { Clock } from "./clock.ts";

/**
 * Resolves after `delayMs`, or rejects earlier with the signal's reason. Until then, `wakers` has a
 * function that resolves it early.
 */
export function pause(
  clock: Clock,
  delayMs: number,
  signal?: AbortSignal,
  wakers?: Set<() => void>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const end = (): void => {
      timer.cancel();
      offAbort(signal, end);
      wakers?.delete(end);
      if (signal?.aborted === true) reject(signal.reason as Error);
      else resolve();
    };
    const timer = clock.after(delayMs, end);
    onAbort(signal, end);
    wakers?.add(end);
  });
}
