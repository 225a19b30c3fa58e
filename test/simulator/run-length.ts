/** How long a simulated cluster runs under faults in the short and long test rounds. */
import { byRound } from "../support/round.ts";

/** An `adjust` option that limits the fault phase to `shortMs` in the short round. */
export function faultsFor(shortMs: number) {
  const maxMs = byRound({ short: shortMs, long: Infinity });
  return <Swarm extends { readonly safetyMs: number }>(swarm: Swarm): Swarm => ({
    ...swarm,
    safetyMs: Math.min(swarm.safetyMs, maxMs),
  });
}
