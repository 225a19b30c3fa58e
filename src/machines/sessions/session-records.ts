/**
 * Session records. Each is a separate row, so appending one does not rewrite the others.
 *
 *     key of a row     f64 number of the session, u32 place of the record in it, from 0
 *     body of a row    the record
 */
import { assert, must } from "../../base/assert.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";

const recordsTableId = 8;
const keyBytes = 12;

export class SessionRecords {
  readonly #table: Table;
  readonly #key = Buffer.alloc(keyBytes);

  /** `session-notes.ts` passes its own `tableId` for a second table with the same layout. */
  constructor(state: State, tableId = recordsTableId) {
    this.#table = state.addMovableTable(tableId);
  }

  /** The number of records across all sessions. */
  get count(): number {
    return this.#table.count;
  }

  slots(ofSession: SlotByNumber): TableSlots {
    return slotsByKey(this.#table, ofSession);
  }

  put(session: number, place: number, record: Buffer): void {
    const address = this.#table.prepare(this.#keyOf(session, place), 0, keyBytes, record.length);
    record.copy(this.#table.slab.buffer(address), this.#table.bodyStart(address));
    this.#table.put(address);
  }

  /** A copy of one record. */
  get(session: number, place: number): Buffer | undefined {
    const table = this.#table;
    const address = table.count === 0 ? 0 : table.find(this.#keyOf(session, place), 0, keyBytes);
    if (address === 0) return undefined;
    const start = table.bodyStart(address);
    return Buffer.from(table.slab.buffer(address).subarray(start, table.bodyEnd(address)));
  }

  /** Copies of the records from 0 to `count` - 1. */
  read(session: number, count: number): Buffer[] {
    const records: Buffer[] = [];
    for (let place = 0; place < count; place++)
      records.push(must(this.get(session, place), "a record of a session is missing"));
    return records;
  }

  maybeRemove(session: number, place: number): boolean {
    return this.count > 0 && this.#table.remove(this.#keyOf(session, place), 0, keyBytes);
  }

  /** Drops the records from `from` to `count` - 1. */
  drop(session: number, from: number, count: number): void {
    for (let place = from; place < count; place++) {
      const removed = this.maybeRemove(session, place);
      assert(removed, "a record of a session is missing");
    }
  }

  #keyOf(session: number, place: number): Buffer {
    this.#key.writeDoubleLE(session);
    this.#key.writeUInt32LE(place, 8);
    return this.#key;
  }
}
