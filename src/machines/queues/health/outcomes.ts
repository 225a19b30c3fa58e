/** How the latest deliveries of one queue have ended. Not replicated state. */
import { Histogram } from "../../../base/histogram.ts";
import { limits } from "../../../base/limits.ts";
import { truncated } from "../../../protocol/reason.ts";
import type { QueueError } from "../../../protocol/results/queue-results.ts";

/** The size of the object with its histograms and errors. */
export const outcomesBytes = 1_000;

const boundsSeconds = [0.01, 0.05, 0.25, 1, 2.5, 10, 30, 60, 300, 900, 3_600];
const errorsMaxCount = 4;
/** What remains of an error's weight at each failure, and of the longest run at each success. */
const errorDecay = 0.95;
const runDecay = 0.99;

interface WeightedError {
  /** The reason without its numbers, which are usually ids or times. */
  readonly kind: string;
  weight: number;
  latest: QueueError;
}

/** Indexed as in `counters.ts`. */
export interface Totals {
  readonly counts: [number, number, number, number];
  readonly times: readonly [Histogram, Histogram];
}

export class Outcomes {
  /** For the metrics: the work that this replica has applied as the leader. Times are in seconds. */
  readonly totals: Totals = {
    counts: [0, 0, 0, 0],
    times: [new Histogram(boundsSeconds), new Histogram(boundsSeconds)],
  };
  /** The last success or report of progress. */
  progressAtMs = 0;
  /** The last report of progress. */
  reportedAtMs = 0;
  /** When progress resumed after a stall. */
  steadySinceMs = 0;
  failedAtMs = 0;
  /** When a worker last returned a task that it had not handled. */
  returnedAtMs = 0;
  /** The longest of the latest successful runs. */
  longRunMs = 0;
  /** One bit for each of the latest deliveries, set if it failed. The lowest is the newest. */
  #failures = 0;
  #count = 0;
  #errors: WeightedError[] = [];

  /** Whether more than half of the latest deliveries have failed, and there were enough to tell. */
  get mostlyFail(): boolean {
    let failedCount = 0;
    for (let at = 0; at < this.#count; at++) failedCount += (this.#failures >>> at) & 1;
    return failedCount >= limits.failingMinCount && failedCount > this.#count / 2;
  }

  get lastFailed(): boolean {
    return (this.#failures & 1) === 1;
  }

  /** The most common reason of the latest failures, with its newest occurrence. */
  get commonError(): QueueError | undefined {
    return this.#errors[0]?.latest;
  }

  succeeded(runMs: number): void {
    this.#shift(0);
    this.longRunMs = Math.max(runMs, this.longRunMs * runDecay);
  }

  failed({ reason: whole, task, atMs }: QueueError): void {
    this.#shift(1);
    this.failedAtMs = atMs;
    const isLong = whole.length > limits.commonErrorMaxBytes / 3;
    const reason = isLong ? truncated(whole, limits.commonErrorMaxBytes) : whole;
    const kind = reason.replace(/\w*\d\w*/g, "#");
    const errors = this.#errors.filter(({ latest }) => atMs - latest.atMs < limits.recentPeriodMs);
    for (const error of errors) error.weight *= errorDecay;
    const known = errors.findIndex((error) => error.kind === kind);
    const weight = 1 + (errors[known]?.weight ?? 0);
    errors.splice(known < 0 ? errorsMaxCount - 1 : known, 1, {
      kind,
      weight,
      latest: { reason, task, atMs },
    });
    this.#errors = errors.sort((a, b) => b.weight - a.weight);
  }

  #shift(bit: 0 | 1): void {
    this.#failures = (this.#failures << 1) | bit;
    this.#count = Math.min(this.#count + 1, limits.failingWindowCount);
  }
}
