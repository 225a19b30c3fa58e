/** Keeps a Worker or QueueEvents going through outages, and through `obliterate`. */
import { setTimeout as sleep } from "node:timers/promises";
import { TrubaError } from "../base/errors.ts";

const retryMs = 1_000;

/** Repeats `run` until it returns, the signal aborts, or it fails in a way that cannot pass. */
export async function keepRunning(
  run: () => Promise<void>,
  signal: AbortSignal,
  onError: (error: unknown) => void,
): Promise<void> {
  while (!signal.aborted)
    try {
      return await run();
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof TrubaError)) throw error;
      if (error.code === "NOQUEUE") continue;
      if (!error.retryable && error.code !== "UNKNOWNOUTCOME") throw error;
      onError(error);
      await sleep(retryMs, undefined, { signal }).catch(() => {});
    }
}
