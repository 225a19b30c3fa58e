/**
 * The Raft core's view of a replica's log: the terms of all entries, the newest entries themselves,
 * and how far they are written, committed and applied.
 *
 *     base < … applied ≤ applying ≤ committed ≤ … last          commit and apply
 *                       durable ≤ writing ≤ last                 disk
 *
 * Entries above `durable` are always in memory. Older entries may have to be fetched from disk.
 */
import { assert, must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import { EntryWindow, bytesOfAll, dataBytesOf } from "./entry-window.ts";
import { TermRuns, type TermRun } from "./term-runs.ts";
import {
  type AppendAck,
  type Entry,
  type EntryFetch,
  type Index,
  type SnapshotMeta,
  type Term,
  entryKinds,
} from "./vocabulary.ts";

export interface LogStart {
  readonly base: Index;
  readonly runs: readonly TermRun[];
  readonly last: Index;
  readonly committed: Index;
  readonly applied: Index;
}

/** A run of entries that was handed to the host and is not applied yet. */
interface Applying {
  readonly last: Index;
  readonly bytes: number;
  readonly dataBytes: number;
}

export class ReplicatedLog {
  readonly #terms: TermRuns;
  readonly #window: EntryWindow;
  readonly #maxApplyingBytes: number;
  readonly #applyUnstable: boolean;
  /** How many bytes of durable, applied entries are kept in memory. */
  cacheBytes: number;
  /**
   * The last index that is on disk. `#writing` is the last index handed to the host for writing.
   */
  durable: Index;
  #writing: Index;
  committed: Index;
  #applying: Index;
  applied: Index;
  readonly #applyQueue = new Fifo<Applying>();
  #applyingBytes = 0;
  #applyingPaused = false;
  /** Committed entries that were fetched from disk and are the next to be applied. */
  #fetched: readonly Entry[] = [];
  /** The end index of the pending fetch of entries to apply, or 0 if there is none. */
  #fetchingTo: Index = 0;
  /** A snapshot that is not durable yet. `#snapshotWriting` is set once the host has it. */
  snapshot: SnapshotMeta | undefined;
  #snapshotWriting = false;
  /** Indexes of the known configuration entries that are not applied yet, in order. */
  #configurations: Index[] = [];
  /**
   * The log's last index at startup. Entries up to it may include unknown configuration entries.
   */
  readonly #lastAtStart: Index;

  constructor(
    start: LogStart,
    options: {
      readonly maxApplyingBytes: number;
      readonly applyUnstable: boolean;
      readonly cacheBytes: number;
    },
  ) {
    const { base, runs, last, committed, applied } = start;
    const first = must(runs[0], "a log must have at least one term run");
    assert(first.first === base, "the first term run must begin at the log's base");
    assert(applied >= base, "the applied index must not be below the log's base");
    assert(applied <= last, "the applied index must not exceed the last index");
    this.#terms = new TermRuns(base, first.term);
    for (const [at, run] of runs.entries()) {
      const end = (runs[at + 1]?.first ?? last + 1) - 1;
      if (end > base) this.#terms.extend(end, run.term);
    }
    this.#window = new EntryWindow(last + 1);
    this.durable = last;
    this.#writing = last;
    this.committed = Math.max(applied, Math.min(committed, last));
    this.#applying = applied;
    this.applied = applied;
    this.#lastAtStart = last;
    this.#maxApplyingBytes = options.maxApplyingBytes;
    this.#applyUnstable = options.applyUnstable;
    this.cacheBytes = options.cacheBytes;
  }

  get base(): Index {
    return this.#terms.base;
  }

  get last(): Index {
    return this.#terms.last;
  }

  get lastTerm(): Term {
    return this.#terms.lastTerm;
  }

  termAt(index: Index): Term | undefined {
    return this.#terms.termAt(index);
  }

  get termRuns(): readonly TermRun[] {
    return this.#terms.runs;
  }

  matches(index: Index, term: Term): boolean {
    return this.#terms.termAt(index) === term;
  }

  /** Whether a log with this last entry is at least as up to date as this log (thesis 3.6.1). */
  isUpToDate(lastIndex: Index, lastTerm: Term): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.last);
  }

  /** Appends the leader's own entries to the end of its log. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) this.#put(entry);
  }

  /**
   * Appends the leader's entries after `(index, term)` and drops conflicting ones. Returns the last
   * index known to match the leader, or `undefined` if the log lacks the preceding entry.
   */
  appendAfter(index: Index, term: Term, entries: readonly Entry[]): Index | undefined {
    if (!this.matches(index, term)) return undefined;
    const last = index + entries.length;
    const from = entries.findIndex((entry) => !this.matches(entry.index, entry.term));
    if (from < 0) return last;
    const first = must(entries[from]).index;
    assert(first > this.committed, "a committed entry must not be replaced");
    this.#truncateFrom(first);
    for (let at = from; at < entries.length; at++) this.#put(must(entries[at]));
    return last;
  }

  /** Advances the commit index, which never decreases. Returns whether it changed. */
  commitTo(index: Index): boolean {
    if (index <= this.committed) return false;
    assert(index <= this.last, "cannot commit beyond the end of the log");
    this.committed = index;
    return true;
  }

  /**
   * Finds the last entry that may match another log that has `term` at `index`. This lets the
   * leader skip a whole term per rejected append (thesis 3.5).
   */
  findConflictByTerm(index: Index, term: Term): { readonly index: Index; readonly term: Term } {
    const at = this.#terms.lastAtOrBelow(index, term);
    return at <= 0 ? { index: 0, term: 0 } : { index: at, term: this.#terms.termAt(at) ?? 0 };
  }

  /**
   * Whether a configuration entry may be committed but not applied (thesis 4.1; here configurations
   * take effect when applied).
   */
  get hasUnappliedConfiguration(): boolean {
    if (this.applied < Math.min(this.committed, this.#lastAtStart)) return true;
    const [first] = this.#configurations;
    return first !== undefined && first <= this.committed;
  }

  // Durability

  get hasUnwritten(): boolean {
    return this.#writing < this.last;
  }

  unwritten(): readonly Entry[] {
    if (this.#writing >= this.last) return none;
    return this.#window.slice(this.#writing + 1, this.last + 1, Infinity);
  }

  /**
   * The acknowledgement for the entries and snapshot being written; `undefined` if there are none.
   */
  ackOf(term: Term, snapshot: SnapshotMeta | undefined): AppendAck | undefined {
    const entries = this.durable < this.last;
    if (!entries && snapshot === undefined) return undefined;
    const index = entries ? this.last : 0;
    const logTerm = entries ? this.lastTerm : 0;
    return { term, index, logTerm, snapshot: snapshot?.index ?? 0 };
  }

  get hasUnwrittenSnapshot(): boolean {
    return this.snapshot !== undefined && !this.#snapshotWriting;
  }

  unwrittenSnapshot(): SnapshotMeta | undefined {
    return this.#snapshotWriting ? undefined : this.snapshot;
  }

  /** Records that all unwritten entries and the snapshot were handed to the host for writing. */
  markWriting(): void {
    this.#writing = this.last;
    if (this.snapshot !== undefined) this.#snapshotWriting = true;
  }

  /**
   * Marks the log as durable up to this entry. Does nothing if a later leader replaced the entry
   * during the write, because the new entry at that index is not on disk yet (the ABA problem).
   */
  durableTo(index: Index, term: Term): void {
    if (index <= this.durable || !this.matches(index, term)) return;
    this.durable = index;
    this.#writing = Math.max(this.#writing, index);
    this.#evict();
  }

  snapshotDurable(index: Index): void {
    if (this.snapshot?.index !== index) return;
    this.snapshot = undefined;
    this.#snapshotWriting = false;
    this.applied = Math.max(this.applied, index);
    this.#applying = Math.max(this.#applying, index);
  }

  /** Replaces the whole log with a snapshot. The next entry follows the snapshot's index. */
  restore(snapshot: SnapshotMeta): void {
    const { index, term } = snapshot;
    this.#terms.restart(index, term);
    this.#window.restart(index + 1);
    this.durable = index;
    this.#writing = index;
    this.committed = index;
    this.snapshot = snapshot;
    this.#snapshotWriting = false;
    this.#configurations = [];
    this.#fetched = none;
    this.#fetchingTo = 0;
  }

  /** Forgets the entries up to `index`, which were applied and then removed from disk. */
  compact(index: Index): void {
    assert(index <= this.applied, "cannot compact beyond the applied index");
    this.#terms.compact(index);
    this.#window.evictUpTo(index, 0);
  }

  // Reading

  /** Entries starting at `from`, up to `maxBytes`; `undefined` if they are not in memory. */
  inMemory(from: Index, maxBytes: number): readonly Entry[] | undefined {
    if (from < this.#window.first) return undefined;
    return this.#window.slice(from, this.last + 1, maxBytes);
  }

  /** Index of the first entry in memory. */
  get memoryFirst(): Index {
    return this.#window.first;
  }

  // Applying

  get hasToApply(): boolean {
    if (this.#applyingPaused || this.snapshot !== undefined) return false;
    const next = this.#applying + 1;
    if (next > this.#appliable) return false;
    return next >= this.#window.first || this.#fetched.length > 0;
  }

  /** The next entries to apply, if they are in memory or were fetched. */
  toApply(): readonly Entry[] {
    if (!this.hasToApply) return none;
    const maxBytes = this.#maxApplyingBytes - this.#applyingBytes;
    if (this.#fetched.length > 0) return this.#fetched;
    return this.#window.slice(this.#applying + 1, this.#appliable + 1, maxBytes);
  }

  /** The entries that must be fetched before {@link toApply} can continue. Returned only once. */
  fetchToApply(): EntryFetch | undefined {
    const from = this.#applying + 1;
    if (this.#applyingPaused || this.snapshot !== undefined || this.#fetchingTo > 0)
      return undefined;
    if (this.#fetched.length > 0 || from > this.#appliable || from >= this.#window.first)
      return undefined;
    const to = Math.min(this.#appliable + 1, this.#window.first);
    this.#fetchingTo = to;
    return { from, to, maxBytes: this.#maxApplyingBytes - this.#applyingBytes };
  }

  fetched(asked: EntryFetch, entries: readonly Entry[]): void {
    if (this.#fetchingTo !== asked.to || asked.from !== this.#applying + 1) return;
    this.#fetchingTo = 0;
    this.#fetched = entries;
    for (const entry of entries) {
      if (entry.kind === entryKinds.configuration && !this.#configurations.includes(entry.index))
        this.#configurations.push(entry.index);
    }
    this.#configurations.sort((a, b) => a - b);
  }

  /** Records that these entries were handed to the host to be applied. */
  markApplying(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const last = must(entries.at(-1)).index;
    const bytes = bytesOfAll(entries);
    this.#fetched = none;
    this.#applying = last;
    this.#applyQueue.push({ last, bytes, dataBytes: dataBytesOf(entries) });
    this.#applyingBytes += bytes;
    this.#applyingPaused = this.#applyingBytes >= this.#maxApplyingBytes || last < this.#appliable;
  }

  /** Records that entries up to `index` are applied. Returns the payload bytes this releases. */
  appliedTo(index: Index): number {
    assert(index <= this.#applying, "the host applied an entry that it was not given");
    this.applied = Math.max(this.applied, index);
    let dataBytes = 0;
    const queue = this.#applyQueue;
    for (let batch = queue.first; batch !== undefined && batch.last <= index; batch = queue.first) {
      queue.shift();
      dataBytes += batch.dataBytes;
      this.#applyingBytes -= batch.bytes;
    }
    this.#applyingPaused = this.#applyingBytes >= this.#maxApplyingBytes;
    while (this.#configurations.length > 0 && must(this.#configurations[0]) <= index)
      this.#configurations.shift();
    this.#evict();
    return dataBytes;
  }

  /** The last index that may be applied. */
  get #appliable(): Index {
    return this.#applyUnstable ? this.committed : Math.min(this.committed, this.durable);
  }

  #put(entry: Entry): void {
    this.#terms.put(entry.index, entry.term);
    this.#window.push(entry);
    if (entry.kind === entryKinds.configuration) this.#configurations.push(entry.index);
  }

  #truncateFrom(first: Index): void {
    if (first > this.last) return;
    this.#terms.truncate(first - 1);
    this.#window.truncate(first);
    this.durable = Math.min(this.durable, first - 1);
    this.#writing = Math.min(this.#writing, first - 1);
    this.#configurations = this.#configurations.filter((index) => index < first);
  }

  #evict(): void {
    this.#window.evictUpTo(Math.min(this.durable, this.applied), this.cacheBytes);
  }
}

const none: readonly Entry[] = [];
