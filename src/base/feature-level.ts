/**
 * Feature levels let nodes of different versions share a log. A node writes only what the cluster's
 * level allows, so every version that supports the level can read it. See
 * docs/operations/upgrading.md.
 */

/** The level of version 0.4.0. Data and messages that name no level have this one. */
export const firstLevel = 1;

/** The highest level that this version supports. */
export const maxLevel = 2;

/** The software that a node runs. */
export interface Build {
  /** Empty for a database embedded in a program. */
  readonly version: string;
  readonly maxLevel: number;
}

/** The only version with peers that does not know feature levels. */
export const firstLevelVersion = "0.4.0";

/** Fills in the fields that version 0.4.0 leaves out. */
export function buildOf(facts: Partial<Build>): Build {
  return { version: facts.version ?? firstLevelVersion, maxLevel: facts.maxLevel ?? firstLevel };
}
