/** Turns a Worker's options into those of a native worker, and into settings of its queue. */
import { limits } from "../base/limits.ts";
import { badValue, clamped } from "./job-options.ts";
import { checkOptions } from "./refusals.ts";
import type { RateLimiterOptions, WorkerOptions } from "./option-types.ts";

export const workerDefaults = {
  autorun: true,
  concurrency: 1,
  lockDuration: limits.leaseDefaultMs,
  maxStalledCount: 1,
};

export interface WorkerSettings {
  readonly lease: number;
  readonly maxLosses: number;
  readonly rate: { readonly max: number; readonly per: number } | null;
}

/** Throws TrubaError BADVALUE. */
export function settingsOf({
  lockDuration,
  maxStalledCount = 1,
  limiter,
}: WorkerOptions): WorkerSettings {
  if (maxStalledCount < 0) throw badValue("maxStalledCount", maxStalledCount, "0 or more");
  return {
    lease: clamped(lockDuration, "lockDuration", limits.leaseMinMs, limits.leaseMaxMs),
    maxLosses: clamped(maxStalledCount, "maxStalledCount", 0, limits.deliveriesMaxCount),
    rate: limiter ? rateOf(limiter) : null,
  };
}

export function checkedConcurrency(concurrency: number | undefined): number {
  if (concurrency !== undefined && Number.isFinite(concurrency) && concurrency >= 1)
    return concurrency;
  throw badValue("concurrency", concurrency, "a finite number of 1 or more");
}

function rateOf(limiter: RateLimiterOptions): WorkerSettings["rate"] {
  checkOptions(limiter, ["max", "duration"], "limiter");
  const { max, duration } = limiter;
  if (!(max >= 1)) throw badValue("limiter.max", max, "1 or more");
  if (!(duration >= 1 && duration <= limits.keepMaxMs))
    throw badValue("limiter.duration", duration, `from 1 to ${limits.keepMaxMs}`);
  return { max: Math.min(Math.ceil(max), limits.rateMaxCount), per: Math.ceil(duration) };
}
