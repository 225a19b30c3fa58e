/**
 * Chooses the operation number at which a restored partition continues. Task ids, leases, epochs,
 * versions and the ids of sessions and runs all come from that number, and clients keep them.
 *
 * A restore knows neither how far the old cluster got after the backup, nor which other restores
 * there have been. All that they share is the time. So it continues at the number that a partition
 * would have reached with 100,000 operations a second since 2026. Any partition that is slower on
 * average stays below that line, so each restore begins above all numbers that were used before.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { randomSafeInteger } from "../../base/random.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";

const lineStartMs = Date.UTC(2026, 0, 1);
const numbersPerMs = 100;
/**
 * Stored responses hold operation numbers in 48 bits. Half of that range is left for new writes.
 * The line reaches this limit in 2070.
 */
const numberMax = 2 ** 47;
/** Exceeds the number of operations that a partition applies in a week at 100,000 per second. */
const fallbackBump = 2 ** 36;
/** Two restores that use a million numbers each overlap with a chance of 2 in a million. */
const randomBumpMax = 2 ** 40;

/**
 * `bump` is the least count of numbers to skip. Throws TrubaError BADVALUE if too few are left.
 */
export function restoredNumber(
  { clock, random }: Pick<Environment, "clock" | "random">,
  { id, moment: { number, timestamp } }: Pick<OfflinePartition, "id" | "moment">,
  bump: number | undefined,
): number {
  const nowMs = Math.floor(clock.wallMs());
  const reached = (nowMs - lineStartMs) * numbersPerMs;
  const line = reached <= numberMax ? reached : 0;
  if (timestamp <= nowMs && number + (bump ?? 1) <= line) return line;
  // The clock is wrong, or the partition is ahead of the line. A fixed distance would give every
  // restore of this backup the same numbers, so a random one is added.
  const skipped = bump ?? fallbackBump;
  if (number + skipped > numberMax) {
    const text = `bump is ${skipped}; partition ${id} allows at most ${numberMax - number}`;
    throw new TrubaError("BADVALUE", text);
  }
  const least = Math.max(number + skipped, line);
  const choices = Math.min(randomBumpMax, Math.floor((numberMax - least) / 2));
  return least + (randomSafeInteger(random) % (choices + 1));
}
