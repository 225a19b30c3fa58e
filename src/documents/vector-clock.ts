/** Vector clocks. A source may have any name, even `constructor`. */
import type { Source, VectorClock } from "./vocabulary.ts";

/** Returns the source's transaction count in the vector clock, or 0 if it has no entry. */
export function countIn(vclock: VectorClock | null, source: Source): number {
  return vclock !== null && Object.hasOwn(vclock, source) ? (vclock[source] ?? 0) : 0;
}
