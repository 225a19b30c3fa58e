/**
 * A bundle is one row for many waiting tasks of one queue and priority; see `bundling.ts`. Each
 * number, time and position is stored as its distance below the bundle's base.
 *
 *     key    f64 number of its head, a task that has a row and precedes all those in the bundle
 *     body    0  f64  number of the queue
 *             8  i64  priority
 *            16  f64  base of numbers, f64 base of push times, f64 base of positions
 *            40  f64  lowest position, f64 total length of the payloads
 *            56       the tasks, by ascending number
 *     task    0  u32  number, u32 push time
 *             8  u32  position, u32 offset, u32 length and u32 checksum of its payload
 */
import { assert } from "../../base/assert.ts";
import { viewOf } from "../../base/bytes.ts";
import type { Int64 } from "../../protocol/requests.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { Reference, ReferringTable } from "../../values/reference.ts";
import { int64At, setInt64At } from "./int64.ts";

const tableId = 46;
const keyBytes = 8;
const numberBaseAt = 16;
const timeBaseAt = 24;
const positionBaseAt = 32;
const lowestPositionAt = 40;
const payloadBytesAt = 48;
const tasksAt = 56;
const taskBytes = 24;

export const bundleReferences: ReferringTable = {
  id: tableId,
  eachReference(buffer, bodyStart, bodyEnd, visit) {
    const view = viewOf(buffer);
    for (let index = 0; startOf(bodyStart, index) < bodyEnd; index++)
      visit(payloadAt(view, bodyStart, index), index);
  },
  spanOf: (view, body) => ({
    first: view.getFloat64(body + lowestPositionAt, true),
    last: view.getFloat64(body + positionBaseAt, true),
    bytes: view.getFloat64(body + payloadBytesAt, true),
  }),
  itemOf: ({ body }, index) => `task ${numberAt(viewOf(body), 0, index)}`,
};

export interface BundledTask {
  readonly number: number;
  readonly priority: Int64;
  readonly pushedAtMs: number;
  readonly payload: Reference;
}

/** Whether a bundle whose base is `base` can hold the task. */
export function fitsBelow(base: BundledTask, task: BundledTask): boolean {
  return (
    isUint32(base.number - task.number) &&
    isUint32(base.pushedAtMs - task.pushedAtMs) &&
    isUint32(base.payload.position - task.payload.position)
  );
}

export class BundleRows {
  readonly table: Table;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State) {
    this.table = state.addMovableTable(tableId);
  }

  /** The address of the bundle whose head has this number, or 0. */
  find(head: number): number {
    if (this.table.count === 0) return 0;
    this.#key.writeDoubleLE(head);
    return this.table.find(this.#key, 0, keyBytes);
  }

  /** All tasks must {@link fitsBelow} one base. The bundle's own base is their maximum. */
  put({ head, queue }: { head: number; queue: number }, tasks: readonly BundledTask[]): void {
    const { table } = this;
    const newest = tasks.at(-1);
    assert(newest !== undefined, "a bundle must hold a task");
    const timeBase = Math.max(...tasks.map(({ pushedAtMs }) => pushedAtMs));
    const positions = tasks.map(({ payload }) => payload.position);
    const positionBase = Math.max(...positions);
    const payloadBytes = tasks.reduce((sum, { payload }) => sum + payload.length, 0);
    this.#key.writeDoubleLE(head);
    const address = table.prepare(this.#key, 0, keyBytes, startOf(0, tasks.length));
    const view = table.slab.view(address);
    const body = table.bodyStart(address);
    view.setFloat64(body, queue, true);
    setInt64At(table.slab.buffer(address), body + 8, newest.priority);
    view.setFloat64(body + numberBaseAt, newest.number, true);
    view.setFloat64(body + timeBaseAt, timeBase, true);
    view.setFloat64(body + positionBaseAt, positionBase, true);
    view.setFloat64(body + lowestPositionAt, Math.min(...positions), true);
    view.setFloat64(body + payloadBytesAt, payloadBytes, true);
    tasks.forEach(({ number, pushedAtMs, payload }, index) => {
      const at = startOf(body, index);
      view.setUint32(at, newest.number - number, true);
      view.setUint32(at + 4, timeBase - pushedAtMs, true);
      view.setUint32(at + 8, positionBase - payload.position, true);
      view.setUint32(at + 12, payload.offset, true);
      view.setUint32(at + 16, payload.length, true);
      view.setUint32(at + 20, payload.checksum, true);
    });
    table.put(address);
  }

  headOf(address: number): number {
    return this.table.slab.view(address).getFloat64(this.table.keyStart(address), true);
  }

  /** The number of the bundle's last task. */
  lastOf(address: number): number {
    return this.table.f64(address, numberBaseAt);
  }

  queueOf(address: number): number {
    return this.table.f64(address, 0);
  }

  priorityOf(address: number): Int64 {
    return int64At(this.table.slab.buffer(address), this.table.bodyStart(address) + 8);
  }

  countOf(address: number): number {
    return (this.table.bodyEnd(address) - this.table.bodyStart(address) - tasksAt) / taskBytes;
  }

  /** Counts the bundle's tasks whose numbers are below `number`. */
  countBelow(address: number, number: number): number {
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    let from = 0;
    for (let to = this.countOf(address); from < to;) {
      const middle = (from + to) >>> 1;
      if (numberAt(view, body, middle) < number) from = middle + 1;
      else to = middle;
    }
    return from;
  }

  payloadBytes(address: number): number {
    return this.table.f64(address, payloadBytesAt);
  }

  numberAt(address: number, index: number): number {
    return numberAt(this.table.slab.view(address), this.table.bodyStart(address), index);
  }

  taskAt(address: number, index: number): BundledTask {
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    const ageMs = view.getUint32(startOf(body, index) + 4, true);
    return {
      number: numberAt(view, body, index),
      priority: this.priorityOf(address),
      pushedAtMs: view.getFloat64(body + timeBaseAt, true) - ageMs,
      payload: payloadAt(view, body, index),
    };
  }

  tasksOf(address: number): BundledTask[] {
    return Array.from({ length: this.countOf(address) }, (_, index) => this.taskAt(address, index));
  }
}

function startOf(body: number, index: number): number {
  return body + tasksAt + index * taskBytes;
}

function numberAt(view: DataView, body: number, index: number): number {
  return view.getFloat64(body + numberBaseAt, true) - view.getUint32(startOf(body, index), true);
}

function payloadAt(view: DataView, body: number, index: number): Reference {
  const at = startOf(body, index);
  return {
    position: view.getFloat64(body + positionBaseAt, true) - view.getUint32(at + 8, true),
    offset: view.getUint32(at + 12, true),
    length: view.getUint32(at + 16, true),
    checksum: view.getUint32(at + 20, true),
  };
}

function isUint32(number: number): boolean {
  return number >>> 0 === number;
}
