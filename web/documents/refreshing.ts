/** Reloads data when its inputs change, instead of polling. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Polled, useLoading } from "../polling.ts";

const answerMaxMs = 30_000;
const retryMs = 2_000;

interface Reasons {
  /** When one of these changes, the load in flight is abandoned for a new one. */
  readonly keys?: readonly unknown[];
  /** A change schedules one more load, `pauseMs` after the current one. Changes are coalesced. */
  readonly changes?: readonly unknown[];
  readonly pauseMs?: number;
}

/** Keeps the last value until the next one arrives. Retries a failed load. */
export function useRefreshed<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  { keys = [], changes = [], pauseMs = 150 }: Reasons,
): Polled<Value> {
  const [last, setLast] = useState<Polled<Value> | undefined>(undefined);
  const newestLoad = useRef(load);
  newestLoad.current = load;
  const refresh = useRef(async (): Promise<void> => {});
  useLayoutEffect(() => {
    const stop = new AbortController();
    let isDue = false;
    let isRunning = false;
    refresh.current = async () => {
      isDue = true;
      if (isRunning) return;
      isRunning = true;
      while (isDue && !stop.signal.aborted) {
        isDue = false;
        const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(answerMaxMs)]);
        const outcome: Polled<Value> = await newestLoad.current(signal).then(
          (value) => ({ value }),
          (error: unknown) => ({ error }),
        );
        if (stop.signal.aborted) return;
        setLast((before) => ({ value: before?.value, ...outcome }));
        const hasFailed = "error" in outcome;
        isDue ||= hasFailed;
        await new Promise((resolve) => setTimeout(resolve, hasFailed ? retryMs : pauseMs));
      }
      isRunning = false;
    };
    return () => stop.abort();
  }, keys);
  useLayoutEffect(() => void refresh.current(), [...keys, ...changes]);
  useLoading(last === undefined);
  return last ?? {};
}
