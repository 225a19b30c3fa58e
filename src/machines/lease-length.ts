/**
 * A handler that blocks its thread cannot renew its lease or silence timeout. Each expiry doubles
 * the next one, so that such a handler ends even if several workers take the work in turn.
 */
import { limits } from "../base/limits.ts";

export function doubledLeaseMs(leaseMs: number, expiriesCount: number): number {
  if (expiriesCount === 0) return leaseMs;
  return Math.max(leaseMs, Math.min(leaseMs * 2 ** expiriesCount, limits.leaseDoubledMaxMs));
}
