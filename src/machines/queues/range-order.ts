/**
 * The delivery order of a range queue: an array with a {@link TaskList} for each priority in use.
 * Finding the next task takes a few steps, however wide the range is.
 */
import { assert, must } from "../../base/assert.ts";
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet } from "../number-set.ts";
import { BitTree } from "./bit-tree.ts";
import { differenceOf } from "./rows/int64.ts";
import { type Order, type OrderedTasks, TaskList, listsOf, taskListBytes } from "./order.ts";

const pageCount = 256;

interface Page {
  readonly lists: (TaskList | undefined)[];
  usedCount: number;
}

export class RangeOrder implements Order {
  readonly #lowestFirst: boolean;
  readonly #min: Int64;
  readonly #width: number;
  /** The task lists in ascending order of priority, split into pages. */
  readonly #pages: (Page | undefined)[];
  /** The page that last became empty, so that a short queue does not make one for each task. */
  #spare: Page | undefined;
  readonly #pageBytes: number;
  readonly #heap: HeapMeter;
  /** The indexes of the non-empty lists. */
  readonly #nonEmpty: BitTree;
  readonly numbers: NumberSet;
  readonly emptyBytes: number;

  constructor(
    order: QueueOrder,
    range: { readonly min: Int64; readonly max: Int64 },
    heap: HeapMeter,
    tasks?: OrderedTasks,
  ) {
    this.numbers = tasks?.numbers ?? new NumberSet(heap);
    this.#heap = heap;
    this.#lowestFirst = order === "lowest";
    this.#min = range.min;
    this.#width = differenceOf(range.max, range.min) + 1;
    this.#nonEmpty = new BitTree(this.#width);
    this.#pages = Array.from({ length: Math.ceil(this.#width / pageCount) });
    this.#pageBytes = 88 + 8 * Math.min(pageCount, this.#width);
    this.emptyBytes = 400 + 8 * this.#pages.length + this.#nonEmpty.memoryBytes + this.#pageBytes;
    for (const list of tasks?.lists ?? []) this.#addList(list);
  }

  add(priority: Int64, number: number): void {
    (this.listOf(priority) ?? this.#addList(new TaskList(priority, this.#heap))).add(number);
    this.numbers.add(number);
  }

  leave(priority: Int64, number: number): void {
    const place = differenceOf(priority, this.#min);
    const fifo = this.#fifoAt(place);
    fifo.delete(number);
    this.numbers.delete(number);
    if (fifo.size === 0) this.#removeList(place);
  }

  first(): number {
    const place = this.#next(-1);
    return place < 0 ? 0 : this.#fifoAt(place).first;
  }

  listOf(priority: Int64): TaskList | undefined {
    const place = differenceOf(priority, this.#min);
    return this.#pages[Math.floor(place / pageCount)]?.lists[place % pageCount];
  }

  each(visit: (fifo: TaskList) => boolean, from?: Int64): void {
    const first = from === undefined ? this.#next(-1) : differenceOf(from, this.#min);
    for (let place = first; place >= 0; place = this.#next(place))
      if (!visit(this.#fifoAt(place))) return;
  }

  release(): OrderedTasks {
    const lists = listsOf(this);
    for (const { priority } of lists) this.#removeList(differenceOf(priority, this.#min));
    return { numbers: this.numbers, lists };
  }

  #addList(list: TaskList): TaskList {
    const place = differenceOf(list.priority, this.#min);
    assert(place >= 0 && place < this.#width, "the priority is out of range");
    const page = (this.#pages[Math.floor(place / pageCount)] ??= this.#takePage());
    page.usedCount++;
    this.#nonEmpty.add(place);
    this.#heap.bytes += taskListBytes;
    return (page.lists[place % pageCount] = list);
  }

  #takePage(): Page {
    const spare = this.#spare;
    this.#spare = undefined;
    this.#heap.bytes += this.#pageBytes;
    return (
      spare ?? { lists: Array.from({ length: Math.min(pageCount, this.#width) }), usedCount: 0 }
    );
  }

  #removeList(place: number): void {
    const index = Math.floor(place / pageCount);
    const page = must(this.#pages[index]);
    page.lists[place % pageCount] = undefined;
    this.#nonEmpty.delete(place);
    this.#heap.bytes -= taskListBytes;
    if (--page.usedCount > 0) return;
    this.#pages[index] = undefined;
    this.#spare = page;
    this.#heap.bytes -= this.#pageBytes;
  }

  #fifoAt(place: number): TaskList {
    return must(this.#pages[Math.floor(place / pageCount)]?.lists[place % pageCount]);
  }

  /** Returns the next non-empty index after `place`, or -1 at the end. Pass -1 to start. */
  #next(place: number): number {
    if (this.#lowestFirst) return this.#nonEmpty.atLeast(place + 1);
    const from = place < 0 ? this.#width - 1 : place - 1;
    return from < 0 ? -1 : this.#nonEmpty.atMost(from);
  }
}
