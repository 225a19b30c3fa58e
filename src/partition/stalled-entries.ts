/**
 * Committed entries that wait, because the first compares a record with a value that is being read
 * from disk. This is the only case in which a read delays apply.
 */
import { assert } from "../base/assert.ts";
import type { LogEntry } from "../log/shared-log.ts";
import type { BatchApplier, OwnBatches } from "./apply.ts";

export class StalledEntries {
  /** Set while the value is being read. */
  loading: Promise<void> | undefined;
  /** Set while entries wait. Resolves when they were resumed, or never will be. */
  ended: Promise<void> | undefined;
  readonly #applier: BatchApplier;
  readonly #ownBatches: OwnBatches;
  readonly #wake: () => void;
  #entries: readonly LogEntry[] = [];
  #end = (): void => {};

  constructor(applier: BatchApplier, ownBatches: OwnBatches, wake: () => void) {
    this.#applier = applier;
    this.#ownBatches = ownBatches;
    this.#wake = wake;
  }

  get isEmpty(): boolean {
    return this.ended === undefined;
  }

  /** Applies entries up to the first that has to wait, and keeps the rest. */
  applyOrKeep(entries: readonly LogEntry[]): void {
    assert(this.isEmpty, "entries must be applied in order");
    for (const entry of entries) {
      const loading = this.#applier.prepare(entry);
      if (loading !== undefined) return this.#keep(entries.slice(entries.indexOf(entry)), loading);
      this.#applier.entry(entry, this.#ownBatches);
    }
  }

  /** Continues if the value has been read. A later entry may stall again. */
  maybeResume(): boolean {
    if (this.loading !== undefined) return false;
    const entries = this.#entries;
    this.#entries = [];
    this.ended = undefined;
    this.#end();
    this.applyOrKeep(entries);
    return true;
  }

  /** Resolves {@link ended}. The entries stay, so that no later one is applied. */
  abandon(): void {
    this.#end();
  }

  #keep(entries: readonly LogEntry[], loading: Promise<unknown>): void {
    this.#entries = entries;
    this.ended = new Promise((resolve) => (this.#end = resolve));
    this.loading = loading.then(() => {
      this.loading = undefined;
      this.#wake();
    });
  }
}
