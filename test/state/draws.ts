/** Random values for tests, generated from one seed that a failure reports. */
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { labelled } from "../support/labelled.ts";

export class Draws {
  readonly seed: number;
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.seed = seed;
    this.#random = new SeededRandom(seed);
  }

  /** A whole number from 0 to `limit` - 1. */
  below(limit: number): number {
    return this.#random.u32() % limit;
  }

  /** Returns true with probability 1 / `times`. */
  oneIn(times: number): boolean {
    return this.below(times) === 0;
  }

  pick<T>(from: readonly T[]): T {
    return must(from[this.below(from.length)]);
  }

  bytes(count: number): Buffer {
    return Buffer.from(Array.from({ length: count }, () => this.below(256)));
  }
}

/** Runs `body` for `count` seeds, and adds the seed to the message of a failure. */
export function forSeeds(from: number, count: number, body: (draws: Draws) => void): void {
  for (let seed = from; seed < from + count; seed++) {
    try {
      body(new Draws(seed));
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, {
        cause: error,
      });
    }
  }
}

/** Like {@link forSeeds}, but awaits each seed before starting the next. */
export async function forSeedsAsync(
  from: number,
  count: number,
  body: (draws: Draws) => Promise<void>,
): Promise<void> {
  for (let seed = from; seed < from + count; seed++)
    await labelled(`seed ${seed}`, body(new Draws(seed)));
}
