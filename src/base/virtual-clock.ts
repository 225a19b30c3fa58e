/**
 * A manual clock for tests of programs that use Truba. Hours of delays, leases, expiries and
 * repeats pass instantly, and nothing falls due by accident.
 *
 *     const clock = new VirtualClock();
 *     await using db = await open({ memory: true, clock });
 *     ...
 *     await clock.advance(3_600_000);
 */
import { assert } from "./assert.ts";
import type { Clock, Timer } from "./clock.ts";

interface PendingTimer {
  readonly at: number;
  readonly order: number;
  readonly task: () => void;
}

/** After so many idle turns of the event loop, all work counts as finished. */
const quietTurns = 3;

/** A clock for tests, which moves by {@link VirtualClock.advance} only. */
export class VirtualClock implements Clock {
  readonly #startMs: number;
  #elapsedMs = 0;
  #shiftMs = 0;
  #order = 0;
  #soon = 0;
  readonly #timers = new Set<PendingTimer>();

  /** `startMs`: the initial wall time, in milliseconds since 1970. */
  constructor(startMs = Date.UTC(2026, 0, 1)) {
    this.#startMs = startMs;
  }

  /** The wall time, in milliseconds since 1970. */
  wallMs(): number {
    return Math.floor(this.#startMs + this.#shiftMs + this.#elapsedMs);
  }

  /** Milliseconds by which it was advanced so far. */
  monotonicMs(): number {
    return this.#elapsedMs;
  }

  /** Runs `task` once when it has been advanced so far. */
  after(delayMs: number, task: () => void): Timer {
    const waiting = { at: this.#elapsedMs + Math.max(0, delayMs), order: this.#order++, task };
    this.#timers.add(waiting);
    return { cancel: () => this.#timers.delete(waiting) };
  }

  /** Runs `task` one turn of the event loop later, whatever the time. */
  soon(task: () => void): void {
    this.#soon++;
    setImmediate(() => {
      this.#soon--;
      task();
    });
  }

  /** Advances by `ms`. Runs each due timer at its time, and waits for the work that it starts. */
  async advance(ms: number): Promise<void> {
    assert(ms >= 0, "time does not go back");
    const end = this.#elapsedMs + ms;
    await this.#rest();
    for (let next = this.#first(end); next !== undefined; next = this.#first(end)) {
      this.#elapsedMs = Math.max(this.#elapsedMs, next.at);
      this.#timers.delete(next);
      next.task();
      await this.#rest();
    }
    this.#elapsedMs = end;
    await this.#rest();
  }

  /** Shifts only the wall time, as sleep or a clock change does. Nothing runs until `advance`. */
  shiftWall(ms: number): void {
    this.#shiftMs += ms;
  }

  #first(end: number): PendingTimer | undefined {
    let first: PendingTimer | undefined;
    for (const each of this.#timers) {
      if (each.at > end) continue;
      if (
        first === undefined ||
        each.at < first.at ||
        (each.at === first.at && each.order < first.order)
      )
        first = each;
    }
    return first;
  }

  async #rest(): Promise<void> {
    for (let quiet = 0; quiet < quietTurns; quiet = this.#soon === 0 ? quiet + 1 : 0)
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
  }
}
