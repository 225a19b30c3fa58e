/**
 * The rows of the events of runs. A second table of this layout repeats the commits. Small values
 * of an attempt share a row, because a row for each would take several times their size.
 *
 *     key of a row     f64 output key of the run, f64 number of its first event, or 0 for the head
 *     events           u8 type, attempt, and for each u32 bytes and JSON
 *     the head         f64 slot, f64 dropped, f64 last, f64 last row, f64 bytes, f64 commits,
 *                      f64 received, the open attempts
 *     an attempt       u32 its number, f64 its first event, u8 bytes of the call's key, key
 *
 * From feature level 4 on, the rows of a finished run move to disk in blocks. Only a run that takes
 * over these events has further rows after them.
 *
 *     row of a block   u8 255, u32 its events, u32 bytes of the rows that it replaces, reference
 *     a block          for each of those rows: u32 bytes, its body
 */
import { assert, must } from "../../base/assert.ts";
import { viewOf } from "../../base/bytes.ts";
import { limits } from "../../base/limits.ts";
import { type OutputEvent, outputTypes } from "../../protocol/verbs/workflow-fields.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import {
  type Reference,
  type ReferringTable,
  atEndIf,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "../../values/reference.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";
import { itemOfSession } from "../sessions/session-records.ts";

const keyBytes = 16;
const openAt = 56;
const firstAt = 4;
const callAt = 13;
/** A row is copied for each value that it gains, so it stays small. */
const sharedRowMaxBytes = 256;
/** A head never begins with this byte, because its slot is a small whole number. */
const blockType = 255;
const blockReferenceAt = 9;

export const outputReferences: ReferringTable = {
  id: 41,
  eachReference: atEndIf((buffer, bodyStart) => buffer[bodyStart] === blockType),
  itemOf: ({ key }) => itemOfSession(key.readDoubleLE()),
};

/** Consecutive events, from the number `first` on. */
export type EventSpan = Readonly<Record<"first" | "count", number>>;

export interface EventBlock extends EventSpan {
  readonly reference: Reference;
}

export interface EncodedBlock extends EventSpan {
  readonly bytes: Buffer;
}

export interface OutputAttempt {
  readonly call: string;
  readonly attempt: number;
  readonly first: number;
}

export interface StoredEvent {
  readonly type: OutputEvent["type"];
  readonly of: OutputAttempt;
  /** JSON, or empty. */
  readonly data: string;
}

/** Consecutive events that differ only in their data. */
export interface StoredEvents extends Omit<StoredEvent, "data"> {
  readonly data: readonly string[];
}

export interface Head {
  readonly key: number;
  readonly slot: number;
  /** The events after this number are kept, up to `last`. */
  dropped: number;
  last: number;
  /** The first event of the row that has the last one. */
  lastRow: number;
  bytes: number;
  commits: number;
  /** The number of events that the current delivery has sent. */
  received: number;
  readonly open: OutputAttempt[];
}

export class OutputRows {
  readonly #table: Table;
  readonly #key = Buffer.alloc(keyBytes);
  readonly #keyView = viewOf(this.#key);

  constructor(state: State, tableId: number) {
    this.#table = state.addMovableTable(tableId);
  }

  get count(): number {
    return this.#table.count;
  }

