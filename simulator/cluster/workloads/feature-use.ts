/**
 * Which features a run's clients use. A fault of an unused feature is hidden while every run uses
 * everything, so some runs switch features off, from the start or halfway.
 */
import { type Random, chance } from "../../../src/base/random.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { pick } from "../../draws.ts";

const features = ["records", "queues", "sessions", "schedules", "documents"] as const;
type Feature = (typeof features)[number];

/** The share of runs that switch features off. */
const share = 1 / 3;

export class FeatureUse {
  readonly #clock: Clock;
  /** When each feature is switched off, on the monotonic clock. */
  readonly #endsMs = new Map<Feature, number>();

  /** `random` is a separate generator, so that the seed's other draws stay the same. */
  constructor(random: Random, clock: Clock, runMs: number) {
    this.#clock = clock;
    if (!chance(random, share)) return;
    const kept = pick(random, features);
    for (const feature of features) {
      const endMs = pick(random, [0, runMs / 2, Infinity]);
      if (feature !== kept && endMs < Infinity) this.#endsMs.set(feature, endMs);
    }
  }

  isOn(feature: Feature): boolean {
    return this.#clock.monotonicMs() < (this.#endsMs.get(feature) ?? Infinity);
  }

  toString(): string {
    const ends = [...this.#endsMs].map(([feature, endMs]) => `${feature} at ${endMs} ms`);
    return `features switched off: ${ends.join(", ") || "none"}`;
  }
}
