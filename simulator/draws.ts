/** Random choices for simulations and tests. */
import { must } from "../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../src/base/random.ts";

export function pick<T>(random: Random, from: readonly T[]): T {
  return must(from[randomBelow(random, from.length)], "there is something to pick from");
}

/** 0 in one of three runs, else up to `max`. */
export function share(random: Random, max: number): number {
  return chance(random, 1 / 3) ? 0 : (max * (1 + randomBelow(random, 100))) / 100;
}
