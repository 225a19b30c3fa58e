/**
 * The table of queues. The key of a row is the name.
 *
 * Tasks refer to their queue by number, so a recreated queue is a different queue. Numbers count
 * up; one operation may create several queues. The last number has its own row:
 *
 *     key    one zero byte, which is not a valid name
 *     body   f64 number
 */
import type { Lease } from "../../../protocol/verbs/requests.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import { f64, flag, optional, struct, u8 } from "../../layout.ts";
import { putRow, readRow } from "../../layout-rows.ts";
import { type QueueRules, rulesLayout } from "./queue-rules.ts";

const tableId = 3;
const counterKey = Buffer.of(0);

export interface QueueRow {
  readonly name: Buffer;
  readonly number: number;
  readonly createdAtMs: number;
  readonly paused: boolean;
  /** The highest task and lease that a purge covers: see `operations/recall.ts`. */
  readonly purged?: Lease | undefined;
  readonly rules: QueueRules;
}

const rowLayout = struct<Omit<QueueRow, "name">>({
  number: f64,
  createdAtMs: f64,
  flags: u8,
  paused: flag(1),
  purged: optional(2, struct<Lease>({ task: f64, lease: f64 })),
  rules: rulesLayout,
});

export class QueueRows {
  readonly table: Table;

  constructor(state: State) {
    this.table = state.addTable(tableId);
  }

  /** Whether the row describes a queue, as opposed to their counter or `task-salts.ts`. */
  isQueue(address: number): boolean {
    return this.table.slab.buffer(address)[this.table.keyStart(address)] !== 0;
  }

  /** Allocates a queue number that has never been used. */
  takeNumber(): number {
    const { table } = this;
    const known = table.find(counterKey, 0, 1);
    const number = known === 0 ? 1 : this.numberOf(known) + 1;
    const address = table.prepare(counterKey, 0, 1, 8);
    table.slab.buffer(address).writeDoubleLE(number, table.bodyStart(address));
    table.put(address);
    return number;
  }

  /** Returns the queue number stored in the row. */
  numberOf(address: number): number {
    return this.table.slab.buffer(address).readDoubleLE(this.table.bodyStart(address));
  }

  read(address: number): QueueRow {
    const { table } = this;
    const buffer = table.slab.buffer(address);
    const key = table.keyStart(address);
    // A pooled buffer would keep its whole pool alive for as long as the queue exists.
    const name = Buffer.alloc(table.keyBytes(address));
    name.set(buffer.subarray(key, key + name.length));
    return { name, ...readRow(table, address, rowLayout) };
  }

  put(row: QueueRow): void {
    putRow(this.table, row.name, rowLayout, row);
  }

  remove(name: Buffer): void {
    this.table.remove(name, 0, name.length);
  }
}
