/**
 * The table of deduplication ids.
 *
 *     key    f64 number of the queue, then the id, or the digest of a long one
 *     body   f64 number of the task pushed with it, f64 log time at which the id expires, ms
 *
 * Ids are removed in order of (expiry, task). An expired id is ignored even before its removal.
 */
import { limits } from "../../../base/limits.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import { QueueDeadlines } from "./queue-deadlines.ts";

const tableId = 6;
const numberBytes = 8;
const bodyBytes = 16;

export class DedupRows {
  readonly table: Table;
  readonly deadlines: QueueDeadlines;
  readonly #key = Buffer.alloc(numberBytes + limits.shortKeyMaxBytes);

  constructor(state: State) {
    const table = (this.table = state.addTable(tableId));
    this.deadlines = new QueueDeadlines(table, state.heap, {
      queueOf: (address) => table.slab.buffer(address).readDoubleLE(table.keyStart(address)),
      expiryOf: (address) => this.#endOf(address),
      numberOf: (address) => this.#taskOf(address),
    });
    table.onChange = (before, after) => {
      if (before !== 0) this.deadlines.index(before, "delete");
      if (after !== 0) this.deadlines.index(after, "add");
    };
    table.onMove = (address, before) => {
      this.deadlines.index(address, "delete", before);
      this.deadlines.index(address, "add");
    };
  }

  loaded(): void {
    this.table.each((address) => this.deadlines.index(address, "add"));
  }

  /** Returns the task that was pushed with this id, or 0 if the id is unknown or has expired. */
  find(queue: number, source: Buffer, start: number, bytes: number, timestamp: number): number {
    const address = this.table.find(
      this.#keyOf(queue, source, start, bytes),
      0,
      numberBytes + bytes,
    );
    return address === 0 || this.#endOf(address) <= timestamp ? 0 : this.#taskOf(address);
  }

  put(
    queue: number,
    id: { readonly source: Buffer; readonly start: number; readonly bytes: number },
    task: number,
    endMs: number,
  ): void {
    const { table } = this;
    const key = this.#keyOf(queue, id.source, id.start, id.bytes);
    const address = table.prepare(key, 0, numberBytes + id.bytes, bodyBytes);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(task, body);
    buffer.writeDoubleLE(endMs, body + 8);
    table.put(address);
  }

  #keyOf(queue: number, source: Buffer, start: number, bytes: number): Buffer {
    this.#key.writeDoubleLE(queue);
    source.copy(this.#key, numberBytes, start, start + bytes);
    return this.#key;
  }

  #taskOf(address: number): number {
    return this.table.slab.buffer(address).readDoubleLE(this.table.bodyStart(address));
  }

  #endOf(address: number): number {
    return this.table.slab.buffer(address).readDoubleLE(this.table.bodyStart(address) + 8);
  }
}
