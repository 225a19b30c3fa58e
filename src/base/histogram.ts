/** A histogram for Prometheus. An observation is two additions and a search, with no allocation. */
import { must } from "./assert.ts";

export class Histogram {
  /** Upper bounds, ascending. A value above the last adds only to `sum` and `count`. */
  readonly bounds: readonly number[];
  /** The count for each bucket, not cumulative: above the previous bound, up to this one. */
  readonly counts: number[];
  count = 0;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = bounds.map(() => 0);
  }

  observe(value: number): void {
    this.count++;
    this.sum += value;
    const { bounds, counts } = this;
    for (let i = 0; i < bounds.length; i++) {
      if (value > must(bounds[i])) continue;
      counts[i] = must(counts[i]) + 1;
      return;
    }
  }
}
