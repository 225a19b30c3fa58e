/**
 * The rows of the events of runs. A second table of this layout repeats the commits.
 *
 *     key of a row     f64 output key of the run, f64 number of the event, or 0 for the head
 *     an event         u8 type, attempt, JSON
 *     the head         f64 slot, f64 dropped, f64 last, f64 bytes, f64 commits, f64 received,
 *                      the open attempts
 *     an attempt       u32 its number, f64 its first event, u8 bytes of the call's key, key
 */
import { must } from "../../base/assert.ts";
import { viewOf } from "../../base/bytes.ts";
import { type OutputEvent, outputTypes } from "../../protocol/workflow-verbs.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";

const keyBytes = 16;
const openAt = 48;
const callAt = 13;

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

export interface Head {
  readonly key: number;
  readonly slot: number;
  /** The events after this number are kept, up to `last`. */
  dropped: number;
  last: number;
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
      bytes: table.f64(row, 24),
      commits: table.f64(row, 32),
      received: table.f64(row, 40),
      open,
    };
  }

  putHead({ key, slot, dropped, last, bytes, commits, received, open }: Head): void {
    const table = this.#table;
    const size = open.reduce((sum, { call }) => sum + callAt + Buffer.byteLength(call), openAt);
    const row = table.prepare(this.#keyOf(key, 0), 0, keyBytes, size);
    let at = table.bodyStart(row);
    for (const value of [slot, dropped, last, bytes, commits, received]) {
      table.slab.view(row).setFloat64(at, value, true);
      at += 8;
    }
    for (const attempt of open) at = this.#writeAttempt(row, at, attempt);
    table.put(row);
  }

  get(key: number, number: number): StoredEvent {
    const row = this.#find(key, number);
    const buffer = this.#table.slab.buffer(row);
    const at = this.#table.bodyStart(row);
    const data = buffer.toString("utf8", this.#endOfAttempt(row, at + 1), this.#table.bodyEnd(row));
    return {
      type: must(outputTypes[buffer.readUInt8(at)]),
      of: this.#readAttempt(row, at + 1),
      data,
    };
  }

  /** Returns the size of the event. */
  put(key: number, number: number, { type, of, data }: StoredEvent): number {
    const table = this.#table;
    const bytes = 1 + callAt + Buffer.byteLength(of.call) + Buffer.byteLength(data);
    const row = table.prepare(this.#keyOf(key, number), 0, keyBytes, bytes);
    const buffer = table.slab.buffer(row);
    const at = table.bodyStart(row);
    buffer[at] = outputTypes.indexOf(type);
    buffer.write(data, this.#writeAttempt(row, at + 1, of));
    table.put(row);
    return bytes;
  }

  /** Returns the size of the row. */
  remove(key: number, number: number): number {
    const row = this.#find(key, number);
    const bytes = this.#table.bodyEnd(row) - this.#table.bodyStart(row);
    this.#table.removeAt(row);
    return bytes;
  }

  #readAttempt(row: number, at: number): OutputAttempt {
    const { slab } = this.#table;
    return {
      call: slab.buffer(row).toString("utf8", at + callAt, this.#endOfAttempt(row, at)),
      attempt: slab.view(row).getUint32(at, true),
      first: slab.view(row).getFloat64(at + 4, true),
    };
  }

  #writeAttempt(row: number, at: number, { call, attempt, first }: OutputAttempt): number {
    const view = this.#table.slab.view(row);
    view.setUint32(at, attempt, true);
    view.setFloat64(at + 4, first, true);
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
