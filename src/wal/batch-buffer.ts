/**
 * A WAL batch under construction. Staged records are encoded directly into the write buffer. The
 * batch's location is known only when it is written, so `finish` fills in the segment, offsets,
 * header checksums and commit record.
 *
 * This is a hot path, with thousands of batches per second of about ten records each. It allocates
 * no objects per record.
 */
import { assert } from "../base/assert.ts";
import { roundUp, viewOf } from "../base/bytes.ts";
import { checksumIn } from "../base/checksum.ts";
import {
  commitBytes,
  formatVersion,
  hasWholeBody,
  identityBytes,
  identityStart,
  kinds,
  recordBytes,
  recordHeaderBytes,
  recordMagicNumber,
  voteBytes,
} from "./format.ts";
import type { WalRecordKind } from "./format.ts";

/** The location of a batch in the log. */
export interface BatchPlace {
  readonly segment: number;
  readonly offset: number;
  readonly sequence: number;
  readonly salt: number;
}

/** The group that a record belongs to. It is notified when the record is durable. */
export interface RecordOwner {
  readonly id: number;
  applyEntry(index: number, term: number, segment: number, offset: number): void;
  /** Applies a record that is not an entry. `body` is a view into the batch: copy it to keep it. */
  apply(kind: number, index: number, term: number, body: Buffer): void;
}

const noBody = new Uint8Array(0);
const high32 = 0x1_0000_0000;

export class BatchBuffer {
  #bytes: Buffer;
  #view: DataView;
  /** The start offset of each record. */
  #starts = new Uint32Array(64);
  /** The owner of each record, which is notified when the record is durable. */
  readonly #groups: (RecordOwner | undefined)[] = [];
  #length = 0;
  #count = 0;
  #wholeBodies = 0;
  #frees = false;
  #hasEntries = false;

  constructor(capacityBytes: number) {
    this.#bytes = Buffer.alloc(capacityBytes);
    this.#view = viewOf(this.#bytes);
  }

  /** The number of staged records. */
  get count(): number {
    return this.#count;
  }

  /** The batch's current size in the log, including its commit record. */
  get encodedBytes(): number {
    return this.#length + commitBytes(this.#count, this.#wholeBodies);
  }

  /** Whether a record makes earlier entries obsolete, so that segments may be released. */
  get frees(): boolean {
    return this.#frees;
  }

  get hasEntries(): boolean {
    return this.#hasEntries;
  }

  get capacityBytes(): number {
    return this.#bytes.length;
  }

  clear(): void {
    this.#length = 0;
    this.#count = 0;
    this.#wholeBodies = 0;
    this.#frees = false;
    this.#hasEntries = false;
  }

  /** Copies a record into the batch. `group` is undefined for the WAL's internal records. */
  stage(
    kind: WalRecordKind,
    group: RecordOwner | undefined,
    index: number,
    term: number,
    body: Uint8Array = noBody,
    flags = 0,
  ): void {
    const start = this.#length;
    const end = start + recordBytes(body.length);
    this.#reserve(end);
    const view = this.#view;
    view.setUint32(start, recordMagicNumber, true);
    view.setUint32(start + 4, formatVersion | (kind << 8) | (flags << 16), true);
    view.setUint32(start + 8, group === undefined ? 0 : group.id, true);
    view.setUint32(start + 12, body.length, true);
    setU64(view, start + 16, index);
    setU64(view, start + 24, term);
    view.setUint32(start + 48, 0, true);
    const bodyStart = start + recordHeaderBytes;
    // Zero the last 8 bytes as padding. The body then overwrites the part that it occupies.
    if (end > bodyStart) view.setFloat64(end - 8, 0);
    this.#bytes.set(body, bodyStart);
    view.setUint32(start + 44, checksumIn(view, bodyStart, bodyStart + body.length), true);
    if (this.#count === this.#starts.length) this.#growStarts();
    this.#starts[this.#count] = start;
    this.#groups[this.#count] = group;
    this.#count += 1;
    if (hasWholeBody(kind)) this.#wholeBodies += 1;
    if (kind === kinds.trim || kind === kinds.reset || kind === kinds.removed) this.#frees = true;
    if (kind === kinds.entry) this.#hasEntries = true;
    this.#length = end;
  }

  /**
   * Returns the bytes to write at `place.offset`, as a view into this buffer. Call {@link clear}
   * before staging again.
   */
  finish(place: BatchPlace): Buffer {
    const commit = this.#length;
    const total = this.encodedBytes;
    this.#reserve(total);
    const view = this.#view;
    let to = commit + recordHeaderBytes;
    for (let i = 0; i < this.#count; i++) {
      const start = this.#starts[i] ?? 0;
      this.#locate(start, place);
      // The commit record repeats each header, followed by the body of a hard state or removal.
      const repeated = identityBytes + (hasWholeBody(view.getUint8(start + 5)) ? voteBytes : 0);
      for (let at = 0; at < repeated; at += 4, to += 4)
        view.setInt32(to, view.getInt32(start + identityStart + at, true), true);
    }
    const bodyStart = commit + recordHeaderBytes;
    if (to < total) view.setInt32(to, 0);
    view.setUint32(commit, recordMagicNumber, true);
    view.setUint32(commit + 4, formatVersion | (kinds.commit << 8), true);
    view.setUint32(commit + 8, this.#count, true);
    view.setUint32(commit + 12, to - bodyStart, true);
    setU64(view, commit + 16, place.sequence);
    setU64(view, commit + 24, commit);
    view.setUint32(commit + 44, checksumIn(view, bodyStart, to), true);
    view.setUint32(commit + 48, 0, true);
    this.#locate(commit, place);
    return this.#bytes.subarray(0, total);
  }

  /** Notifies each record's group that the batch is durable at `place`. */
  applyTo(place: BatchPlace): void {
    for (let i = 0; i < this.#count; i++) {
      const group = this.#groups[i];
      if (group === undefined) continue;
      const start = this.#starts[i] ?? 0;
      const kind = this.#view.getUint8(start + 5);
      const index = getU64(this.#view, start + 16);
      const term = getU64(this.#view, start + 24);
      if (kind === kinds.entry) {
        group.applyEntry(index, term, place.segment, place.offset + start);
        continue;
      }
      const bodyBytes = this.#view.getUint32(start + 12, true);
      const bodyStart = start + recordHeaderBytes;
      group.apply(kind, index, term, this.#bytes.subarray(bodyStart, bodyStart + bodyBytes));
    }
  }

  #locate(start: number, place: BatchPlace): void {
    const view = this.#view;
    setU64(view, start + 32, place.segment);
    view.setUint32(start + 40, place.offset + start, true);
    const sum = checksumIn(view, start, start + 52) ^ place.salt;
    view.setUint32(start + 52, sum >>> 0, true);
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#bytes.length) return;
    const grown = Buffer.alloc(roundUp(Math.max(bytes, this.#bytes.length * 2), 4_096));
    this.#bytes.copy(grown, 0, 0, this.#length);
    this.#bytes = grown;
    this.#view = viewOf(grown);
  }

  #growStarts(): void {
    const grown = new Uint32Array(this.#starts.length * 2);
    grown.set(this.#starts);
    this.#starts = grown;
  }
}

function setU64(view: DataView, at: number, value: number): void {
  assert(Number.isSafeInteger(value), "an index, term or sequence must be a safe integer");
  assert(value >= 0, "an index, term or sequence must not be negative");
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / high32), true);
}

function getU64(view: DataView, at: number): number {
  return view.getUint32(at + 4, true) * high32 + view.getUint32(at, true);
}
