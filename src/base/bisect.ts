/** Binary search. */
import { must } from "./assert.ts";

/** Counts the leading items that pass `test`. All passing items must precede all failing ones. */
export function prefixLength<T>(items: readonly T[], test: (item: T) => boolean): number {
  let from = 0;
  let to = items.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (test(must(items[middle]))) from = middle + 1;
    else to = middle;
  }
  return from;
}
