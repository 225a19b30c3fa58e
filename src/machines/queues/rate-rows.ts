/**
 * The sliding windows of rate limits: one row for each pop, until the queue's period has passed.
 *
 *     key    f64 lease of the pop
 *     body   f64 number of the queue, f64 tasks delivered, f64 log time at which they stop
 *            counting, ms
 */
import { must } from "../../base/assert.ts";
import { OrderedMap } from "../../state/ordered-map.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";

const tableId = 14;
const keyBytes = 8;
const bodyBytes = 24;

interface CountedPop {
  readonly lease: number;
  readonly queue: number;
  readonly count: number;
  readonly untilMs: number;
}

export class RateRows {
  readonly #table: Table;
  /** Maps (expiry, lease) to the row address. */
  readonly #ends = new OrderedMap();
  /** Maps a queue's number to the number of deliveries in its current window. */
  readonly #used = new Map<number, number>();
  readonly #key = Buffer.alloc(keyBytes);

  /** `onCapacity` is called with a queue's number when its rate limit allows more deliveries. */
  constructor(state: State, onCapacity: (queue: number) => void) {
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      if (before !== 0) onCapacity(this.#index(before, -1));
      if (after !== 0) this.#index(after, 1);
    };
  }

  loaded(): void {
    this.#table.each((address) => this.#index(address, 1));
  }

  slots(ofQueue: SlotByNumber): TableSlots {
    return { table: this.#table, slotOf: (address) => ofQueue(this.#table.f64(address, 0)) };
  }

  usedBy(queue: number): number {
    return this.#used.get(queue) ?? 0;
  }

  put({ lease, queue, count, untilMs }: CountedPop): void {
    const table = this.#table;
    this.#key.writeDoubleLE(lease);
    const address = table.prepare(this.#key, 0, keyBytes, bodyBytes);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(queue, body);
    buffer.writeDoubleLE(count, body + 8);
    buffer.writeDoubleLE(untilMs, body + 16);
    table.put(address);
  }

  nextDue(): number {
    return this.#ends.lowest();
  }

  /** Removes up to `maxRows` expired rows, and returns their number. */
  forget(timestamp: number, maxRows: number): number {
    let rows = 0;
    for (; rows < maxRows && this.#ends.lowest() <= timestamp; rows++)
      this.#table.removeAt(must(this.#ends.lowestValue()));
    return rows;
  }

  /** Adds the row to the indexes (`sign` 1) or removes it (-1). Returns its queue's number. */
  #index(address: number, sign: 1 | -1): number {
    const buffer = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    const lease = buffer.readDoubleLE(this.#table.keyStart(address));
    const queue = buffer.readDoubleLE(body);
    const used = this.usedBy(queue) + sign * buffer.readDoubleLE(body + 8);
    const untilMs = buffer.readDoubleLE(body + 16);
    if (sign > 0) this.#ends.set(untilMs, lease, address);
    else this.#ends.delete(untilMs, lease);
    if (used > 0) this.#used.set(queue, used);
    else this.#used.delete(queue);
    return queue;
  }
}
