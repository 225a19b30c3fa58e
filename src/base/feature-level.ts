/**
 * A feature level names the rules by which a log is applied, so that two versions can share it
 * during an upgrade. A node serves at its own level or at that of the previous release. Older data
 * is replayed by its own rules (machines/rule-levels.ts), and raised before it is served.
 * node/upgrade.ts decides when the own level begins.
 */

/** The level of data that states none. */
export const firstLevel = 1;

/** The level of the previous release. No node serves below it. */
export const minLevel = 5;

/** The level of this version. */
export const maxLevel = 6;

/** The previous release: the oldest version whose nodes and libraries work with this one. */
export const minVersion = "0.8.0";

/** The software that a node runs. */
export interface Build {
  /** Empty for a database embedded in a program. */
  readonly version: string;
  readonly maxLevel: number;
}

/** A stored roster or row of version 0.4.0 has neither field. */
export function buildOf(facts: Partial<Build>): Build {
  return { version: facts.version ?? "0.4.0", maxLevel: facts.maxLevel ?? firstLevel };
}
