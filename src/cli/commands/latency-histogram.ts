/** Latencies in milliseconds, counted in Node's histogram to three significant digits. */
import { createHistogram } from "node:perf_hooks";

export class LatencyHistogram {
  /** In microseconds. The histogram accepts only integers from 1. */
  readonly #us = createHistogram();

  get maxMs(): number {
    return this.#us.max / 1_000;
  }

  record(ms: number): void {
    this.#us.record(Math.max(1, Math.round(ms * 1_000)));
  }

  /** The latency at `fraction` (above 0, at most 1); 0 without samples. */
  percentileMs(fraction: number): number {
    return this.#us.percentile(fraction * 100) / 1_000;
  }
}
