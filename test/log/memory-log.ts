/** A log in memory, for tests and nodes that keep nothing. Entries commit one loop turn later. */
import { assert } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import { TrubaError, errorText } from "../../src/base/errors.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../../src/log/shared-log.ts";

export class MemoryLog implements SharedLog {
  readonly #clock: Clock;
  #entries: Buffer[] = [];
  /** Position before the first entry held. */
  #base: Position = 0;
  #committed: Position = 0;
  #read: Position = 0;
  #committing = false;
  #failure: Error | undefined;
  #listener: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  append(batch: Buffer): TrubaError | undefined {
    if (this.#failure !== undefined) return this.#stopped();
    this.#entries.push(batch);
    if (!this.#committing) {
      this.#committing = true;
      this.#clock.soon(() => this.#commit());
    }
    return undefined;
  }

  readFrom(position: Position): void {
    this.#read = position;
  }

  committed(maxBytes: number): readonly LogEntry[] {
    if (this.#read >= this.#committed) return [];
    if (this.#read < this.#base) {
      throw new TrubaError(
        "DATADAMAGED",
        `entry ${this.#read + 1} was asked for; the log begins at ${this.#base + 1}`,
      );
    }
    const entries: LogEntry[] = [];
    let bytes = 0;
    while (this.#read < this.#committed && (entries.length === 0 || bytes < maxBytes)) {
      const batch = this.#entries[this.#read - this.#base];
      assert(batch !== undefined, "a committed entry is not in the log");
      this.#read++;
      bytes += batch.length;
      entries.push({ position: this.#read, batch });
    }
    return entries;
  }

  async barrier(): Promise<Position> {
    if (this.#failure !== undefined) throw this.#stopped();
    return this.#committed;
  }

  trim(upTo: Position): void {
    assert(upTo <= this.#read, "a log is trimmed above what was read");
    if (this.#failure !== undefined || upTo <= this.#base) return;
    this.#entries = this.#entries.slice(upTo - this.#base);
    this.#base = upTo;
  }

  async resetTo(position: Position): Promise<void> {
    if (this.#failure !== undefined) throw this.#stopped();
    this.#entries = [];
    this.#base = position;
    this.#committed = position;
    this.#read = position;
  }

  status(): LogStatus {
    return {
      role: this.#failure === undefined ? "leader" : "stopped",
      leader: undefined,
      term: 1,
      first: this.#base + 1,
      last: this.#base + this.#entries.length,
      committed: this.#committed,
      token: new Uint8Array(0),
    };
  }

  get leadingTerm(): number {
    return this.#failure === undefined ? 1 : 0;
  }

  get reachedTerm(): number {
    return this.leadingTerm;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  /** Stops the log, so that nothing more commits. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#listener();
  }

  #stopped(): TrubaError {
    const cause = this.#failure;
    return new TrubaError("STOPPED", `the log has stopped: ${errorText(cause)}`, { cause });
  }

  #commit(): void {
    this.#committing = false;
    if (this.#failure !== undefined) return;
    this.#committed = Math.max(this.#committed, this.#base + this.#entries.length);
    this.#listener();
  }
}
