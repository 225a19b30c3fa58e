/** Event loop delay, measured by one timer for all readers. In INFO it shows whether checkpoints block. */
import {
  createHistogram,
  type Histogram,
  performance,
  type RecordableHistogram,
} from "node:perf_hooks";

/** The timer's interval. It is longer in an idle process, where it causes nearly all wake-ups. */
const resolutionMs = 10;
const idleResolutionMs = 200;
/** The process is idle if its event loop has worked for less than `idleMaxMs` of `periodMs`. */
const periodMs = 1_000;
const idleMaxMs = 50;

/** Delays in ms, excluding the timer's own interval. */
export interface EventLoopDelays {
  readonly p99Ms: number;
  readonly maxMs: number;
}

class Sampler {
  readonly #histograms = new Set<RecordableHistogram>();
  #timer: NodeJS.Timeout | undefined;

  add(histogram: RecordableHistogram): void {
    this.#start(resolutionMs);
    this.#histograms.add(histogram);
  }

  delete(histogram: RecordableHistogram): void {
    this.#histograms.delete(histogram);
    if (this.#histograms.size === 0) clearInterval(this.#timer);
  }

  #start(intervalMs: number): void {
    let lastMs = performance.now();
    let since = performance.eventLoopUtilization();
    clearInterval(this.#timer);
    this.#timer = setInterval(() => {
      const nowMs = performance.now();
      const delayMs = Math.max(0, nowMs - lastMs - intervalMs);
      lastMs = nowMs;
      for (const each of this.#histograms) each.record(Math.round((resolutionMs + delayMs) * 1e6));
      const { active, idle } = performance.eventLoopUtilization(since);
      if (active < idleMaxMs && active + idle < periodMs) return;
      since = performance.eventLoopUtilization();
      const nextMs = active < idleMaxMs ? idleResolutionMs : resolutionMs;
      if (nextMs !== intervalMs) this.#start(nextMs);
    }, intervalMs).unref();
  }
}

const sampler = new Sampler();

export class EventLoopDelay {
  /** In nanoseconds. Like that of Node's monitor, it includes {@link resolutionMs}. */
  readonly #histogram = createHistogram();

  start(): void {
    sampler.add(this.#histogram);
  }

  stop(): void {
    sampler.delete(this.#histogram);
  }

  /** Delays since the start or the last call. */
  take(): EventLoopDelays {
    return this.read((histogram) => ({
      p99Ms: beyondInterval(histogram.count === 0 ? 0 : histogram.percentile(99)),
      maxMs: beyondInterval(histogram.count === 0 ? 0 : histogram.max),
    }));
  }

  /** Like {@link take}, for other figures. */
  read<T>(summarize: (histogram: Histogram) => T): T {
    const summary = summarize(this.#histogram);
    this.#histogram.reset();
    return summary;
  }
}

function beyondInterval(nanoseconds: number): number {
  return Math.max(0, nanoseconds / 1e6 - resolutionMs);
}
