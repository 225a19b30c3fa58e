/**
 * Node warns of a leak when an abort signal has more than ten listeners, as a shared signal often
 * does. So each signal gets one real listener, which calls all the others.
 */
const listenersOf = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `listener` once when the signal is aborted. The listener must not throw. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal === undefined) return;
  let listeners = listenersOf.get(signal);
  if (listeners === undefined) {
    const all = new Set<() => void>();
    listeners = all;
    listenersOf.set(signal, all);
    signal.addEventListener(
      "abort",
      () => {
        for (const each of all) each();
        all.clear();
      },
      { once: true },
    );
  }
  listeners.add(listener);
}

/** Removes a listener that {@link onAbort} added. */
export function offAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal !== undefined) listenersOf.get(signal)?.delete(listener);
}
