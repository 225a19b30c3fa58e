/**
 * The journal of all documents: one group of the node's write-ahead log, one entry per batch.
 *
 *     append    a record joins the open batch
 *     seal      the batch is staged; the node's turn syncs it with the partitions' entries
 *     confirm   waiters for committed entries are resolved
 *
 * Entries are trimmed after checkpoints. Node-wide records are first repeated in a new batch. That
 * batch stays in the log, so it must be repeated as the log moves on, even if no document changes.
 */
import { assert, must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import type { Clock } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Wal } from "../../wal/wal.ts";
import { decodeBatch, JournalBatch, type JournalRecord, maxBytesOf } from "./journal-batch.ts";

/** The group of the write-ahead log that all documents share. */
export const documentsWalGroup = 0xffff_ff00;
/** There are no leaders, so there is one term. */
const term = 1;
/** The number of log bytes read per call. */
const readBytes = 1_048_576;

interface CommitWaiter {
  readonly index: number;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class Journal {
  readonly #wal: Wal;
  readonly #clock: Clock;
  readonly #entryMaxBytes: number;
  readonly #wake: () => void;
  /** Full batches, then the open batch. */
  readonly #batches: JournalBatch[] = [new JournalBatch()];
  readonly #free: JournalBatch[] = [];
  #staged: number;
  /** Sorted by index, ascending. */
  readonly #waiters: CommitWaiter[] = [];
  #failed: Error | undefined;
  /** The size of the staged batches that are not yet durable. */
  #openBytes = 0;
  readonly #stagedBytes: { readonly index: number; readonly bytes: number }[] = [];

  constructor(parts: { wal: Wal; clock: Clock; entryMaxBytes: number; wake: () => void }) {
    this.#wal = parts.wal;
    this.#clock = parts.clock;
    this.#entryMaxBytes = parts.entryMaxBytes;
    this.#wake = parts.wake;
    this.#staged = parts.wal.group(documentsWalGroup).lastIndex;
  }

  /** Describes the journal's damage, or returns `undefined` if it is intact. */
  static damageOf(wal: Wal): string | undefined {
    wal.group(documentsWalGroup);
    return wal.damaged.get(documentsWalGroup);
  }

  /** Resets a damaged group after `index`, which no checkpoint exceeds. The next flush syncs it. */
  static resetDamaged(wal: Wal, index: number): void {
    wal.stageRemoved(documentsWalGroup, term, 0);
    wal.stageReset(documentsWalGroup, index, term, Buffer.from(String(wal.activeSegment)));
  }

  /** The last segment that may hold entries from before {@link resetDamaged}, or 0. */
  static resetSegmentOf(wal: Wal): number {
    return Number(wal.group(documentsWalGroup).reset?.token.toString() ?? 0);
  }

  /** The stored batches, in order. Throws TrubaError DATADAMAGED or DATAVERSION. */
  *recovered(): Generator<{ readonly index: number; readonly records: readonly JournalRecord[] }> {
    const group = this.#wal.group(documentsWalGroup);
    let index = group.firstIndex;
    while (index <= group.lastIndex) {
      for (const entry of this.#wal.read(documentsWalGroup, index, readBytes)) {
        const where = `entry ${entry.index} of the document journal`;
        yield { index: entry.index, records: decodeBatch(entry.body, where) };
        index = entry.index + 1;
      }
    }
  }

  /** Continues the journal after `index`. Call after {@link resetDamaged}. */
  continueAt(index: number): void {
    assert(index >= this.#staged, "the journal index must not decrease");
    this.#staged = index;
  }

  /** The index of the first entry that was not trimmed. */
  get first(): number {
    return this.#wal.group(documentsWalGroup).firstIndex;
  }

  /** The index of the last durable entry. */
  get durable(): number {
    return this.#wal.group(documentsWalGroup).lastIndex;
  }

  /** The index that the open batch will have. */
  get next(): number {
    return this.#staged + this.#batches.length;
  }

  /** Whether {@link seal} has anything to stage. */
  get gathered(): boolean {
    return this.#batches.length > 1 || this.#current.records > 0;
  }

  /** Whether every appended record is durable. */
  get idle(): boolean {
    return !this.gathered && this.durable >= this.#staged;
  }

  /** Whether an entry keeps a segment before the active one from being recycled. */
  get pinsOldSegment(): boolean {
    return this.#wal.segmentsFrom(documentsWalGroup, 0) > 1;
  }

  /** Bytes that are not durable yet. */
  get openBytes(): number {
    return this.#openBytes + this.#batches.reduce((sum, batch) => sum + batch.length, 0);
  }

  /** Adds a record, in a new batch if the open batch is full. Returns the entry's index. */
  append(record: JournalRecord): number {
    const { records, length } = this.#current;
    const most = Math.min(this.#entryMaxBytes, limits.batchMaxBytes);
    if (records > 0 && length + maxBytesOf(record) > most)
      this.#batches.push(this.#free.pop() ?? new JournalBatch());
    this.#wake();
    this.#current.add(record);
    return this.next;
  }

  /** Stages the gathered batches. */
  seal(): void {
    const wallMs = this.#clock.wallMs();
    for (const batch of this.#batches) {
      if (batch.records === 0) continue;
      this.#staged++;
      const body = batch.seal(wallMs);
      this.#wal.stageEntry(documentsWalGroup, this.#staged, term, body);
      this.#stagedBytes.push({ index: this.#staged, bytes: body.length });
      this.#openBytes += body.length;
      batch.clear();
    }
    while (this.#batches.length > 1) {
      const batch = this.#batches.pop();
      if (batch !== undefined && this.#free.length < 2) this.#free.push(batch);
    }
  }

  /** Resolves the waiters for committed entries. */
  confirm(): void {
    const { durable } = this;
    while ((this.#stagedBytes[0]?.index ?? Infinity) <= durable)
      this.#openBytes -= this.#stagedBytes.shift()?.bytes ?? 0;
    while ((this.#waiters[0]?.index ?? Infinity) <= durable) this.#waiters.shift()?.resolve();
  }

  /** Resolves when the entry is durable. Rejects with the error given to {@link fail}. */
  whenDurable(index: number): Promise<void> {
    if (index <= this.durable) return Promise.resolve();
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    assert(index <= this.next, "cannot wait for an entry beyond the open batch");
    return new Promise((resolve, reject) => {
      const at = prefixLength(this.#waiters, (waiter) => waiter.index <= index);
      this.#waiters.splice(at, 0, { index, resolve, reject });
    });
  }

  get failed(): boolean {
    return this.#failed !== undefined;
  }

  /** Rejects current and future waiters for uncommitted entries. */
  fail(error: Error): void {
    if (this.#failed !== undefined) return;
    this.confirm();
    this.#failed = error;
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }

  /** Drops the committed entries up to `index`. The next turn makes the trim durable. */
  trim(index: number): void {
    assert(index <= this.durable, "only durable entries can be trimmed");
    if (index <= this.#wal.group(documentsWalGroup).trimmedTo.index) return;
    this.#wal.stageTrim(documentsWalGroup, index, term);
    this.#wake();
  }

  get #current(): JournalBatch {
    return must(this.#batches.at(-1));
  }
}
