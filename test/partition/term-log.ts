/** One replica's view of a `SharedLog`. The test decides elections, commits and lost entries. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../../src/log/shared-log.ts";

export class TermLog implements SharedLog {
  /** The batches that this replica has forwarded to its leader. */
  passedOn: Buffer[] = [];
  readonly #entries: { readonly term: number; readonly batch: Buffer }[] = [];
  #term = 1;
  #leading = false;
  #leader: string | undefined;
  #committed = 0;
  #read = 0;
  #listener: () => void = () => {};

  /** Wins an election, and appends the new term's empty entry without committing it. */
  win(): void {
    this.#term++;
    this.#leading = true;
    this.#leader = "1";
    this.#entries.push({ term: this.#term, batch: Buffer.alloc(0) });
    this.#listener();
  }

  /** Follows another leader, or none. Appended entries stay until they are overwritten. */
  lose(leader?: number): void {
    this.#term++;
    this.#leading = false;
    this.#leader = leader === undefined ? undefined : String(leader);
    this.#listener();
  }

  /** The leader's entry replaces all entries after `position`. */
  receive(position: Position, batch: Buffer): void {
    this.#entries.splice(position, Infinity, { term: this.#term, batch });
    this.#listener();
  }

  /** The leader appends all forwarded batches, and commits everything. */
  takeOver(): void {
    for (const batch of this.passedOn.splice(0)) this.receive(this.#entries.length, batch);
    this.commit();
  }

  /** Commits everything up to `position`, by default the entire log. */
  commit(position = this.#entries.length): void {
    this.#committed = position;
    this.#listener();
  }

  append(batch: Buffer): TrubaError | undefined {
    if (this.#leading) this.#entries.push({ term: this.#term, batch });
    else if (this.#leader !== undefined) this.passedOn.push(batch);
    else return new TrubaError("NOTLEADER", "there is no leader");
    return undefined;
  }

  readFrom(position: Position): void {
    this.#read = position;
  }

  committed(): readonly LogEntry[] {
    if (this.#read >= this.#committed) return [];
    const { batch } = must(this.#entries[this.#read]);
    return [{ position: ++this.#read, batch }];
  }

  async barrier(): Promise<Position> {
    return this.#entries.length;
  }

  trim(): void {}

  async resetTo(): Promise<void> {}

  status(): LogStatus {
    return {
      role: this.leadingTerm > 0 ? "leader" : "follower",
      leader: this.#leader,
      term: this.#term,
      first: 1,
      last: this.#entries.length,
      committed: this.#committed,
      token: new Uint8Array(0),
    };
  }

  get leadingTerm(): number {
    const own = this.#entries.findIndex(({ term }) => term === this.#term);
    return this.#leading && own >= 0 && own < this.#read ? this.#term : 0;
  }

  get reachedTerm(): number {
    if (this.#leading) return this.leadingTerm;
    return this.#leader === undefined ? 0 : this.#term;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }
}
