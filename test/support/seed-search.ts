/**
 * Searches for seeds in which something happens. Almost any change to the product changes what a
 * seed of a simulation does, so a test must not rely on a particular one.
 */
import assert from "node:assert/strict";
import { labelled } from "./labelled.ts";

/** An event that one seed in ten has is missed by one search in a billion. */
const seedsMaxCount = 200;

/**
 * Plays seeds 1, 2, … until each count in their reports adds up to its total in `totals`, and at
 * least `minCount` seeds. Returns the reports. Fails as soon as one seed fails.
 */
export async function playUntil<Name extends string, Report extends Record<Name, number>>(
  totals: Record<Name, number>,
  minCount: number,
  play: (seed: number) => Promise<Report>,
): Promise<Report[]> {
  const reports: Report[] = [];
  const missing = () =>
    (Object.keys(totals) as Name[]).filter(
      (name) => reports.reduce((sum, report) => sum + report[name], 0) < totals[name],
    );
  for (let seed = 1; seed <= minCount || missing().length > 0; seed++) {
    if (seed > minCount + seedsMaxCount)
      assert.fail(`${reports.length} seeds have too few of: ${missing().join(", ")}`);
    reports.push(await labelled(`seed ${seed}`, play(seed)));
  }
  return reports;
}

/**
 * Plays seeds 1, 2, … until `count` of them have failed with the `expected` message. A planted bug
 * may break another rule first, so the search continues after other failures.
 */
export async function findFailure(
  expected: RegExp,
  play: (seed: number) => Promise<unknown>,
  count = 1,
): Promise<void> {
  let found = 0;
  let cause: unknown;
  for (let seed = 1; seed <= seedsMaxCount; seed++) {
    try {
      await play(seed);
    } catch (error) {
      if (!expected.test(String(error))) cause = error;
      else if (++found === count) return;
    }
  }
  throw new Error(`${found} of ${seedsMaxCount} seeds fail with ${expected}`, { cause });
}
