/** The schedules of a partition, by key and by the wall time of their next step. */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { Steps } from "../../base/time/steps.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { TableSlots } from "../row-slots.ts";
import { SortedRows } from "../sorted-rows.ts";
import { scheduleSlot } from "./schedule-operation.ts";
import {
  type Schedule,
  type ScheduleName,
  decodeSchedule,
  encodeSchedule,
  finished,
  keyOf,
} from "./schedule-row.ts";

const tableId = 24;
/** The memory of a failing schedule's names and error. */
const failingBytes = 300;

export type FailingSchedule = ScheduleName & Pick<Schedule, "error">;

export class ScheduleTable {
  readonly #table: Table;
  readonly #heap: HeapMeter;
  /**
   * Rows of (wall time, address). Addresses differ by replica, so apply must not use this order.
   */
  readonly #steps: SortedRows;

  readonly #failing: Map<string, FailingSchedule>;
  /** The addresses of the retired schedules. */
  readonly #retired = new Set<number>();
  #keys: readonly string[] | undefined;

  constructor(state: State) {
    this.#steps = new SortedRows(2, state.heap);
    this.#failing = new CountedMap(state.heap, failingBytes);
    this.#heap = state.heap;
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      const wasListed = this.#isListed(before);
      if (before !== 0) this.#index("delete", before);
      if (after !== 0) this.#index("add", after);
      if (wasListed !== this.#isListed(after)) this.#keys = undefined;
    };
  }

  *loaded(): Steps {
    this.#keys = undefined;
    yield* this.#table.eachInSteps((address) => this.#index("add", address));
  }

  slots(): TableSlots {
    return { table: this.#table, slotOf: (address) => scheduleSlot(this.#at(address)) };
  }

  get count(): number {
    return this.#table.count;
  }

  /** The schedules whose last attempt to fire failed, by key. */
  get failing(): ReadonlyMap<string, FailingSchedule> {
    return this.#failing;
  }

  /** Wall time of the first step; Infinity if there is none. */
  get nextStepAtMs(): number {
    return this.#steps.first();
  }

  /** Looks up a schedule that is not retired. Its payload is valid until the row changes. */
  get(key: Buffer): Schedule | undefined {
    const schedule = this.getAny(key);
    return schedule?.retiredAtMs === undefined ? schedule : undefined;
  }

  getAny(key: Buffer): Schedule | undefined {
    const address = this.#table.find(key, 0, key.length);
    return address === 0 ? undefined : this.#at(address);
  }

  put(schedule: Schedule): void {
    const table = this.#table;
    const key = keyOf(schedule);
    const body = encodeSchedule(schedule);
    const address = table.prepare(key, 0, key.length, body.length);
    body.copy(table.slab.buffer(address), table.bodyStart(address));
    table.put(address);
  }

  remove(key: Buffer): boolean {
    return this.#table.remove(key, 0, key.length);
  }

  /** Visits the schedules that need a step, longest overdue first, until `visit` returns false. */
  eachDue(wallMs: number, visit: (schedule: Schedule) => boolean): void {
    this.#steps.each(-Infinity, (atMs, address) => atMs <= wallMs && visit(this.#at(address)));
  }

  /** The sorted keys of the schedules that are not retired, cached until that set changes. */
  get keys(): readonly string[] {
    if (this.#keys !== undefined) return this.#keys;
    const table = this.#table;
    const keys: string[] = [];
    table.each((address) => {
      if (!this.#isListed(address)) return;
      const start = table.keyStart(address);
      keys.push(
        table.slab.buffer(address).toString("latin1", start, start + table.keyBytes(address)),
      );
    });
    return (this.#keys = keys.sort());
  }

  #isListed(address: number): boolean {
    return address !== 0 && !this.#retired.has(address);
  }

  #at(address: number): Schedule {
    const table = this.#table;
    const buffer = table.slab.buffer(address);
    return decodeSchedule(
      buffer.subarray(table.bodyStart(address), table.bodyEnd(address)),
    ) as Schedule;
  }

  #index(change: "add" | "delete", address: number): void {
    // Its entry in the cached keys.
    this.#heap.bytes += (change === "add" ? 1 : -1) * (32 + this.#table.keyBytes(address));
    const row = this.#at(address);
    const { schedule, queue, kind, workflow, error, paused, nextAtMs, retryAtMs } = row;
    if (row.retiredAtMs !== undefined) {
      this.#retired[change](address);
      this.#steps[change](row.retiredAtMs + limits.scheduleRetiredMs, address);
    } else if (!paused && nextAtMs !== finished)
      this.#steps[change](Math.max(nextAtMs, retryAtMs), address);
    if (error === null) return;
    const key = keyOf(row).toString();
    if (change === "add")
      this.#failing.set(key, { schedule, queue, kind, ...present({ workflow }), error });
    else this.#failing.delete(key);
  }
}
