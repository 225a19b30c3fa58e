/** Waiting tasks in a {@link TaskList} for each priority in use, sorted by priority. */
import { must } from "../../base/assert.ts";
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import { SortedRows } from "../sorted-rows.ts";
import { highWordOf, int64Of, lowWordOf } from "./rows/int64.ts";
import { TaskList, listsOf, taskListBytes } from "./order.ts";

export class PriorityLists {
  readonly emptyBytes = 600;
  /** The factor for the sort keys: 1 if the lowest priority is delivered first, otherwise -1. */
  readonly #sign: 1 | -1;
  readonly #fifos: CountedMap<Int64, TaskList>;
  /** High and low word of each priority. */
  readonly #priorities: SortedRows;
  /** The most recently used list. */
  #latest: TaskList | undefined;

  constructor(order: QueueOrder, heap: HeapMeter, lists: readonly TaskList[] = []) {
    this.#fifos = new CountedMap(heap, taskListBytes);
    this.#priorities = new SortedRows(2, heap);
    this.#sign = order === "lowest" ? 1 : -1;
    for (const list of lists) this.#addList(list);
  }

  get listsCount(): number {
    return this.#priorities.size;
  }

  get firstList(): TaskList | undefined {
    if (this.listsCount === 0) return undefined;
    return this.#fifoAt(this.#priorities.first(0), this.#priorities.first(1));
  }

  add(priority: Int64, number: number): void {
    this.#fifoFor(priority).add(number);
  }

  leave(priority: Int64, number: number): void {
    const fifo = must(this.listOf(priority), "the task's priority has no list");
    fifo.delete(number);
    if (fifo.size > 0) return;
    this.#fifos.delete(priority);
    this.#latest = undefined;
    const sign = this.#sign;
    this.#priorities.delete(sign * highWordOf(priority), sign * lowWordOf(priority));
  }

  each(visit: (fifo: TaskList) => boolean, from?: Int64): void {
    const fromHigh = from === undefined ? -Infinity : this.#sign * highWordOf(from);
    const fromLow = this.#sign * lowWordOf(from ?? 0);
    this.#priorities.each(
      fromHigh - 1,
      (high, low) => (high === fromHigh && low < fromLow) || visit(this.#fifoAt(high, low)),
    );
  }

  listOf(priority: Int64): TaskList | undefined {
    if (this.#latest?.priority === priority) return this.#latest;
    const fifo = this.#fifos.get(priority);
    if (fifo !== undefined) this.#latest = fifo;
    return fifo;
  }

  /** Gives up the lists. This object must not be used again. */
  releaseLists(): TaskList[] {
    const lists = listsOf(this);
    for (const { priority } of lists) this.#fifos.delete(priority);
    this.#priorities.clear();
    return lists;
  }

  #fifoAt(high: number, low: number): TaskList {
    return must(this.listOf(int64Of(this.#sign * high, this.#sign * low)));
  }

  /** Returns the list for this priority, and creates it if needed. */
  #fifoFor(priority: Int64): TaskList {
    return this.listOf(priority) ?? this.#addList(new TaskList(priority, this.#fifos.heap));
  }

  #addList(fifo: TaskList): TaskList {
    const { priority } = fifo;
    this.#fifos.set(priority, fifo);
    const sign = this.#sign;
    this.#priorities.add(sign * highWordOf(priority), sign * lowWordOf(priority));
    this.#latest = fifo;
    return fifo;
  }
}
