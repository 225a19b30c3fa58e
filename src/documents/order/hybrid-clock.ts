/**
 * A node's hybrid logical clock (Kulkarni, Demirbas et al., "Logical Physical Clocks", 2014, figure
 * 5): wall time while that advances, otherwise a counter. All documents of a node share it.
 *
 * Invariant: `next()` is later than every stamp returned or observed before. A peer's fast clock
 * pulls this one forward. The skew is reported, but the peer's stamps are never rejected.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { Stamp } from "../vocabulary.ts";
import { stampMaxCounter, stampMaxMs } from "./stamp.ts";

export class HybridClock {
  readonly #clock: Clock;
  #ms: number;
  #counter: number;

  /** No stamp is issued at or before `floor`. */
  constructor(clock: Clock, floor: Stamp = { ms: 0, counter: 0 }) {
    this.#clock = clock;
    this.#ms = floor.ms;
    this.#counter = floor.counter;
  }

  /** The latest stamp returned or observed. Does not read the wall clock. */
  get last(): Stamp {
    return { ms: this.#ms, counter: this.#counter };
  }

  /** Returns a stamp for a new transaction, later than all previous stamps. */
  next(): Stamp {
    const wallMs = this.#clock.wallMs();
    if (wallMs > this.#ms) {
      this.#ms = wallMs;
      this.#counter = 0;
    } else if (++this.#counter === stampMaxCounter) {
      this.#ms++;
      this.#counter = 0;
    }
    assert(this.#ms < stampMaxMs, "the hybrid clock has exceeded its range of 2^48 ms");
    return { ms: this.#ms, counter: this.#counter };
  }

  /** Advances to the wall clock and returns a promise: no stamp is issued at or before it. */
  now(): Stamp {
    const wallMs = this.#clock.wallMs();
    if (wallMs > this.#ms) {
      this.#ms = wallMs;
      this.#counter = 0;
    }
    return { ms: this.#ms, counter: this.#counter };
  }

  /** Ensures that all further stamps are later than `stamp`. */
  observe(stamp: Stamp): void {
    if (stamp.ms > this.#ms) {
      this.#ms = stamp.ms;
      this.#counter = stamp.counter;
    } else if (stamp.ms === this.#ms && stamp.counter > this.#counter) {
      this.#counter = stamp.counter;
    }
  }
}
