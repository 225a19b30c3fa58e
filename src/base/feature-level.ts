/**
 * Feature levels let nodes of different versions share a log. A node writes only what the cluster's
 * level allows, so every version that supports the level can read it. See
 * docs/operations/upgrading.md.
 */

/** The level of version 0.4.0, and the default for data and messages that state no level. */
export const firstLevel = 1;

/**
 * The highest level that this version supports. A released level never changes. A feature
 * compares with the number of the level that added it, never with this constant.
 */
export const maxLevel = 3;

/** The software that a node runs. */
export interface Build {
  /** Empty for a database embedded in a program. */
  readonly version: string;
  readonly maxLevel: number;
}

/** The only release that supports clusters but predates feature levels. */
export const firstLevelVersion = "0.4.0";

/** Supplies defaults for the fields that version 0.4.0 does not send. */
export function buildOf(facts: Partial<Build>): Build {
  return { version: facts.version ?? firstLevelVersion, maxLevel: facts.maxLevel ?? firstLevel };
}
