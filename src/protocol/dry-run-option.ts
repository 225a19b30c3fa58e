/**
 * The dry run of a retry is a verb of its own, not an option. A write that ignored such an option
 * would do what its sender only wanted to see, so every surface recognizes the spellings.
 */

/** Matches `dryRun`, `DRYRUN`, `dry_run`, `--dry-run` and `dry`. */
export function isDryRunOption(name: string): boolean {
  return /^-*dry(?:[-_ ]?run)?$/i.test(name);
}
