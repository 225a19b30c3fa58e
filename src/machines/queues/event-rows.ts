/**
 * Retained queue events. They are replicated, so a reader can resume on any node or after a
 * restart.
 *
 *     key    f64 number of the queue, f64 number of the event: 1, 2, 3 in each queue
 *     body    0  u8   type, its index in `types`
 *             1  u8   flags: 1 has a detail, 2 has the key of its task,
 *                     4 a reference replaces the detail, which is a result
 *             2  u32  deliveries of the task
 *             6  f64  task, 0 = none
 *            14  f64  log time, ms
 *            22  f64  log time until which it is kept, ms
 *            30       [u8 bytes, key],
 *                     detail: the result, the reason, the progress or the name of the new queue
 *
 * The row with event number 0 holds the queue's last event number, as f64.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { QueueEvent } from "../../protocol/requests.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import {
  type ReferringTable,
  type Value,
  atEndIf,
  isReference,
  referenceBefore,
  storedBytesOf,
  writeValue,
} from "../../values/reference.ts";
import { NumberSet } from "../number-set.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";
import { SortedRows } from "../sorted-rows.ts";
import { KeyIndex } from "./key-index.ts";
import { textAt, writeText } from "./task-row.ts";

const tableId = 15;
const keyBytes = 16;
const fixedBytes = 30;
const counter = 0;
const flagDetail = 1;
const flagKey = 2;
const flagReference = 4;

export const eventReferences: ReferringTable = {
  id: tableId,
  eachReference: atEndIf(hasReference),
  itemOf: ({ body }) => `task ${body.readDoubleLE(6)}`,
};

/** A type is stored as its index in this list. Types before `failed` end a task in its queue. */
const types = [
  "done",
  "dead",
  "cancelled",
  "expired",
  "moved",
  "failed",
  "progress",
  "empty",
] as const satisfies readonly QueueEvent["type"][];
const endTypesCount = types.indexOf("failed");

export interface NewEvent {
  readonly type: QueueEvent["type"];
  readonly task: number;
  readonly deliveries: number;
  readonly detail: Value | undefined;
  readonly key: Buffer | undefined;
  readonly atMs: number;
  readonly untilMs: number;
}

export interface StoredEvent extends Omit<QueueEvent, "result"> {
  readonly result?: Value;
}

interface QueueEvents {
  readonly numbers: NumberSet;
  /** Rows of (task number, event number) for the events that ended a task. */
  readonly ends: SortedRows;
  /** Those of them whose task has a key. */
  byTaskKey?: KeyIndex;
}

export class EventRows {
  readonly #table: Table;
  /** Rows of (expiry time, queue number, event number). */
  readonly #deadlines = new SortedRows(3);
  readonly #byQueue = new Map<number, QueueEvents>();
  readonly #key = Buffer.alloc(keyBytes);
  readonly #onDoneRemoved: (task: number) => void;

