/**
 * The rows of the events of runs. A second table of this layout repeats the commits. Small values
 * of an attempt share a row, because a row for each would take several times their size.
 *
 *     key of a row     f64 output key of the run, f64 number of its first event, or 0 for the head
 *     events           u8 type, attempt, and for each u32 bytes and JSON
 *     the head         f64 slot, f64 dropped, f64 last, f64 last row, f64 bytes, f64 commits,
 *                      f64 received, the open attempts
 *     an attempt       u32 its number, f64 its first event, u8 bytes of the call's key, key
 */
import { assert, must } from "../../base/assert.ts";
import { viewOf } from "../../base/bytes.ts";
import { type OutputEvent, outputTypes } from "../../protocol/verbs/workflow-verbs.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";

const keyBytes = 16;
const openAt = 56;
const firstAt = 4;
const callAt = 13;
/** A row is copied for each value that it gains, so it stays small. */
const sharedRowMaxBytes = 256;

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
        at = this.#endOfAttempt(row, at)
      )
        open.push(this.#readAttempt(row, at));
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

  /** The event with this number, and the rest of its row. That row begins at or before `latest`. */
  get(key: number, number: number, latest = number): StoredEvents {
    const table = this.#table;
    let first = latest;
    let row: number;
    while ((row = table.find(this.#keyOf(key, first), 0, keyBytes)) === 0)
      assert(--first > 0, "a row of a run's events is missing");
    const buffer = table.slab.buffer(row);
    const body = table.bodyStart(row);
    const data: string[] = [];
    for (let at = this.#endOfAttempt(row, body + 1), end = table.bodyEnd(row); at < end; first++) {
      const start = at + 4;
      at = start + buffer.readUInt32LE(at);
      if (first >= number) data.push(buffer.toString("utf8", start, at));
    }
    assert(data.length > 0, "an event of a run is missing");
    return {
      type: must(outputTypes[buffer.readUInt8(body)]),
      of: this.#readAttempt(row, body + 1),
      data,
    };
  }

  /** Adds the next event. The caller stores the head. */
  append(head: Head, event: StoredEvent): void {
    const isJoined = event.type === "value" && head.last > head.dropped && this.#join(head, event);
    head.last++;
    if (isJoined) return;
    head.lastRow = head.last;
    head.bytes += this.put(head.key, head.last, event);
  }

  /** Drops the oldest row. The caller stores the head. */
  dropOldest(head: Head): void {
    const table = this.#table;
    const row = this.#find(head.key, head.dropped + 1);
    const [body, end] = [table.bodyStart(row), table.bodyEnd(row)];
    for (let at = this.#endOfAttempt(row, body + 1); at < end; head.dropped++)
      at += 4 + table.slab.buffer(row).readUInt32LE(at);
    head.bytes -= end - body;
    table.removeAt(row);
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

  #readAttempt(row: number, at: number): OutputAttempt {
    const { slab } = this.#table;
    return {
      call: slab.buffer(row).toString("utf8", at + callAt, this.#endOfAttempt(row, at)),
      attempt: slab.view(row).getUint32(at, true),
      first: slab.view(row).getFloat64(at + firstAt, true),
    };
  }

  #writeAttempt(row: number, at: number, { call, attempt, first }: OutputAttempt): number {
    const view = this.#table.slab.view(row);
    view.setUint32(at, attempt, true);
    view.setFloat64(at + firstAt, first, true);
    view.setUint8(at + callAt - 1, this.#table.slab.buffer(row).write(call, at + callAt));
    return this.#endOfAttempt(row, at);
  }

  #endOfAttempt(row: number, at: number): number {
    return at + callAt + this.#table.slab.view(row).getUint8(at + callAt - 1);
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
