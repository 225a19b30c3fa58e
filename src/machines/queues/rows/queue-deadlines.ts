/**
 * The index of a table whose rows belong to a queue and expire. It finds the next row to expire,
 * among all rows or among those of one queue, in the same order on every replica.
 */
import { must } from "../../../base/assert.ts";
import { CountedMap, type HeapMeter } from "../../../state/heap-meter.ts";
import type { Table } from "../../../state/table.ts";
import { SortedRows, sortedRowsBytes } from "../../sorted-rows.ts";
import type { RowsOfQueues } from "./leftovers.ts";

/** Reads the fields of a row. No two rows have the same expiry and number. */
type Fields = Readonly<Record<"queueOf" | "expiryOf" | "numberOf", (address: number) => number>>;

export class QueueDeadlines implements RowsOfQueues {
  readonly #table: Table;
  readonly #fields: Fields;
  /** Rows of (expiry, number, address) for each queue. None is empty. */
  readonly #byQueue: CountedMap<number, SortedRows>;
  /** The first row of each queue. */
  readonly #firsts: SortedRows;

  constructor(table: Table, heap: HeapMeter, fields: Fields) {
    this.#byQueue = new CountedMap(heap, sortedRowsBytes);
    this.#firsts = new SortedRows(3, heap);
    this.#table = table;
    this.#fields = fields;
  }

  /** `indexed` is the address in the index, which differs for a row that has just been moved. */
  index(address: number, change: "add" | "delete", indexed = address): void {
    const queue = this.#fields.queueOf(address);
    const expiry = this.#fields.expiryOf(address);
    let rows = this.#byQueue.get(queue);
    if (rows === undefined)
      this.#byQueue.set(queue, (rows = new SortedRows(3, this.#byQueue.heap)));
    const mayBeFirst = expiry <= rows.first();
    if (mayBeFirst) this.#indexFirst(rows, "delete");
    rows[change](expiry, this.#fields.numberOf(address), indexed);
    if (mayBeFirst) this.#indexFirst(rows, "add");
    if (rows.size === 0) this.#byQueue.delete(queue);
  }

  nextDue(): number {
    return this.#firsts.first();
  }

  /** Removes up to `maxRows` expired rows, and returns their number. */
  forget(timestamp: number, maxRows: number): number {
    let rows = 0;
    for (; rows < maxRows && this.#firsts.first() <= timestamp; rows++)
      this.#table.removeAt(this.#firsts.first(2));
    return rows;
  }

  get queues(): ReadonlyMap<number, unknown> {
    return this.#byQueue;
  }

  removeFirstOf(queue: number): number {
    this.#table.removeAt(must(this.#byQueue.get(queue)).first(2));
    return 1;
  }

  #indexFirst(rows: SortedRows, change: "add" | "delete"): void {
    if (rows.size > 0) this.#firsts[change](rows.first(0), rows.first(1), rows.first(2));
  }
}