  constructor(state: State, onDoneRemoved: (task: number) => void) {
    this.#table = state.addMovableTable(tableId);
    this.#onDoneRemoved = onDoneRemoved;
    this.#table.onChange = (before, after) => {
      if (before !== 0) this.#index(before, "delete");
      if (after !== 0) this.#index(after, "add");
    };
  }

  loaded(): void {
    this.#table.each((address) => this.#index(address, "add"));
  }

  slots(ofQueue: SlotByNumber): TableSlots {
    return slotsByKey(this.#table, ofQueue);
  }

  /** Returns the number of the queue's last event, even if it has expired, or 0 if it had none. */
  lastOf(queue: number): number {
    const table = this.#table;
    const address = this.#find(queue, counter);
    return address === 0 ? 0 : table.slab.buffer(address).readDoubleLE(table.bodyStart(address));
  }

  /** Returns the number of the queue's retained events, in constant time. */
  countOf(queue: number): number {
    return this.#byQueue.get(queue)?.numbers.size ?? 0;
  }

  add(queue: number, event: NewEvent): void {
    const table = this.#table;
    const number = this.lastOf(queue) + 1;
    const counted = table.prepare(this.#keyOf(queue, counter), 0, keyBytes, 8);
    table.slab.buffer(counted).writeDoubleLE(number, table.bodyStart(counted));
    table.put(counted);
    const { detail, key } = event;
    const bytes = detailOffset(key) + (detail === undefined ? 0 : storedBytesOf(detail));
    const address = table.prepare(this.#keyOf(queue, number), 0, keyBytes, bytes);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer[body] = types.indexOf(event.type);
    buffer[body + 1] =
      (detail === undefined ? 0 : flagDetail) |
      (key === undefined ? 0 : flagKey) |
      (detail !== undefined && isReference(detail) ? flagReference : 0);
    buffer.writeUInt32LE(event.deliveries, body + 2);
    buffer.writeDoubleLE(event.task, body + 6);
    buffer.writeDoubleLE(event.atMs, body + 14);
    buffer.writeDoubleLE(event.untilMs, body + 22);
    if (key !== undefined) writeText(buffer, body + fixedBytes, key);
    if (detail !== undefined) writeValue(buffer, body + detailOffset(key), detail);
    table.put(address);
    if (number > limits.keptEventsMaxCount) this.#remove(queue, number - limits.keptEventsMaxCount);
  }

  /**
   * Visits the events after `after` until `visit` returns false. Returns true if it visited all.
   */
  each(queue: number, after: number, visit: (event: StoredEvent) => boolean): boolean {
    const numbers = this.#byQueue.get(queue)?.numbers;
    return numbers?.each(after, (number) => visit(this.#read(queue, number))) ?? true;
  }

  /** Returns the last retained event that ended the task in this queue. */
  endOf(queue: number, task: number): StoredEvent | undefined {
    let last = 0;
    this.#byQueue.get(queue)?.ends.each(task - 1, (each, number) => {
      if (each === task) last = number;
      return each === task;
    });
    return last === 0 ? undefined : this.#read(queue, last);
  }

  /** Returns the task with this key whose end is the last retained one, or 0. */
  lastEndedWith(queue: number, key: Buffer): number {
    const hasKey = (event: number) => must(this.#taskKeyAt(this.#find(queue, event))).equals(key);
    const event = this.#byQueue.get(queue)?.byTaskKey?.find(queue, key, hasKey) ?? 0;
    return event === 0 ? 0 : this.#read(queue, event).task;
  }

  /** Called when the queue is deleted. Its events remain until they expire. */
  removeCounter(queue: number): void {
    this.#remove(queue, counter);
  }

  nextDue(): number {
    return this.#deadlines.first();
  }

  /** Removes up to `maxRows` expired events, and returns their number. */
  forget(timestamp: number, maxRows: number): number {
    const deadlines = this.#deadlines;
    let rows = 0;
    for (; rows < maxRows && deadlines.first() <= timestamp; rows++)
      this.#remove(deadlines.first(1), deadlines.first(2));
    return rows;
  }

  #read(queue: number, event: number): StoredEvent {
    const table = this.#table;
    const address = this.#find(queue, event);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    const type = must(types[buffer.readUInt8(body)]);
    const key = this.#taskKeyAt(address);
    const facts = {
      event,
      type,
      task: buffer.readDoubleLE(body + 6),
      deliveries: buffer.readUInt32LE(body + 2),
      atMs: buffer.readDoubleLE(body + 14),
      ...(key && { key: key.toString() }),
    };
    if ((buffer.readUInt8(body + 1) & flagDetail) === 0) return facts;
    const end = table.bodyEnd(address);
    if (hasReference(buffer, body, end)) return { ...facts, result: referenceBefore(buffer, end) };
    const detail = buffer.subarray(body + detailOffset(key), end);
    if (type === "done") return { ...facts, result: detail };
    const text = detail.toString("utf8");
    if (type === "progress") return { ...facts, progress: text };
    return type === "moved" ? { ...facts, to: text } : { ...facts, reason: text };
  }

  #index(address: number, change: "add" | "delete"): void {
    const buffer = this.#table.slab.buffer(address);
    const key = this.#table.keyStart(address);
    const queue = buffer.readDoubleLE(key);
    const number = buffer.readDoubleLE(key + 8);
    if (number === counter) return;
    const body = key + keyBytes;
    const kept = this.#byQueue.get(queue) ?? { numbers: new NumberSet(), ends: new SortedRows(2) };
    this.#deadlines[change](buffer.readDoubleLE(body + 22), queue, number);
    kept.numbers[change](number);
    if (buffer.readUInt8(body) < endTypesCount) {
      kept.ends[change](buffer.readDoubleLE(body + 6), number);
      const taskKey = this.#taskKeyAt(address);
      if (taskKey !== undefined)
        (kept.byTaskKey ??= new KeyIndex(this.#table))[change](queue, taskKey, number);
    }
    if (kept.numbers.size > 0) this.#byQueue.set(queue, kept);
    else this.#byQueue.delete(queue);
  }

  #remove(queue: number, event: number): void {
    const table = this.#table;
    const address = this.#find(queue, event);
    if (address === 0) return;
    const type = types[table.slab.buffer(address).readUInt8(table.bodyStart(address))];
    if (event !== counter && type === "done") this.#onDoneRemoved(table.f64(address, 6));
    table.removeAt(address);
  }

  #find(queue: number, event: number): number {
    return this.#table.find(this.#keyOf(queue, event), 0, keyBytes);
  }

  #taskKeyAt(address: number): Buffer | undefined {
    const buffer = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    if ((buffer.readUInt8(body + 1) & flagKey) === 0) return undefined;
    return textAt(buffer, body + fixedBytes);
  }

  #keyOf(queue: number, event: number): Buffer {
    this.#key.writeDoubleLE(queue);
    this.#key.writeDoubleLE(event, 8);
    return this.#key;
  }
}

function detailOffset(key: Buffer | undefined): number {
  return fixedBytes + (key === undefined ? 0 : 1 + key.length);
}

function hasReference(buffer: Buffer, bodyStart: number, bodyEnd: number): boolean {
  // A queue's counter is shorter than any event.
  return (
    bodyEnd - bodyStart > fixedBytes && (buffer.readUInt8(bodyStart + 1) & flagReference) !== 0
  );
}
