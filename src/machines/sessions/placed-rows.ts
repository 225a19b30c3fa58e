/**
 * A table with several rows for each session or run, so that adding one rewrites no other.
 *
 *     key of a row     f64 number of the session, u32 place of the row in it
 */
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";

const keyBytes = 12;

export class PlacedRows {
  readonly table: Table;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State, tableId: number) {
    this.table = state.addMovableTable(tableId);
  }

  get count(): number {
    return this.table.count;
  }

  slots(ofSession: SlotByNumber): TableSlots {
    return slotsByKey(this.table, ofSession);
  }

  put(session: number, place: number, body: Buffer): void {
    const address = this.table.prepare(this.#keyOf(session, place), 0, keyBytes, body.length);
    body.copy(this.table.slab.buffer(address), this.table.bodyStart(address));
    this.table.put(address);
  }

  /** The body, without a copy. It is valid until the row changes. */
  get(session: number, place: number): Buffer | undefined {
    const table = this.table;
    const address = table.count === 0 ? 0 : table.find(this.#keyOf(session, place), 0, keyBytes);
    return address === 0 ? undefined : this.bodyAt(address);
  }

  bodyAt(address: number): Buffer {
    const { table } = this;
    const start = table.bodyStart(address);
    return table.slab.buffer(address).subarray(start, table.bodyEnd(address));
  }

  sessionAt(address: number): number {
    return this.table.slab.buffer(address).readDoubleLE(this.table.keyStart(address));
  }

  placeAt(address: number): number {
    return this.table.slab.buffer(address).readUInt32LE(this.table.keyStart(address) + 8);
  }

  maybeRemove(session: number, place: number): boolean {
    return this.count > 0 && this.table.remove(this.#keyOf(session, place), 0, keyBytes);
  }

  #keyOf(session: number, place: number): Buffer {
    this.#key.writeDoubleLE(session);
    this.#key.writeUInt32LE(place, 8);
    return this.#key;
  }
}
