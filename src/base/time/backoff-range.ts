/** The arithmetic of exponential back-off, which clients and state machines share. */
import { limits } from "../limits.ts";

export interface BackoffRange {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** State machines apply it, so another range needs a new feature level. */
export const defaultBackoff = backoffRange(limits.backoffDefaultFirstMs);

export function backoffRange(firstMs: number, maxMs = defaultMaxMs(firstMs)): BackoffRange {
  return { firstMs, maxMs: Math.min(maxMs, limits.delayMaxMs) };
}

/** 50 to 100 % of the doubled time, after 1 or more failed attempts. `jitter` is from 0 to 1. */
export function backoffDelayMs(range: BackoffRange, attempts: number, jitter: number): number {
  const full = Math.min(range.maxMs, range.firstMs * 2 ** Math.min(attempts - 1, 52));
  return Math.round(full * (0.5 + jitter / 2));
}

function defaultMaxMs(firstMs: number): number {
  return firstMs > limits.backoffDefaultMaxMs ? 16 * firstMs : limits.backoffDefaultMaxMs;
}
