/** Exponential back-off with a cap and jitter. */
import type { Random } from "../base/random.ts";
import { type Duration, durationMs } from "./duration.ts";
import { type NamesOf, optionsOf } from "./options.ts";
import { RetryLater } from "./retry-later.ts";

/** The retry back-off for failed tasks, sessions and workflow steps. */
export interface BackoffOptions {
  /** The delay before the second attempt. Default 1 s. */
  readonly first?: Duration;
  /** The maximum delay. Default 5 min. */
  readonly max?: Duration;
}

const backoffNames: NamesOf<BackoffOptions> = { first: true, max: true };

export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #random: Random;

  constructor(random: Random, firstMs: number, maxMs: number) {
    this.#random = random;
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
  }

  static of(random: Random, options: BackoffOptions | undefined): Backoff {
    const { first = "1s", max = "5m" } = optionsOf(options, backoffNames, "backoff");
    return new Backoff(random, durationMs(first, "backoff.first"), durationMs(max, "backoff.max"));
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
