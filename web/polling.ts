/** Reloads a view's data every few seconds while the tab is visible, and after each action. */
import { createContext } from "preact";
import { useContext, useLayoutEffect, useState } from "preact/hooks";
import { isNotFound, needsToken } from "./http.ts";

const pollEveryMs = 2_000;
/** Longer than the node waits for a majority, so that its own error arrives first. */
const answerMaxMs = 10_000;
/** The pause after a request is at least this many times its duration, to spare the node. */
const restFactor = 10;
/** A view of large values pauses longer: ten seconds for each megabyte, up to a limit. */
const charactersPerMs = 100;
const largeRestMaxMs = 30_000;
const reloadEvent = "truba-reload";

/** After an error other than 404, `value` is still the last value that was loaded. */
export interface Polled<Value> {
  readonly value?: Value | undefined;
  readonly error?: unknown;
}

/** Counts the initial loads in flight, so that the page can report when it is complete. */
export const LoadsContext = createContext<(change: 1 | -1) => void>(() => {});

/** Makes every view load its data now. */
export function reloadAll(): void {
  dispatchEvent(new Event(reloadEvent));
}

/** Calls `listener` on each {@link reloadAll}, until the returned function is called. */
export function onReload(listener: () => void): () => void {
  addEventListener(reloadEvent, listener);
  return () => removeEventListener(reloadEvent, listener);
}

/** `keys` are the inputs of `load`. A value that was loaded for other keys is never returned. */
export function usePolled<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  keys: readonly unknown[],
  everyMs = pollEveryMs,
): Polled<Value> {
  const key = JSON.stringify(keys);
  const [last, setLast] = useState<Polled<Value> & { readonly key?: string }>({});
  useLayoutEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let newest: AbortController | undefined;
    const stop = (): void => {
      clearTimeout(timer);
      newest?.abort();
    };
    const poll = async (): Promise<void> => {
      stop();
      const { signal } = (newest = new AbortController());
      const startMs = performance.now();
      const outcome: Polled<Value> = await load(
        AbortSignal.any([signal, AbortSignal.timeout(answerMaxMs)]),
      ).then(
        (value) => ({ value }),
        (error: unknown) => ({ error }),
      );
      if (signal.aborted) return;
      setLast((before) => ({
        key,
        value: before.key === key && !isNotFound(outcome.error) ? before.value : undefined,
        ...outcome,
      }));
      // Stop polling, because the node would count each retry as a failed sign-in.
      if (needsToken(outcome.error)) return;
      const size = JSON.stringify(outcome.value ?? null).length;
      const largeMs = Math.min(size / charactersPerMs, largeRestMaxMs);
      const restMs = Math.max(everyMs, largeMs, restFactor * (performance.now() - startMs));
      timer = setTimeout(reload, "error" in outcome ? pollEveryMs : restMs);
    };
    const reload = (): void => void (document.hidden || poll());
    void poll();
    const stopReloads = onReload(reload);
    addEventListener("visibilitychange", reload);
    return () => {
      stop();
      stopReloads();
      removeEventListener("visibilitychange", reload);
    };
  }, [key]);
  useLoading(last.key !== key);
  return last.key === key ? last : {};
}

/** Marks the page as busy while `isLoading`. */
export function useLoading(isLoading: boolean): void {
  const count = useContext(LoadsContext);
  useLayoutEffect(() => {
    if (!isLoading) return undefined;
    count(1);
    return () => count(-1);
  }, [isLoading]);
}