  slots(ofKey: SlotByNumber): TableSlots {
    return slotsByKey(this.#table, ofKey);
  }

  /** Without `withOpen`, the list of open attempts is left empty. */
  head(key: number, withOpen = false): Head {
    const table = this.#table;
    const row = this.#find(key, 0);
    const open: OutputAttempt[] = [];
    if (withOpen)
      for (
        let at = table.bodyStart(row) + openAt;
        at < table.bodyEnd(row);
        at = endOfAttempt(table.slab.buffer(row), at)
      )
        open.push(readAttempt(table.slab.buffer(row), at));
    return {
      key,
      slot: table.f64(row, 0),
      dropped: table.f64(row, 8),
      last: table.f64(row, 16),
      lastRow: table.f64(row, 24),
      bytes: table.f64(row, 32),
      commits: table.f64(row, 40),
      received: table.f64(row, 48),
      open,
    };
  }

  putHead({ key, slot, dropped, last, lastRow, bytes, commits, received, open }: Head): void {
    const table = this.#table;
    const size = open.reduce((sum, { call }) => sum + callAt + Buffer.byteLength(call), openAt);
    const row = table.prepare(this.#keyOf(key, 0), 0, keyBytes, size);
    let at = table.bodyStart(row);
    for (const value of [slot, dropped, last, lastRow, bytes, commits, received]) {
      table.slab.view(row).setFloat64(at, value, true);
      at += 8;
    }
    for (const attempt of open) at = this.#writeAttempt(row, at, attempt);
    table.put(row);
  }

  /** The events of the row that begins with this number. It must not be a block. */
  get(key: number, first: number): StoredEvents {
    return this.#eventsAt(this.#find(key, first), 0);
  }

  /**
   * The event with this number and the rest of its row, or else its whole block. That row or block
   * begins at or before `latest`.
   */
  from(key: number, number: number, latest: number): StoredEvents | EventBlock {
    const table = this.#table;
    let first = latest;
    let row: number;
    while ((row = table.find(this.#keyOf(key, first), 0, keyBytes)) === 0)
      assert(--first > 0, "a row of a run's events is missing");
    if (!this.#isBlock(row)) return this.#eventsAt(row, number - first);
    const reference = referenceBefore(table.slab.buffer(row), table.bodyEnd(row));
    return { first, count: this.#countOf(row), reference };
  }

  /** Encodes the rows that are not on disk yet. A block is about a page of events. */
  *blocks({ key, dropped, last }: Head, blockBytes: number): Generator<EncodedBlock> {
    const table = this.#table;
    let next = dropped + 1;
    for (let row; next <= last && this.#isBlock((row = this.#find(key, next)));)
      next += this.#countOf(row);
    while (next <= last) {
      const first = next;
      const rows: number[] = [];
      let size = 0;
      while (next <= last && size < blockBytes) {
        const row = this.#find(key, next);
        const count = this.#countOf(row);
        if (next > first && next + count - first > limits.listMaxCount) break;
        rows.push(row);
        size += 4 + this.#bytesOf(row);
        next += count;
      }
      // An id that starts again and again must not collect a long chain of tiny blocks.
      if (first > dropped + 1 && next > last && size < sharedRowMaxBytes) return;
      const bytes = Buffer.allocUnsafe(size);
      let at = 0;
      for (const row of rows) {
        at = bytes.writeUInt32LE(this.#bytesOf(row), at);
        at += table.slab.buffer(row).copy(bytes, at, table.bodyStart(row), table.bodyEnd(row));
      }
      yield { first, count: next - first, bytes };
    }
  }

  /** Does nothing if the block's rows are dropped or replaced already. */
  maybeReplaceByBlock(key: number, { first, count, reference }: EventBlock): boolean {
    const table = this.#table;
    const found = table.find(this.#keyOf(key, first), 0, keyBytes);
    if (found === 0 || this.#isBlock(found)) return false;
    let bytes = 0;
    for (let next = first; next < first + count;) {
      const row = this.#find(key, next);
      bytes += this.#bytesOf(row);
      next += this.#countOf(row);
      table.removeAt(row);
    }
    const size = blockReferenceAt + referenceBytes;
    const row = table.prepare(this.#keyOf(key, first), 0, keyBytes, size);
    const [buffer, body] = [table.slab.buffer(row), table.bodyStart(row)];
    buffer[body] = blockType;
    buffer.writeUInt32LE(count, body + 1);
    buffer.writeUInt32LE(bytes, body + 5);
    writeReference(buffer, body + blockReferenceAt, reference);
    table.put(row);
    const head = this.head(key, true);
    if (head.lastRow < first + count) this.putHead({ ...head, lastRow: first });
    return true;
  }

  /** Adds the next event. The caller stores the head. */
  append(head: Head, event: StoredEvent): void {
    const isJoined = event.type === "value" && head.last > head.dropped && this.#join(head, event);
    head.last++;
    if (isJoined) return;
    head.lastRow = head.last;
    head.bytes += this.put(head.key, head.last, event);
  }

  /** Drops the oldest rows. A block stays until all of it is due. The caller stores the head. */
  dropBeyond(head: Head, maxBytes: number): void {
    while (head.bytes > maxBytes) {
      const row = this.#find(head.key, head.dropped + 1);
      const leftBytes = head.bytes - this.#bytesOf(row);
      if (leftBytes < maxBytes && this.#isBlock(row)) return;
      head.dropped += this.#countOf(row);
      head.bytes = leftBytes;
      this.#table.removeAt(row);
    }
  }

  /** Stores an event in its own row, and returns the size of that. */
  put(key: number, number: number, { type, of, data }: StoredEvent): number {
    const table = this.#table;
    const bytes = 1 + callAt + Buffer.byteLength(of.call) + 4 + Buffer.byteLength(data);
    const row = table.prepare(this.#keyOf(key, number), 0, keyBytes, bytes);
    const at = table.bodyStart(row);
    table.slab.buffer(row)[at] = outputTypes.indexOf(type);
    this.#writeData(row, this.#writeAttempt(row, at + 1, of), data);
    table.put(row);
    return bytes;
  }

  remove(key: number, number: number): void {
    this.#table.removeAt(this.#find(key, number));
  }

  /** Adds a value to the last row, if that is of the same attempt and has space. */
  #join(head: Head, { of, data }: StoredEvent): boolean {
    const table = this.#table;
    const { slab } = table;
    const before = this.#find(head.key, head.lastRow);
    if (this.#isBlock(before)) return false;
    const [body, end] = [table.bodyStart(before), table.bodyEnd(before)];
    const added = 4 + Buffer.byteLength(data);
    const bytes = end - body + added;
    if (bytes > sharedRowMaxBytes || table.f64(before, 1 + firstAt) !== of.first) return false;
    const row = table.prepare(this.#keyOf(head.key, head.lastRow), 0, keyBytes, bytes);
    slab.buffer(before).copy(slab.buffer(row), table.bodyStart(row), body, end);
    this.#writeData(row, table.bodyEnd(row) - added, data);
    table.put(row);
    head.bytes += added;
    return true;
  }

  #writeData(row: number, at: number, data: string): void {
    const buffer = this.#table.slab.buffer(row);
    buffer.writeUInt32LE(buffer.write(data, at + 4), at);
  }

  #isBlock(row: number): boolean {
    return this.#table.slab.buffer(row)[this.#table.bodyStart(row)] === blockType;
  }

  /** The size of the row's events, as the head counts it. */
  #bytesOf(row: number): number {
    const body = this.#table.bodyStart(row);
    return this.#isBlock(row)
      ? this.#table.slab.buffer(row).readUInt32LE(body + 5)
      : this.#table.bodyEnd(row) - body;
  }

  #countOf(row: number): number {
    const table = this.#table;
    const [buffer, body, end] = [table.slab.buffer(row), table.bodyStart(row), table.bodyEnd(row)];
    if (this.#isBlock(row)) return buffer.readUInt32LE(body + 1);
    let count = 0;
    for (let at = endOfAttempt(buffer, body + 1); at < end; count++)
      at += 4 + buffer.readUInt32LE(at);
    return count;
  }

  #eventsAt(row: number, skipped: number): StoredEvents {
    const table = this.#table;
    const events = readEvents(
      table.slab.buffer(row),
      table.bodyStart(row),
      table.bodyEnd(row),
      skipped,
    );
    assert(events.data.length > 0, "an event of a run is missing");
    return events;
  }

  #writeAttempt(row: number, at: number, { call, attempt, first }: OutputAttempt): number {
    const view = this.#table.slab.view(row);
    view.setUint32(at, attempt, true);
    view.setFloat64(at + firstAt, first, true);
    view.setUint8(at + callAt - 1, this.#table.slab.buffer(row).write(call, at + callAt));
    return endOfAttempt(this.#table.slab.buffer(row), at);
  }

  #find(key: number, number: number): number {
    return must(
      this.#table.find(this.#keyOf(key, number), 0, keyBytes) || undefined,
      "a row of a run's events is missing",
    );
  }

  #keyOf(key: number, number: number): Buffer {
    this.#keyView.setFloat64(0, key, true);
    this.#keyView.setFloat64(8, number, true);
    return this.#key;
  }
}

export function* rowsOfBlock(block: Buffer): Generator<StoredEvents> {
  for (let at = 0; at < block.length;) {
    const body = at + 4;
    at = body + block.readUInt32LE(at);
    yield readEvents(block, body, at, 0);
  }
}

function readEvents(buffer: Buffer, body: number, end: number, skipped: number): StoredEvents {
  const data: string[] = [];
  for (let at = endOfAttempt(buffer, body + 1), index = 0; at < end; index++) {
    const start = at + 4;
    at = start + buffer.readUInt32LE(at);
    if (index >= skipped) data.push(buffer.toString("utf8", start, at));
  }
  return {
    type: must(outputTypes[buffer.readUInt8(body)]),
    of: readAttempt(buffer, body + 1),
    data,
  };
}

function readAttempt(buffer: Buffer, at: number): OutputAttempt {
  return {
    call: buffer.toString("utf8", at + callAt, endOfAttempt(buffer, at)),
    attempt: buffer.readUInt32LE(at),
    first: buffer.readDoubleLE(at + firstAt),
  };
}

function endOfAttempt(buffer: Buffer, at: number): number {
  return at + callAt + (buffer[at + callAt - 1] as number);
}
