/** The response to a configuration reload. It names settings, but never contains secrets. */

export interface ReloadReport {
  /** The name of the node that reloaded its configuration. */
  readonly node: string;
  /** A short description of each change that has taken effect. */
  readonly changed: readonly string[];
  /** Settings that differ from those in use, and take effect at the next start. */
  readonly needsRestart: readonly string[];
}
