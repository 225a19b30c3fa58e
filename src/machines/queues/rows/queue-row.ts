/**
 * The table of queues.
 *
 *     key    the name
 *     body   f64 number of the queue, f64 log time of its creation in ms, u8 flags (1 paused,
 *            2 purged), [f64 task and f64 lease of the purge],
 *            then its rules as documented in `queue-rules.ts`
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
import { type QueueRules, decodeRules, encodeRules } from "./queue-rules.ts";

const tableId = 3;
const counterKey = Buffer.of(0);
const fixedBytes = 17;
const purgedBytes = 16;
const flagPaused = 1;
const flagPurged = 2;

export interface QueueRow {
  readonly name: Buffer;
  readonly number: number;
  readonly createdAtMs: number;
  readonly paused: boolean;
  /** The highest task and lease that a purge covers: see `operations/recall.ts`. */
  readonly purged?: Lease | undefined;
  readonly rules: QueueRules;
}

export class QueueRows {
  readonly table: Table;

  constructor(state: State) {
    this.table = state.addTable(tableId);
  }

  /** Whether the row describes a queue, as opposed to the counter of queue numbers. */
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
    const body = table.bodyStart(address);
    const key = table.keyStart(address);
    // A pooled buffer would keep its whole pool alive for as long as the queue exists.
    const name = Buffer.alloc(table.keyBytes(address));
    name.set(buffer.subarray(key, key + name.length));
    const flags = buffer.readUInt8(body + 16);
    const at = body + fixedBytes;
    const isPurged = (flags & flagPurged) !== 0;
    return {
      name,
      number: buffer.readDoubleLE(body),
      createdAtMs: buffer.readDoubleLE(body + 8),
      paused: (flags & flagPaused) !== 0,
      purged: isPurged
        ? { task: buffer.readDoubleLE(at), lease: buffer.readDoubleLE(at + 8) }
        : undefined,
      rules: decodeRules(buffer, isPurged ? at + purgedBytes : at),
    };
  }

  put(row: QueueRow): void {
    const { table } = this;
    const { purged } = row;
    const rulesAt = fixedBytes + (purged === undefined ? 0 : purgedBytes);
    const rules = encodeRules(row.rules);
    const address = table.prepare(row.name, 0, row.name.length, rulesAt + rules.length);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(row.number, body);
    buffer.writeDoubleLE(row.createdAtMs, body + 8);
    buffer[body + 16] = (row.paused ? flagPaused : 0) | (purged === undefined ? 0 : flagPurged);
    if (purged !== undefined) {
      buffer.writeDoubleLE(purged.task, body + fixedBytes);
      buffer.writeDoubleLE(purged.lease, body + fixedBytes + 8);
    }
    rules.copy(buffer, body + rulesAt);
    table.put(address);
  }

  remove(name: Buffer): void {
    this.table.remove(name, 0, name.length);
  }
}
