/**
 * The pace of streaming runs. They share one timer, because a timer for each value would take an
 * eighth of the thread that is being measured.
 */
import { must } from "../../../src/base/assert.ts";

const everyMs = 50;

export class Ticker {
  /** The listeners of each millisecond of the period. */
  readonly #phases = Array.from({ length: everyMs }, () => new Set<(dueMs: number) => void>());
  #count = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Calls `tick` 20 times a second, until it returns false. A late call is never skipped. */
  async repeat(tick: (dueMs: number) => boolean): Promise<void> {
    const phase = must(this.#phases[Math.floor(Math.random() * everyMs)]);
    if (this.#count++ === 0) this.#start();
    await new Promise<void>((resolve) => {
      phase.add(function listener(dueMs) {
        if (tick(dueMs)) return;
        phase.delete(listener);
        resolve();
      });
    });
    if (--this.#count === 0) clearInterval(this.#timer);
  }

  #start(): void {
    let dueMs = Math.ceil(performance.now());
    this.#timer = setInterval(() => {
      for (const nowMs = performance.now(); dueMs <= nowMs; dueMs++)
        for (const listener of must(this.#phases[dueMs % everyMs])) listener(dueMs);
    }, 1);
  }
}
