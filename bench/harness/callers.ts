/** Concurrent callers, each of which begins a call when its previous one has ended. */

/**
 * Calls `one` `count` times, at most `width` concurrently. Resolves with the elapsed milliseconds.
 */
export async function inFlight(
  count: number,
  width: number,
  one: (index: number) => Promise<unknown>,
): Promise<number> {
  const start = performance.now();
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await one(next++);
  };
  await Promise.all(Array.from({ length: Math.min(width, count) }, lane));
  return performance.now() - start;
}

/** Keeps calls of `step` in flight for some seconds. Resolves with the calls per second. */
export async function callsPerSecond(
  load: { readonly seconds: number; readonly inFlight: number },
  step: (index: number) => unknown,
): Promise<number> {
  const start = performance.now();
  let calls = 0;
  const lane = async (): Promise<void> => {
    while (performance.now() - start < load.seconds * 1_000) await step(calls++);
  };
  await Promise.all(Array.from({ length: load.inFlight }, lane));
  return (calls * 1_000) / (performance.now() - start);
}
