/** How random workflows use the workers' caches. No outcome may depend on that. */
import { type Random, randomBelow } from "../../src/base/random.ts";
import type { CacheOptions } from "../../src/client/workflows/run-cache.ts";
import type { DrawnLimits } from "../cluster/small-limits.ts";
import { pick } from "../draws.ts";

/** With these, even the shortest history is kept in memory, and is delivered in parts. */
export const eagerCacheLimits = {
  historyShortCount: 0,
  historyTailMaxCount: 2,
  historyPageMaxCount: 8,
} as const satisfies DrawnLimits;

/**
 * The options for the workers of one process: a cache that is on, off, or so small that it evicts.
 * With two workers, each must follow the records of the other.
 */
export function drawCaches(random: Random): CacheOptions[] {
  const off = { cacheRuns: 0 };
  const small = {
    cacheRuns: pick(random, [1, 2]),
    cacheBytes: 20_000 + randomBelow(random, 60_000),
  };
  return pick(random, [[{}], [off], [small], [{}, {}], [{}, off], [{}, small]]);
}
