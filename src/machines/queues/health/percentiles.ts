/** Estimates the p50 and p95 of durations in bounded memory. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Percentiles } from "../../../protocol/results/queue-results.ts";

export interface WeightedPercentiles extends Percentiles {
  /** The number of durations that they describe. */
  readonly count: number;
}

/** A uniform sample of durations. It holds all of them until it is full. */
export class DurationSample {
  readonly #values: number[] = [];
  #count = 0;

  add(ms: number): void {
    const count = ++this.#count;
    if (count <= limits.durationSampleMaxCount) return void this.#values.push(ms);
    // A hash of the count takes the place of a random number, so that all replicas agree.
    const hash = Math.imul(count, 0x9e37_79b1);
    const at = (Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b) >>> 1) % count;
    if (at < limits.durationSampleMaxCount) this.#values[at] = ms;
  }

  percentiles(): WeightedPercentiles | undefined {
    if (this.#count === 0) return undefined;
    const sorted = Uint32Array.from(this.#values).sort();
    const at = (share: number): number => must(sorted[Math.ceil(share * sorted.length) - 1]);
    return { count: this.#count, p50Ms: at(0.5), p95Ms: at(0.95) };
  }
}

/** The share of an interval's durations that are nearer to its p50 than to its p95, by rank. */
const nearMedianShare = (0.5 + 0.95) / 2;

/** Estimates the percentiles of several intervals. It is exact if each has one duration. */
export function mergedPercentiles(parts: readonly WeightedPercentiles[]): Percentiles | undefined {
  const points = parts
    .flatMap(({ count, p50Ms, p95Ms }) => [
      { ms: p50Ms, weight: count * nearMedianShare },
      { ms: p95Ms, weight: count * (1 - nearMedianShare) },
    ])
    .sort((a, b) => a.ms - b.ms);
  const total = parts.reduce((sum, { count }) => sum + count, 0);
  const at = (share: number): number => {
    let below = 0;
    return must(points.find(({ weight }) => (below += weight) >= share * total)).ms;
  };
  return total === 0 ? undefined : { p50Ms: at(0.5), p95Ms: at(0.95) };
}
