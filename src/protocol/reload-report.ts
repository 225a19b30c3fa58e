/** The answer to a reload. It names settings, and never holds a secret. */

export interface ReloadReport {
  /** Name of the node that has reloaded. */
  readonly node: string;
  /** The changes that are in effect now, a phrase for each. */
  readonly changed: readonly string[];
  /** Settings that differ from those in use, and take effect at the next start. */
  readonly needsRestart: readonly string[];
}
