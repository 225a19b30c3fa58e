/** Event loop delay, measured by a libuv timer. In INFO it shows whether checkpoints block. */
import { monitorEventLoopDelay } from "node:perf_hooks";

const resolutionMs = 10;

/** Delays in ms, excluding the timer's own interval. */
export interface EventLoopDelays {
  readonly p99Ms: number;
  readonly maxMs: number;
}

export class EventLoopDelay {
  readonly #histogram = monitorEventLoopDelay({ resolution: resolutionMs });

  start(): void {
    this.#histogram.enable();
  }

  stop(): void {
    this.#histogram.disable();
  }

  /** Delays since the start or the last call. */
  take(): EventLoopDelays {
    const histogram = this.#histogram;
    const delays = {
      p99Ms: beyondInterval(histogram.count === 0 ? 0 : histogram.percentile(99)),
      maxMs: beyondInterval(histogram.count === 0 ? 0 : histogram.max),
    };
    histogram.reset();
    return delays;
  }
}

function beyondInterval(nanoseconds: number): number {
  return Math.max(0, nanoseconds / 1e6 - resolutionMs);
}
