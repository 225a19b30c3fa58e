/**
 * Committed entries that wait, because the first compares a record with a value that is being read
 * from disk. This is the only case in which a read delays apply.
 */
import type { LogEntry } from "../log/shared-log.ts";

export class StalledEntries {
  readonly entries: readonly LogEntry[];
  isLoaded = false;
  readonly loaded: Promise<void>;
  /** Resolves at {@link end}: the entries were applied, or never will be. */
  readonly ended: Promise<void>;
  end: () => void = () => {};

  constructor(entries: readonly LogEntry[], loading: Promise<unknown>, wake: () => void) {
    this.entries = entries;
    this.loaded = loading.then(() => {
      this.isLoaded = true;
      wake();
    });
    this.ended = new Promise((resolve) => (this.end = resolve));
  }
}
