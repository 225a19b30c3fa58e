/** Throughput and p99 in consecutive windows of time. */
import { percentile, spread } from "../measure.ts";

export interface Point {
  /** The window's end, from the start of the turn. */
  readonly seconds: number;
  readonly perSecond: number;
  readonly p99Ms: number;
}

export class Timeline {
  readonly points: Point[] = [];
  readonly #startMs: number;
  readonly #windowMs: number;
  #sinceMs: number;
  #done = 0;
  #latencies: number[] = [];

  constructor({ startMs, windowMs }: { startMs: number; windowMs: number }) {
    this.#startMs = startMs;
    this.#sinceMs = startMs;
    this.#windowMs = windowMs;
  }

  /**
   * Notes an answered request, and ends the window if it is over. A stall therefore makes a longer
   * window, not an empty one. `done` counts all work since the start.
   */
  answered({ sentMs, nowMs }: { sentMs: number; nowMs: number }, done: number): void {
    this.#latencies.push(nowMs - sentMs);
    if (nowMs - this.#sinceMs < this.#windowMs) return;
    this.points.push({
      seconds: (nowMs - this.#startMs) / 1_000,
      perSecond: ((done - this.#done) / (nowMs - this.#sinceMs)) * 1_000,
      p99Ms: percentile(Float64Array.from(this.#latencies).sort(), 0.99),
    });
    this.#done = done;
    this.#sinceMs = nowMs;
    this.#latencies = [];
  }
}

/** The rate of the slowest second, as a share of the median second's. */
export function slowestSecond(points: readonly Point[]): number {
  const rates: number[] = [];
  let [since, last, done] = [0, 0, 0];
  for (const { seconds, perSecond } of points) {
    done += perSecond * (seconds - last);
    last = seconds;
    if (seconds - since < 1) continue;
    rates.push(done / (seconds - since));
    [since, done] = [seconds, 0];
  }
  const { min, median } = spread(rates.length === 0 ? [1] : rates);
  return min / median;
}
