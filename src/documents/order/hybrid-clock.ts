/**
 * A node's hybrid logical clock (Kulkarni, Demirbas et al., "Logical Physical Clocks", 2014, figure
 * 5): wall time while that advances, otherwise a counter. All documents of a node share it.
 *
 * Invariant: `next()` is later than every stamp returned or observed before. A peer's fast clock
 * pulls ours forward; that is shown, never refused.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { Stamp } from "../vocabulary.ts";
import { stampMaxCounter, stampMaxMs } from "./stamp.ts";

export class HybridClock {
  readonly #clock: Clock;
  #ms: number;
  #counter: number;

  /** Nothing is issued at or before `floor`. */
  constructor(clock: Clock, floor: Stamp = { ms: 0, counter: 0 }) {
    this.#clock = clock;
    this.#ms = floor.ms;
    this.#counter = floor.counter;
  }

  /** The latest stamp returned or observed. Does not read the wall clock. */
  get last(): Stamp {
    return { ms: this.#ms, counter: this.#counter };
  }

  /** A stamp for a new transaction, behind all before. */
  next(): Stamp {
    const wallMs = this.#clock.wallMs();
    if (wallMs > this.#ms) {
      this.#ms = wallMs;
      this.#counter = 0;
    } else if (++this.#counter === stampMaxCounter) {
      this.#ms++;
      this.#counter = 0;
    }
    assert(this.#ms < stampMaxMs, "the hybrid clock has come to the end of its range, 2^48 ms");
    return { ms: this.#ms, counter: this.#counter };
  }

  /** A promise, as late as the wall clock allows: nothing is issued at or before it. */
  now(): Stamp {
    const wallMs = this.#clock.wallMs();
    if (wallMs > this.#ms) {
      this.#ms = wallMs;
      this.#counter = 0;
    }
    return { ms: this.#ms, counter: this.#counter };
  }

  /** All further stamps will be later than this. */
  observe(stamp: Stamp): void {
    if (stamp.ms > this.#ms) {
      this.#ms = stamp.ms;
      this.#counter = stamp.counter;
    } else if (stamp.ms === this.#ms && stamp.counter > this.#counter) {
      this.#counter = stamp.counter;
    }
  }
}
