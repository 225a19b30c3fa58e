/** Exponential back-off with a cap and jitter. */
import { limits } from "../base/limits.ts";
import type { Random } from "../base/random.ts";
import { type Duration, durationMs, optionalMs } from "./duration.ts";
import { type NamesOf, optionsOf } from "./options.ts";
import { RetryLater } from "./retry-later.ts";

/** The retry back-off for failed tasks, sessions and workflow steps. */
export interface BackoffOptions {
  /** The delay before the second attempt. Default 1 s. */
  readonly first?: Duration;
  /** The limit of every delay. Default 5 min, or 16 times `first` if `first` is above 5 min. */
  readonly max?: Duration;
}

const backoffNames: NamesOf<BackoffOptions> = { first: true, max: true };

export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #random: Random;

  constructor(random: Random, firstMs: number, maxMs = defaultMaxMs(firstMs)) {
    this.#random = random;
    this.#firstMs = firstMs;
    this.#maxMs = Math.min(maxMs, limits.delayMaxMs);
  }

  /** A `max` below `first` is not refused, since that would fail the runs of deployed code. */
  static of(random: Random, options: BackoffOptions | undefined): Backoff {
    const { first = "1s", max } = optionsOf(options, backoffNames, "backoff");
    return new Backoff(random, durationMs(first, "backoff.first"), optionalMs(max, "backoff.max"));
  }

  /**
   * The delay after `attempts` failures (1 or more): 50 to 100 % of the doubled time, unless the
   * last `failure` asks for another.
   */
  delayMs(attempts: number, failure?: unknown): number {
    if (failure instanceof RetryLater) return failure.delayMs;
    const full = Math.min(this.#maxMs, this.#firstMs * 2 ** Math.min(attempts - 1, 52));
    return Math.round(full * (0.5 + this.#random.u32() / 0x2_0000_0000));
  }
}

function defaultMaxMs(firstMs: number): number {
  return firstMs > limits.backoffDefaultMaxMs ? 16 * firstMs : limits.backoffDefaultMaxMs;
}
