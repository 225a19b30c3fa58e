/**
 * Retained queue events. They are replicated, so a reader can resume on any node or after a
 * restart.
 *
 *     key    f64 number of the queue, f64 number of the event: 1, 2, 3 in each queue
 *     body    0  u8   type, its index in `types`
 *             1  u8   flags: 1 has a detail, 2 has the key of its task,
 *                     4 a reference replaces the detail, which is a result,
 *                     8 the detail is a bundle of events (`event-bundle.ts`), 16 has its name
 *             2  u32  deliveries of the task
 *             6  f64  task, 0 = none
 *            14  f64  log time, ms
 *            22  f64  log time until which it is kept, ms; Infinity = *pinned* by `keepDone`
 *            30       [key] and [name] as in `short-text.ts`,
 *                     detail: the result, the reason, the progress or the name of the new queue
 *
 * The row with event number 0 holds the queue's last event number, as f64.
 */
import { must } from "../../../base/assert.ts";
import { viewOf } from "../../../base/bytes.ts";
import { limits } from "../../../base/limits.ts";
import type { Steps } from "../../../base/time/steps.ts";
import type { QueueEvent } from "../../../protocol/verbs/requests.ts";
import { CountedMap } from "../../../state/heap-meter.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import {
  type ReferringTable,
  type Value,
  atEndIf,
  isReference,
  referenceBefore,
  storedBytesOf,
  writeValue,
} from "../../../values/reference.ts";
import { NumberSet, numberSetBytes } from "../../number-set.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../../row-slots.ts";
import { SortedRows, sortedRowsBytes } from "../../sorted-rows.ts";
import { type BundledEvent, EventBundle } from "./event-bundle.ts";
import { KeyIndex } from "./key-index.ts";
import type { RowsOfQueues } from "./leftovers.ts";
import { textAt, textBytes, writeText } from "./short-text.ts";

const tableId = 15;
const keyBytes = 16;
const fixedBytes = 30;
/** The fields of the key, which precedes the body. */
const queueAt = -16;
const eventAt = -8;
const counter = 0;
const flagDetail = 1;
const flagKey = 2;
const flagReference = 4;
const flagBundle = 8;
const flagName = 16;
/** Bundles are indexed by ranges of this many task numbers, which saves an entry for each task. */
const rangeTasks = 1_024;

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
  readonly name?: Buffer | undefined;
  readonly atMs: number;
  readonly untilMs: number;
}

export interface StoredEvent extends Omit<QueueEvent, "result"> {
  readonly result?: Value;
}

/** Rounds up to whole seconds, so that one `due` operation removes a full second of events. */
export function eventDeadline(atMs: number, keepMs: number | null): number {
  return Math.ceil((atMs + (keepMs ?? limits.keepDefaultMs)) / 1_000) * 1_000;
}

/** The kept done tasks. None may outlast its `done` event. */
interface KeptTasks {
  has(queue: number, task: number): boolean;
  remove(task: number): void;
}

interface QueueEvents {
  count: number;
  pinnedCount: number;
  /** The event numbers of the rows. */
  readonly numbers: NumberSet;
  /** Rows of (task number, event number) for the events that ended a task. */
  readonly ends: SortedRows;
  /** Replaces `ends` for bundles: rows of (range of task numbers, event number of the bundle). */
  bundles?: SortedRows;
  /** The events that ended a task with a key. */
  byTaskKey?: KeyIndex;
}

export class EventRows implements RowsOfQueues {
  readonly #table: Table;
  /** Rows of (expiry time, queue number, event number). */
  readonly #deadlines: SortedRows;
  readonly #byQueue: CountedMap<number, QueueEvents>;
  readonly #key = Buffer.alloc(keyBytes);
  readonly #keyView = viewOf(this.#key);
  readonly #keptTasks: KeptTasks;

