/**
 * Keeps this instance from starting beside one that is older than the previous release. That one
 * would stop at this instance's first write, which raises the feature level. Instances have no
 * handshake, so they are known by their heartbeats.
 */
import { TrubaError } from "../../base/errors.ts";
import { buildOf, minLevel, minVersion } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { type Clock, delay } from "../../base/time/clock.ts";
import type { NodeRow } from "../../log/database/log-database.ts";
import type { DatabaseNodeFacts } from "./database-nodes.ts";

class OldInstances extends TrubaError {}

/** Throws TrubaError BADCONFIG. `database` is its name. */
export function refuseOldInstances(rows: readonly NodeRow[], database: string): void {
  const names = rows
    .filter(({ ageMs }) => ageMs <= limits.peerSilenceMaxMs)
    .map(({ facts }) => JSON.parse(facts) as DatabaseNodeFacts)
    .filter((facts) => buildOf(facts).maxLevel < minLevel)
    .map(({ name }) => name);
  if (names.length === 0) return;
  const text = `a version before ${minVersion} still runs on ${database}, in ${names.join(", ")}; stop all instances and then start this version, or upgrade them to ${minVersion} first`;
  throw new OldInstances("BADCONFIG", text);
}

/** An instance that has just been killed looks alive, so a refused `open` is repeated for that long. */
export async function outwaitKilled<T>(clock: Clock, open: () => Promise<T>): Promise<T> {
  const endMs = clock.monotonicMs() + limits.peerSilenceMaxMs;
  for (;;) {
    const isLast = clock.monotonicMs() > endMs;
    try {
      return await open();
    } catch (error) {
      if (isLast || !(error instanceof OldInstances)) throw error;
    }
    await delay(clock, limits.databaseRetryMaxMs);
  }
}
