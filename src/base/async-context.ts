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

/** The part of `AsyncLocalStorage` that the library uses. */
interface ContextVariable<Value> {
  run<T>(value: Value, code: () => T): T;
  getStore(): Value | undefined;
  /** From a `run` until this call, every promise of the process may cost more. */
  disable(): void;
}

/** In a browser, the variable never has a value. */
export function contextVariable<Value>(): ContextVariable<Value> {
  if (hooks !== undefined) return new hooks.AsyncLocalStorage<Value>();
  return { run: (_value, code) => code(), getStore: () => undefined, disable() {} };
}
