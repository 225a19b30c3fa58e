/** Measures of duration that a busy machine does not inflate. */
import { loadFactor } from "../../scripts/checks/load.mjs";
import { processStallMs } from "../../src/base/time/clock.ts";

const tickMs = 10;

/** The processor time of synchronous work, in milliseconds. For work without steps to count. */
export function cpuMsOf(work: () => void): number {
  const before = process.cpuUsage();
  work();
  return process.cpuUsage(before).user / 1_000;
}

/**
 * Counts the ticks of a 10 ms timer until `work` settles. A stall of any length adds one tick, so a
 * busy machine lowers the count, and only real waiting raises it.
 */
export async function ticksDuring(work: () => PromiseLike<unknown>): Promise<number> {
  let ticks = 0;
  using _ = setInterval(() => ticks++, tickMs);
  await work();
  return ticks;
}

/**
 * A time limit that a busy machine does not use up. It counts ticks, so a stall of any length
 * counts once. While processes compete for the cores, a tick counts less, because the awaited work
 * gets only a share of a core. It does not keep the process alive. `using` cancels it.
 */
export class Deadline implements Disposable {
  readonly #controller = new AbortController();
  /** Aborts when the time is over. */
  readonly signal = this.#controller.signal;
  /** The time that has counted so far. */
  countedMs = 0;
  readonly #timer: NodeJS.Timeout;

  constructor(maxMs: number, onExpiry?: () => void) {
    this.#timer = setInterval(() => {
      this.countedMs += tickMs / loadFactor();
      if (this.countedMs < maxMs) return;
      clearInterval(this.#timer);
      this.#controller.abort(new Error(`waited in vain for ${maxMs} ms`));
      onExpiry?.();
    }, tickMs).unref();
  }

  get isOver(): boolean {
    return this.signal.aborted;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

/**
 * Runs a scenario in which real time must expire something. The product rightly forgives a process
 * that has stalled, so a failure counts only in a run without a stall, or in the fifth run.
 */
export async function withoutStall(scenario: () => Promise<void>): Promise<void> {
  for (let run = 1; ; run++) {
    let lastMs = performance.now();
    let longestMs = 0;
    const measure = (): number => {
      const nowMs = performance.now();
      longestMs = Math.max(longestMs, nowMs - lastMs);
      lastMs = nowMs;
      return longestMs;
    };
    using _ = setInterval(measure, tickMs).unref();
    try {
      return await scenario();
    } catch (error) {
      if (measure() <= processStallMs || run === 5) throw error;
    }
  }
}
