/**
 * A sorted set of positive numbers. A lone number is stored inline, because there may be a million
 * such sets.
 */
import { assert } from "../base/assert.ts";
import { SortedRows } from "./sorted-rows.ts";

/** Up to so many numbers a plain array is several times smaller than sorted rows. */
const fewMaxCount = 16;

export class NumberSet {
  /** While there is one number only; 0 = there is none, or there are more. */
  #only = 0;
  /** Never empty. */
  #more: number[] | SortedRows | undefined;

  get size(): number {
    const more = this.#more;
    if (more === undefined) return this.#only === 0 ? 0 : 1;
    return Array.isArray(more) ? more.length : more.size;
  }

  /** The lowest; 0: there is none. */
  get first(): number {
    const more = this.#more;
    if (more === undefined) return this.#only;
    return Array.isArray(more) ? (more[0] as number) : more.first();
  }

  /** Adds a number that is not there. */
  add(number: number): void {
    const more = this.#more;
    if (more === undefined) {
      const only = this.#only;
      this.#only = only === 0 ? number : 0;
      if (only !== 0) this.#more = only < number ? [only, number] : [number, only];
    } else if (!Array.isArray(more)) more.add(number);
    else if (more.length < fewMaxCount) {
      const before = more.findLastIndex((each) => each <= number);
      assert(before < 0 || more[before] !== number, "a number is there already");
      this.#more = more.toSpliced(before + 1, 0, number);
    } else {
      this.#more = new SortedRows(1);
      for (const each of [...more, number]) this.#more.add(each);
    }
  }

  /** Takes out a number, which must be there. */
  delete(number: number): void {
    const more = this.#more;
    if (more === undefined) this.#only = 0;
    else if (!Array.isArray(more)) more.delete(number);
    else if (more[0] === number) more.shift();
    else {
      const at = more.indexOf(number);
      assert(at >= 0, "a number that is taken out is not there");
      more.splice(at, 1);
    }
    if (this.size === 0) this.#more = undefined;
  }

  /**
   * Visits the numbers above `after` in ascending order until `visit` returns false. True if it
   * reached the end. The set must not change meanwhile.
   */
  each(after: number, visit: (number: number) => boolean): boolean {
    const more = this.#more;
    if (more === undefined) return this.#only <= after || visit(this.#only);
    if (!Array.isArray(more)) return more.each(after, visit);
    return more.every((number) => number <= after || visit(number));
  }

  /** The lowest above `after`; Infinity: there is none. */
  above(after: number): number {
    const more = this.#more;
    if (more === undefined) return this.#only > after ? this.#only : Infinity;
    if (!Array.isArray(more)) return more.above(after);
    return more.find((number) => number > after) ?? Infinity;
  }

  /** The highest below `before`; 0: there is none. */
  below(before: number): number {
    const more = this.#more;
    if (more === undefined) return this.#only < before ? this.#only : 0;
    if (!Array.isArray(more)) return more.below(before);
    return more.findLast((number) => number < before) ?? 0;
  }

  /** The lowest ones, at most `maxCount`. */
  lowest(maxCount: number): number[] {
    const numbers: number[] = [];
    if (maxCount > 0) this.each(0, (number) => numbers.push(number) < maxCount);
    return numbers;
  }
}
