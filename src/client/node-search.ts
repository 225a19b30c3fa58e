/**
 * Tries the addresses of a cluster in their order of preference. A machine that is off drops
 * packets instead of refusing them, so no attempt holds back the next one for its whole timeout.
 */
import { limits } from "../base/limits.ts";
import { afterSilence, type Clock } from "../base/time/clock.ts";

/**
 * Begins each attempt when the one before has ended, or has had its head start. Aborting `signal`
 * begins no more of them. Resolves with their results, in order. An attempt must not reject.
 */
export async function tryInOrder<Result>(
  addresses: readonly string[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  attempt: (address: string) => Promise<Result>,
): Promise<Result[]> {
  const attempts: Promise<Result>[] = [];
  for (const address of addresses) {
    if (signal.aborted) break;
    const tried = attempt(address);
    attempts.push(tried);
    await new Promise<void>((next) => {
      const timer = afterSilence(clock, limits.clientHeadStartMs, next);
      void tried.then(() => {
        timer.cancel();
        next();
      });
    });
  }
  return Promise.all(attempts);
}
