/** Exponential back-off with a cap and jitter. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { present } from "../base/present.ts";
import type { Random } from "../base/random.ts";
import { shown } from "../base/shown-value.ts";
import { type BackoffRange, backoffDelayMs, backoffRange } from "../base/time/backoff-range.ts";
import { type Duration, optionalMs } from "./duration.ts";
import { type NamesOf, optionsOf } from "./options.ts";
import { RetryLater } from "./retry-later.ts";
import { backoffCounterparts, counterparts } from "./counterparts.ts";

/** The retry back-off for failed tasks, sessions and workflow steps. */
export interface BackoffOptions {
  /** The delay before the second attempt. Default 1 s. */
  readonly first?: Duration | undefined;
  /** The limit of every delay. Default 5 min, or 16 times `first` if `first` is above 5 min. */
  readonly max?: Duration | undefined;
}

const backoffNames: NamesOf<BackoffOptions> = {
  first: true,
  max: true,
  [counterparts]: backoffCounterparts,
};

export class Backoff {
  readonly #range: BackoffRange;
  readonly #random: Random;

  constructor(random: Random, firstMs: number, maxMs?: number) {
    this.#random = random;
    this.#range = backoffRange(firstMs, maxMs);
  }

  /** A `max` below `first` is not refused, since that would fail the runs of deployed code. */
  static of(random: Random, options: BackoffOptions | undefined): Backoff {
    const { firstMs = limits.backoffDefaultFirstMs, maxMs } = backoffGiven(options);
    return new Backoff(random, firstMs, maxMs);
  }

  /**
   * The delay after `attempts` failures (1 or more): 50 to 100 % of the doubled time, unless the
   * last `failure` asks for another. A task may bring its own `range`.
   */
  delayMs(attempts: number, failure?: unknown, range = this.#range): number {
    if (failure instanceof RetryLater) return failure.delayMs;
    return backoffDelayMs(range, attempts, this.#random.u32() / 0x1_0000_0000);
  }
}

/** The given times, without defaults. Throws TrubaError BADVALUE. */
export function backoffGiven(options: BackoffOptions | undefined): Partial<BackoffRange> {
  if (typeof options === "number" || typeof options === "string") {
    const time = shown(options);
    throw new TrubaError(
      "BADVALUE",
      `backoff is ${time}; it must be an object, such as { first: ${time} }`,
    );
  }
  const { first, max } = optionsOf(options, backoffNames, "backoff");
  return present({
    firstMs: optionalMs(first, "backoff.first"),
    maxMs: optionalMs(max, "backoff.max"),
  });
}
