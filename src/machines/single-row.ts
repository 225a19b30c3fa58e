/** A table with at most one row, whose key is a zero byte. */
import type { State } from "../state/state.ts";
import type { Table } from "../state/table.ts";

const key = Buffer.of(0);

export class SingleRow {
  readonly table: Table;

  constructor(state: State, tableId: number) {
    this.table = state.addMovableTable(tableId);
  }

  /** The body, without a copy. It is valid until the state changes. */
  get(): Buffer | undefined {
    const { table } = this;
    const address = table.find(key, 0, key.length);
    if (address === 0) return undefined;
    return table.slab.buffer(address).subarray(table.bodyStart(address), table.bodyEnd(address));
  }

  put(body: Buffer): void {
    const { table } = this;
    const address = table.prepare(key, 0, key.length, body.length);
    body.copy(table.slab.buffer(address), table.bodyStart(address));
    table.put(address);
  }

  remove(): void {
    this.table.remove(key, 0, key.length);
  }
}
