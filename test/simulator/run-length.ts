/** How long a simulated cluster runs under faults, by the round of the tests. */
import { byRound } from "../round.ts";

/** An `adjust` option that limits the time of faults to `shortMs` in the short round. */
export function faultsFor(shortMs: number) {
  const maxMs = byRound({ short: shortMs, long: Infinity });
  return <Swarm extends { readonly safetyMs: number }>(swarm: Swarm): Swarm => ({
    ...swarm,
    safetyMs: Math.min(swarm.safetyMs, maxMs),
  });
}
