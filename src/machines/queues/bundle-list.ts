/**
 * The index of the bundles of one queue and priority. Their ranges of numbers never overlap, so the
 * heads are enough to find any bundled task.
 */
import type { HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet, type SortedNumbers } from "../number-set.ts";
import type { BundledTask, BundleRows } from "./rows/bundle-row.ts";

/** Its numbers are those of the bundled tasks, without the heads. */
export class BundleList implements SortedNumbers {
  size = 0;
  readonly #rows: BundleRows;
  readonly #heads: NumberSet;

  constructor(rows: BundleRows, heap: HeapMeter) {
    this.#heads = new NumberSet(heap);
    this.#rows = rows;
  }

  /** Adds the bundle at this address, or removes it. */
  index(bundle: number, sign: 1 | -1): void {
    this.#heads[sign > 0 ? "add" : "delete"](this.#rows.headOf(bundle));
    this.size += sign * this.#rows.countOf(bundle);
  }

  /** The address of the last bundle whose head is below `number`, or 0. */
  bundleBelow(number: number): number {
    return this.#rows.find(this.#heads.previousBelow(number));
  }

  find(number: number): BundledTask | undefined {
    const rows = this.#rows;
    const bundle = this.bundleBelow(number);
    if (bundle === 0 || rows.lastOf(bundle) < number) return undefined;
    const index = rows.countBelow(bundle, number);
    return rows.numberAt(bundle, index) === number ? rows.taskAt(bundle, index) : undefined;
  }

  nextAbove(after: number): number {
    const rows = this.#rows;
    const bundle = this.bundleBelow(after + 1);
    if (bundle !== 0 && rows.lastOf(bundle) > after)
      return rows.numberAt(bundle, rows.countBelow(bundle, after + 1));
    const head = this.#heads.nextAbove(after);
    return head === Infinity ? Infinity : rows.numberAt(rows.find(head), 0);
  }

  countBetween(after: number, max: number): number {
    const rows = this.#rows;
    let count = 0;
    this.#heads.each(Math.max(0, this.#heads.previousBelow(after + 1) - 1), (head) => {
      const bundle = rows.find(head);
      count += rows.countBelow(bundle, max + 1) - rows.countBelow(bundle, after + 1);
      return head < max;
    });
    return count;
  }

  previousBelow(before: number): number {
    const rows = this.#rows;
    const bundle = this.bundleBelow(before);
    if (bundle === 0) return 0;
    if (rows.lastOf(bundle) < before) return rows.lastOf(bundle);
    const count = rows.countBelow(bundle, before);
    return count > 0 ? rows.numberAt(bundle, count - 1) : this.previousBelow(rows.headOf(bundle));
  }
}
