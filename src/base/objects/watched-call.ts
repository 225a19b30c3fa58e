/** Ends the wait for work that is aborted or makes no progress, even if the work cannot stop. */
import { offAbort, onAbort } from "../abort.ts";
import { TrubaError } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Clock } from "../time/clock.ts";

export interface Watch {
  /** Aborted once nobody waits for the work. */
  readonly signal: AbortSignal;
  readonly noteProgress: () => void;
}

interface WatchOptions {
  readonly clock: Clock;
  /** Who is waited for, as the subject of the error's message. */
  readonly subject: string;
  readonly signal?: AbortSignal | undefined;
  readonly silenceMaxMs?: number;
}

/** Silence is counted in ticks, so a stall of this process counts as one. */
const ticksCount = 10;

/** Keeps the process alive. Rejects with the signal's reason, or with TrubaError NOCONNECTION. */
export async function watched<T>(
  { clock, subject, signal, silenceMaxMs = limits.storeSilenceMaxMs }: WatchOptions,
  work: (watch: Watch) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted();
  const ended = new AbortController();
  const abort = (): void => ended.abort(signal?.reason);
  let silentCount = 0;
  const noteProgress = (): void => void (silentCount = 0);
  const tick = (): void => {
    timer = clock.after(silenceMaxMs / ticksCount, tick, true);
    if (++silentCount < ticksCount) return;
    const text = `${subject} has not answered for ${silenceMaxMs / 1_000} s`;
    ended.abort(new TrubaError("NOCONNECTION", text));
  };
  let timer = clock.after(silenceMaxMs / ticksCount, tick, true);
  onAbort(signal, abort);
  try {
    return await new Promise<T>((resolve, reject) => {
      onAbort(ended.signal, () => reject(ended.signal.reason as Error));
      work({ signal: ended.signal, noteProgress }).then(resolve, reject);
    });
  } finally {
    timer.cancel();
    offAbort(signal, abort);
  }
}
