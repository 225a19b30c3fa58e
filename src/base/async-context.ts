/** Carries the stores of `AsyncLocalStorage` to code that is called later, from elsewhere. */
import { AsyncResource } from "node:async_hooks";

/**
 * Returns a function that runs code in the caller's context. Each run has a scope of its own, so
 * `enterWith` in one does not reach the next.
 */
export function captureContext(): <T>(run: () => T) => T {
  const origin = new AsyncResource("Truba");
  return (run) => origin.runInAsyncScope(() => new AsyncResource("Truba").runInAsyncScope(run));
}
