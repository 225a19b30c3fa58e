/** Carries the stores of `AsyncLocalStorage` to code that is called later, from elsewhere. */

/** Runs code in a context that was captured earlier. */
export type InContext = <T>(run: () => T) => T;

/** Not imported, because the build for browsers runs both in browsers and on servers. */
const hooks = globalThis.process?.getBuiltinModule?.("node:async_hooks");

/** Each run has a scope of its own, so `enterWith` in one does not reach the next. */
export function captureContext(): InContext {
  if (hooks === undefined) return (run) => run();
  const { AsyncResource } = hooks;
  const origin = new AsyncResource("Truba");
  return (run) => origin.runInAsyncScope(() => new AsyncResource("Truba").runInAsyncScope(run));
}