  constructor(state: State, keptTasks: KeptTasks) {
    this.#deadlines = new SortedRows(3, state.heap);
    this.#byQueue = new CountedMap(state.heap, numberSetBytes + 2 * sortedRowsBytes);
    this.#table = state.addMovableTable(tableId);
    this.#keptTasks = keptTasks;
    this.#table.onChange = (before, after) => {
      // Only `#putDeadline` rewrites an event, and it changes nothing but the deadline.
      if (before !== 0 && after !== 0) return this.#deadlineChanged(before, after);
      if (before !== 0) this.#index(before, "delete");
      if (after !== 0) this.#index(after, "add");
    };
  }

  *loaded(): Steps {
    yield* this.#table.eachInSteps((address) => this.#index(address, "add"));
  }

  slots(ofQueue: SlotByNumber): TableSlots {
    return slotsByKey(this.#table, ofQueue);
  }

  /** Returns the number of the queue's last event, even if it has expired, or 0 if it had none. */
  lastOf(queue: number): number {
    const address = this.#find(queue, counter);
    return address === 0 ? 0 : this.#table.f64(address, 0);
  }

  /** Returns the number of the queue's retained events, in constant time. */
  countOf(queue: number): number {
    return this.#byQueue.get(queue)?.count ?? 0;
  }

  /** How many of them last until their task is removed. */
  pinnedCountOf(queue: number): number {
    return this.#byQueue.get(queue)?.pinnedCount ?? 0;
  }

  add(queue: number, maxEvents: number | null, event: NewEvent): void {
    const table = this.#table;
    const number = this.lastOf(queue) + 1;
    const counted = table.prepare(this.#keyOf(queue, counter), 0, keyBytes, 8);
    table.slab.buffer(counted).writeDoubleLE(number, table.bodyStart(counted));
    table.put(counted);
    this.#put(queue, number, event);
    if (maxEvents !== null && number > maxEvents)
      this.#displace(queue, number - maxEvents, event.atMs);
    const surplus = number - limits.keptEventsMaxCount;
    if (surplus > 0 && !this.#isPinned(this.#find(queue, surplus))) this.#remove(queue, surplus);
  }

  /** Treats the `done` event of a task that was just removed as if the task had never been kept. */
  release(
    queue: number,
    maxEvents: number | null,
    task: number,
    nowMs: number,
    deadlineOf: (atMs: number, hasResult: boolean) => number,
  ): void {
    const table = this.#table;
    const number = this.lastEndRow(queue, task);
    const row = this.#find(queue, number);
    const newerCount = this.lastOf(queue) - number;
    if (newerCount >= limits.keptEventsMaxCount) return table.removeAt(row);
    if (maxEvents !== null && newerCount >= maxEvents) return this.#displace(queue, number, nowMs);
    if (!this.#isPinned(row)) return;
    const untilMs = deadlineOf(table.f64(row, 14), this.#hasFlag(row, flagDetail));
    if (untilMs <= nowMs) table.removeAt(row);
    else this.#putDeadline(row, untilMs);
  }

  /**
   * Bundles the newest events, once enough of them have one type, close deadlines and no detail.
   * The bundle has the last of those deadlines.
   */
  bundleNewest(queue: number): void {
    const last = this.lastOf(queue);
    const first = last - limits.bundleEventsCount + 1;
    const newest = this.#find(queue, last);
    if (first < 1 || !this.#isAlike(this.#find(queue, first), newest)) return;
    const rows: number[] = [];
    for (let number = last; number >= first; number--) {
      const address = this.#find(queue, number);
      if (!this.#isAlike(address, newest)) return;
      rows.push(address);
    }
    const bundle = EventBundle.of(rows.toReversed().map((address) => this.#fieldsAt(address)));
    if (bundle === undefined) return;
    const shared = { type: this.#typeAt(newest), untilMs: this.#table.f64(newest, 22) };
    for (const address of rows) this.#table.removeAt(address);
    const row = { ...shared, ...bundle.base, deliveries: 0, key: undefined, detail: bundle.bytes };
    this.#put(queue, last, row, flagBundle);
  }

  /**
   * Visits the events after `after` until `visit` returns false. Returns true if it visited all.
   */
  each(queue: number, after: number, visit: (event: StoredEvent) => boolean): boolean {
    const numbers = this.#byQueue.get(queue)?.numbers;
    const visitRow = (last: number): boolean => {
      const address = this.#find(queue, last);
      for (let event = Math.max(after, last - this.#countAt(address)) + 1; event <= last; event++)
        if (!visit(this.#read(address, event))) return false;
      return true;
    };
    return numbers?.each(after, visitRow) ?? true;
  }

  /** Describes the row that {@link removeFirstOf} would remove; a bundle by its last event. */
  firstOf(queue: number): StoredEvent | undefined {
    const event = this.#byQueue.get(queue)?.numbers.first;
    return event === undefined ? undefined : this.#read(this.#find(queue, event), event);
  }

  /** The event must have a row of its own. */
  factsOf(queue: number, event: number): { task: number; atMs: number } {
    const address = this.#find(queue, event);
    return { task: this.#table.f64(address, 6), atMs: this.#table.f64(address, 14) };
  }

  /** Returns the number of the task's last end outside bundles, or 0. No `done` event is bundled. */
  lastEndRow(queue: number, task: number): number {
    let last = 0;
    this.#byQueue.get(queue)?.ends.each(task - 1, (each, number) => {
      if (each === task) last = number;
      return each === task;
    });
    return last;
  }

  /** Returns the last retained event that ended the task in this queue. */
  endOf(queue: number, task: number): StoredEvent | undefined {
    let last = this.lastEndRow(queue, task);
    const kept = this.#byQueue.get(queue);
    const range = rangeOf(task);
    kept?.bundles?.each(range - 1, (each, number) => {
      if (each !== range) return false;
      const bundle = must(this.#bundleAt(this.#find(queue, number)));
      const index = bundle.indexOf(task);
      if (index >= 0) last = Math.max(last, number - bundle.count + 1 + index);
      return index < 0;
    });
    return last === 0 ? undefined : this.#read(this.#rowOf(queue, last), last);
  }

  /** Of the tasks with this key that pass `check`, returns the one whose end is the last, or 0. */
  lastEndedWith(queue: number, key: Buffer, check?: (task: number) => boolean): number {
    const fieldsOf = (event: number) => this.#fieldsOf(this.#rowOf(queue, event), event);
    const fits = (event: number) =>
      must(fieldsOf(event).key).equals(key) && (check?.(fieldsOf(event).task) ?? true);
    const event = this.#byQueue.get(queue)?.byTaskKey?.find(queue, key, fits) ?? 0;
    return event === 0 ? 0 : fieldsOf(event).task;
  }

  /** Called when the queue is deleted. `leftovers.ts` removes its events. */
  removeCounter(queue: number): void {
    this.#table.remove(this.#keyOf(queue, counter), 0, keyBytes);
  }

  get queues(): ReadonlyMap<number, unknown> {
    return this.#byQueue;
  }

  removeFirstOf(queue: number): number {
    return this.#remove(queue, must(this.#byQueue.get(queue)).numbers.first);
  }

  nextDue(): number {
    return this.#deadlines.first();
  }

  /** Removes one batch of expired events. Returns how much of `maxRows` it has used. */
  forget(timestamp: number, maxRows: number): number {
    const deadlines = this.#deadlines;
    let rows = 0;
    while (rows < maxRows && deadlines.first() <= timestamp)
      rows += this.#remove(deadlines.first(1), deadlines.first(2));
    return Math.min(rows, maxRows);
  }

  #put(queue: number, number: number, event: NewEvent, detailFlag = flagDetail): void {
    const table = this.#table;
    const { detail, key, name } = event;
    const bytes = detailOffset(key, name) + (detail === undefined ? 0 : storedBytesOf(detail));
    const address = table.prepare(this.#keyOf(queue, number), 0, keyBytes, bytes);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer[body] = types.indexOf(event.type);
    buffer[body + 1] =
      (detail === undefined ? 0 : detailFlag) |
      (key === undefined ? 0 : flagKey) |
      (name === undefined ? 0 : flagName) |
      (detail !== undefined && isReference(detail) ? flagReference : 0);
    buffer.writeUInt32LE(event.deliveries, body + 2);
    buffer.writeDoubleLE(event.task, body + 6);
    buffer.writeDoubleLE(event.atMs, body + 14);
    buffer.writeDoubleLE(event.untilMs, body + 22);
    if (key !== undefined) writeText(buffer, body + fixedBytes, key);
    if (name !== undefined) writeText(buffer, body + fixedBytes + textBytes(key), name);
    if (detail !== undefined) writeValue(buffer, body + detailOffset(key, name), detail);
    table.put(address);
  }

  #read(address: number, event: number): StoredEvent {
    const table = this.#table;
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    const type = this.#typeAt(address);
    const { task, deliveries, atMs, key, name } = this.#fieldsOf(address, event);
    const facts = {
      event,
      type,
      task,
      deliveries,
      atMs,
      ...(key && { key: key.toString() }),
      ...(name && { name: name.toString() }),
    };
    if (!this.#hasFlag(address, flagDetail)) return facts;
    const end = table.bodyEnd(address);
    if (hasReference(buffer, body, end)) return { ...facts, result: referenceBefore(buffer, end) };
    const detail = buffer.subarray(body + detailOffset(key, name), end);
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
    const { heap } = this.#byQueue;
    const kept: QueueEvents = this.#byQueue.get(queue) ?? {
      count: 0,
      pinnedCount: 0,
      numbers: new NumberSet(heap),
      ends: new SortedRows(2, heap),
    };
    this.#indexDeadline(kept, address, change);
    kept.numbers[change](number);
    const bundle = this.#bundleAt(address);
    kept.count += (change === "add" ? 1 : -1) * (bundle?.count ?? 1);
    if (bundle !== undefined) {
      const ranges = new Set<number>();
      for (let index = 0; index < bundle.count; index++) {
        const { task, key: taskKey } = bundle.at(index);
        ranges.add(rangeOf(task));
        if (taskKey !== undefined)
          this.#keysOf(kept)[change](queue, taskKey, number - bundle.count + 1 + index);
      }
      for (const range of ranges) (kept.bundles ??= new SortedRows(2, heap))[change](range, number);
    } else if (buffer.readUInt8(body) < endTypesCount) {
      kept.ends[change](buffer.readDoubleLE(body + 6), number);
      const taskKey = this.#taskKeyAt(address);
      if (taskKey !== undefined) this.#keysOf(kept)[change](queue, taskKey, number);
    }
    if (kept.numbers.size > 0) this.#byQueue.set(queue, kept);
    else this.#byQueue.delete(queue);
  }

  #deadlineChanged(before: number, after: number): void {
    if (this.#table.f64(after, eventAt) === counter) return;
    const kept = must(this.#byQueue.get(this.#table.f64(after, queueAt)));
    this.#indexDeadline(kept, before, "delete");
    this.#indexDeadline(kept, after, "add");
  }

  #indexDeadline(kept: QueueEvents, address: number, change: "add" | "delete"): void {
    const table = this.#table;
    const untilMs = table.f64(address, 22);
    if (untilMs === Infinity) kept.pinnedCount += change === "add" ? 1 : -1;
    else this.#deadlines[change](untilMs, table.f64(address, queueAt), table.f64(address, eventAt));
  }

  #keysOf(kept: QueueEvents): KeyIndex {
    return (kept.byTaskKey ??= new KeyIndex(this.#table, this.#byQueue.heap));
  }

  /** Drops an event that has passed `maxEvents` (Q79). A bundle goes with its last event. */
  #displace(queue: number, event: number, nowMs: number): void {
    const address = this.#find(queue, event);
    if (address === 0) return;
    const isKept =
      this.#typeAt(address) === "done" && this.#keptTasks.has(queue, this.#table.f64(address, 6));
    if (isKept) return;
    // Bundles mark a purge or a mass expiry, which adds events faster than any client reads them.
    const hasBundles = (this.#byQueue.get(queue)?.bundles?.first() ?? Infinity) !== Infinity;
    if (!hasBundles) return this.#table.removeAt(address);
    const untilMs = eventDeadline(nowMs, limits.displacedEventsGraceMs);
    if (untilMs < this.#table.f64(address, 22)) this.#putDeadline(address, untilMs);
  }

  #putDeadline(row: number, untilMs: number): void {
    const table = this.#table;
    const address = table.prepareCopy(row);
    table.slab.buffer(address).writeDoubleLE(untilMs, table.bodyStart(address) + 22);
    table.put(address);
  }

  /** Removes the row with this number, if there is one. Returns the number of its events. */
  #remove(queue: number, event: number): number {
    const address = this.#find(queue, event);
    if (address === 0) return 0;
    const count = this.#countAt(address);
    if (this.#typeAt(address) === "done") this.#keptTasks.remove(this.#table.f64(address, 6));
    this.#table.removeAt(address);
    return count;
  }

  /** Whether there is a row at `address` that can share a bundle with the row `newest`. */
  #isAlike(address: number, newest: number): boolean {
    if (address === 0 || this.#hasFlag(address, flagDetail | flagBundle)) return false;
    if (this.#typeAt(address) !== this.#typeAt(newest)) return false;
    const longerMs = this.#table.f64(newest, 22) - this.#table.f64(address, 22);
    return longerMs >= 0 && longerMs <= limits.bundleEventsMaxMs;
  }

  /** The address of the row that holds a retained event. */
  #rowOf(queue: number, event: number): number {
    return (
      this.#find(queue, event) ||
      this.#find(queue, must(this.#byQueue.get(queue)).numbers.nextAbove(event))
    );
  }

  #fieldsOf(address: number, event: number): BundledEvent {
    const bundle = this.#bundleAt(address);
    if (bundle === undefined) return this.#fieldsAt(address);
    return bundle.at(bundle.count - 1 - (this.#table.f64(address, eventAt) - event));
  }

  #fieldsAt(address: number): BundledEvent {
    const buffer = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    const key = this.#taskKeyAt(address);
    const nameAt = body + fixedBytes + textBytes(key);
    return {
      task: buffer.readDoubleLE(body + 6),
      atMs: buffer.readDoubleLE(body + 14),
      deliveries: buffer.readUInt32LE(body + 2),
      key,
      name: this.#hasFlag(address, flagName) ? textAt(buffer, nameAt) : undefined,
    };
  }

  #bundleAt(address: number): EventBundle | undefined {
    if (!this.#hasFlag(address, flagBundle)) return undefined;
    const table = this.#table;
    const start = table.bodyStart(address) + fixedBytes;
    const bytes = table.slab.buffer(address).subarray(start, table.bodyEnd(address));
    return new EventBundle(this.#fieldsAt(address), bytes);
  }

  #countAt(address: number): number {
    return this.#bundleAt(address)?.count ?? 1;
  }

  #typeAt(address: number): QueueEvent["type"] {
    return must(types[this.#table.slab.buffer(address).readUInt8(this.#table.bodyStart(address))]);
  }

  #isPinned(address: number): boolean {
    return address !== 0 && this.#table.f64(address, 22) === Infinity;
  }

  #hasFlag(address: number, flags: number): boolean {
    const buffer = this.#table.slab.buffer(address);
    return ((buffer[this.#table.bodyStart(address) + 1] as number) & flags) !== 0;
  }

  #find(queue: number, event: number): number {
    return this.#table.find(this.#keyOf(queue, event), 0, keyBytes);
  }

  #taskKeyAt(address: number): Buffer | undefined {
    if (!this.#hasFlag(address, flagKey)) return undefined;
    return textAt(this.#table.slab.buffer(address), this.#table.bodyStart(address) + fixedBytes);
  }

  #keyOf(queue: number, event: number): Buffer {
    this.#keyView.setFloat64(0, queue, true);
    this.#keyView.setFloat64(8, event, true);
    return this.#key;
  }
}

function rangeOf(task: number): number {
  return Math.floor(task / rangeTasks);
}

function detailOffset(key: Buffer | undefined, name: Buffer | undefined): number {
  return fixedBytes + textBytes(key) + textBytes(name);
}

function hasReference(buffer: Buffer, bodyStart: number, bodyEnd: number): boolean {
  // A queue's counter is shorter than any event.
  return (
    bodyEnd - bodyStart > fixedBytes && (buffer.readUInt8(bodyStart + 1) & flagReference) !== 0
  );
}
