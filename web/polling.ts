/** Views load their data again every few seconds while the tab is visible, and after each action. */
import { createContext } from "preact";
import { useContext, useLayoutEffect, useState } from "preact/hooks";
import { isNotFound, needsToken } from "./http.ts";

const pollEveryMs = 2_000;
/** Longer than the node waits for a majority, so that its own error arrives first. */
const answerMaxMs = 10_000;
/** After a slow load, such as a page of large tasks, the node gets this many times as long to rest. */
const restFactor = 10;
const reloadEvent = "truba-reload";

/** After an error, `value` is still the last one that was loaded, unless the thing is gone. */
export interface Polled<Value> {
  readonly value?: Value | undefined;
  readonly error?: unknown;
}

/** Counts the first loads that are in flight, so that the page can say when it is complete. */
export const LoadsContext = createContext<(change: 1 | -1) => void>(() => {});

/** Makes every view load its data now. */
export function reloadAll(): void {
  dispatchEvent(new Event(reloadEvent));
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
      // The node would count each repeat of a wrong token as a failed sign-in.
      if (needsToken(outcome.error)) return;
      const restMs = Math.max(everyMs, restFactor * (performance.now() - startMs));
      timer = setTimeout(reload, "error" in outcome ? pollEveryMs : restMs);
    };
    const reload = (): void => void (document.hidden || poll());
    void poll();
    addEventListener(reloadEvent, reload);
    addEventListener("visibilitychange", reload);
    return () => {
      stop();
      removeEventListener(reloadEvent, reload);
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
