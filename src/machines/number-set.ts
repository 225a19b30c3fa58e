/**
 * A sorted set of positive numbers. A lone number is stored inline, because there may be a million
 * such sets.
 */
import { assert } from "../base/assert.ts";
import type { CountedMap, HeapMeter } from "../state/heap-meter.ts";
import { SortedRows, sortedRowsBytes } from "./sorted-rows.ts";

/** Up to this size, a plain array uses several times less memory than `SortedRows`. */
const arrayMaxCount = 16;
const arrayBytes = 112;

/** The size of a set of at most one number. Its owner counts this, and the set counts the rest. */
export const numberSetBytes = 48;

/** The part of a set that a search in either direction needs. */
export type SortedNumbers = Pick<
  NumberSet,
  "size" | "nextAbove" | "previousBelow" | "countBetween"
>;

export class NumberSet {
  /** The only number in the set, or 0 if the set is empty or `#more` holds the numbers. */
  #only = 0;
  /** Holds the numbers once the set has grown beyond one. Reset when the set becomes empty. */
  #more: number[] | SortedRows | undefined;
  readonly #heap: HeapMeter;

  constructor(heap: HeapMeter) {
    this.#heap = heap;
  }

  get size(): number {
    const more = this.#more;
    if (more === undefined) return this.#only === 0 ? 0 : 1;
    return Array.isArray(more) ? more.length : more.size;
  }

  /** The lowest number, or 0 if the set is empty. */
  get first(): number {
    const more = this.#more;
    if (more === undefined) return this.#only;
    return Array.isArray(more) ? (more[0] as number) : more.first();
  }

  /** Adds a number, which must not be in the set yet. */
  add(number: number): void {
    const more = this.#more;
    if (more === undefined) {
      const only = this.#only;
      this.#only = only === 0 ? number : 0;
      if (only === 0) return;
      this.#more = only < number ? [only, number] : [number, only];
      this.#heap.bytes += arrayBytes;
    } else if (!Array.isArray(more)) more.add(number);
    else if (more.length < arrayMaxCount) {
      const before = more.findLastIndex((each) => each <= number);
      assert(before < 0 || more[before] !== number, "the number is already in the set");
      this.#more = more.toSpliced(before + 1, 0, number);
    } else {
      this.#more = new SortedRows(1, this.#heap);
      this.#heap.bytes += sortedRowsBytes - arrayBytes;
      for (const each of [...more, number]) this.#more.add(each);
    }
  }

  /** Removes a number, which must be in the set. */
  delete(number: number): void {
    const more = this.#more;
    if (more === undefined) this.#only = 0;
    else if (!Array.isArray(more)) more.delete(number);
    else if (more[0] === number) more.shift();
    else {
      const at = more.indexOf(number);
      assert(at >= 0, "the number to delete is not in the set");
      more.splice(at, 1);
    }
    if (more === undefined || this.size > 0) return;
    this.#more = undefined;
    this.#heap.bytes -= Array.isArray(more) ? arrayBytes : sortedRowsBytes;
  }

  copy(): NumberSet {
    const more = this.#more;
    const copy = new NumberSet(this.#heap);
    copy.#only = this.#only;
    if (more === undefined) return copy;
    copy.#more = Array.isArray(more) ? [...more] : more.copy();
    this.#heap.bytes += Array.isArray(more) ? arrayBytes : sortedRowsBytes;
    return copy;
  }

  clear(): void {
    const more = this.#more;
    this.#only = 0;
    this.#more = undefined;
    if (more === undefined) return;
    if (!Array.isArray(more)) more.clear();
    this.#heap.bytes -= Array.isArray(more) ? arrayBytes : sortedRowsBytes;
  }

  /**
   * Visits the numbers above `after` in ascending order until `visit` returns false. Returns true
   * if it reached the end. The set must not change during the iteration.
   */
  each(after: number, visit: (number: number) => boolean): boolean {
    const more = this.#more;
    if (more === undefined) return this.#only <= after || visit(this.#only);
    if (!Array.isArray(more)) return more.each(after, visit);
    return more.every((number) => number <= after || visit(number));
  }

  /** Returns the lowest number above `after`, or Infinity if there is none. */
  nextAbove(after: number): number {
    const more = this.#more;
    if (more === undefined) return this.#only > after ? this.#only : Infinity;
    if (!Array.isArray(more)) return more.above(after);
    return more.find((number) => number > after) ?? Infinity;
  }

  /** Returns the highest number below `before`, or 0 if there is none. */
  previousBelow(before: number): number {
    const more = this.#more;
    if (more === undefined) return this.#only < before ? this.#only : 0;
    if (!Array.isArray(more)) return more.below(before);
    return more.findLast((number) => number < before) ?? 0;
  }

  /** Counts the numbers above `after`, up to `max`. */
  countBetween(after: number, max: number): number {
    const more = this.#more ?? [this.#only];
    if (!Array.isArray(more)) return more.countBetween(after, max);
    return more.filter((number) => number > after && number <= max).length;
  }

  /** Returns the lowest of the `count` highest numbers, or 0 if the set has fewer. */
  nthHighest(count: number): number {
    const more = this.#more;
    if (more === undefined) return count === 1 ? this.#only : 0;
    return Array.isArray(more) ? (more.at(-count) ?? 0) : more.nthLast(count);
  }

  /** Returns up to `maxCount` of the lowest numbers. */
  lowest(maxCount: number): number[] {
    const numbers: number[] = [];
    if (maxCount > 0) this.each(0, (number) => numbers.push(number) < maxCount);
    return numbers;
  }
}

/** Adds a number to the set under `key`, or deletes it. The map keeps no empty set. */
export function changeSet(
  sets: CountedMap<number, NumberSet>,
  key: number,
  change: "add" | "delete",
  number: number,
): void {
  const set = sets.get(key) ?? new NumberSet(sets.heap);
  set[change](number);
  if (set.size > 0) sets.set(key, set);
  else sets.delete(key);
}
