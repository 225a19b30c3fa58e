/**
 * The delivery order of a range queue: an array with a {@link TaskList} for each priority, created
 * on first use. Finding the next task takes a few steps, however wide the range is.
 */
import { must } from "../../base/assert.ts";
import type { Int64, QueueOrder } from "../../protocol/requests.ts";
import { NumberSet } from "../number-set.ts";
import { BitTree } from "./bit-tree.ts";
import { differenceOf } from "./int64.ts";
import { type Order, TaskList } from "./order.ts";

const pageCount = 256;

export class RangeOrder implements Order {
  readonly #lowestFirst: boolean;
  readonly #min: Int64;
  readonly #width: number;
  /** The task lists in ascending order of priority, split into pages. */
  readonly #pages: (TaskList | undefined)[][] = [];
  /** The indexes of the non-empty lists. */
  readonly #nonEmpty: BitTree;
  readonly numbers = new NumberSet();

  constructor(order: QueueOrder, range: { readonly min: Int64; readonly max: Int64 }) {
    this.#lowestFirst = order === "lowest";
    this.#min = range.min;
    this.#width = differenceOf(range.max, range.min) + 1;
    this.#nonEmpty = new BitTree(this.#width);
    for (let i = 0; i < this.#width; i += pageCount) this.#pages.push([]);
  }

  add(priority: Int64, number: number): void {
    this.#fifoForAdding(priority).add(number);
    this.numbers.add(number);
  }

  leave(priority: Int64, number: number): void {
    const place = differenceOf(priority, this.#min);
    const fifo = this.#fifoAt(place);
    fifo.delete(number);
    this.numbers.delete(number);
    if (fifo.size === 0) this.#nonEmpty.delete(place);
  }

  first(): number {
    const place = this.#next(-1);
    return place < 0 ? 0 : this.#fifoAt(place).first;
  }

  listOf(priority: Int64): TaskList | undefined {
    const place = differenceOf(priority, this.#min);
    return this.#pages[Math.floor(place / pageCount)]?.[place % pageCount];
  }

  each(visit: (fifo: TaskList) => boolean, from?: Int64): void {
    const first = from === undefined ? this.#next(-1) : differenceOf(from, this.#min);
    for (let place = first; place >= 0; place = this.#next(place))
      if (!visit(this.#fifoAt(place))) return;
  }

  #fifoForAdding(priority: Int64): TaskList {
    const place = differenceOf(priority, this.#min);
    const page = must(this.#pages[Math.floor(place / pageCount)], "the priority is out of range");
    if (page.length === 0) for (let i = 0; i < pageCount; i++) page.push(undefined);
    let fifo = page[place % pageCount];
    if (fifo === undefined) {
      fifo = new TaskList(priority);
      page[place % pageCount] = fifo;
    }
    if (fifo.size === 0) this.#nonEmpty.add(place);
    return fifo;
  }

  #fifoAt(place: number): TaskList {
    return must(this.#pages[Math.floor(place / pageCount)]?.[place % pageCount]);
  }

  /** Returns the next non-empty index after `place`, or -1 at the end. Pass -1 to start. */
  #next(place: number): number {
    if (this.#lowestFirst) return this.#nonEmpty.atLeast(place + 1);
    const from = place < 0 ? this.#width - 1 : place - 1;
    return from < 0 ? -1 : this.#nonEmpty.atMost(from);
  }
}
