/** The service that handlers call. Its records are the scenario's evidence from outside Truba. */
import { must } from "../../src/base/assert.ts";
import { type Random, randomBelow, randomUuid } from "../../src/base/random.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";

/** A task, session or run. */
export interface Job {
  /** What its producer was told. */
  answer: "unknown" | "accepted" | "refused";
  failures: number;
  successes: number;
  /** Whether its handler or code has reached its end. */
  isFinished: boolean;
}

export class Service {
  /** By number. */
  readonly jobs: Job[] = [];
  failures = 0;
  successes = 0;
  isDown = false;
  /** Calls end at multiples of this time, which keeps the simulator's batches large. */
  latencyMs = 0;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Returns the new job's number. */
  add(): number {
    return this.jobs.push({ answer: "unknown", failures: 0, successes: 0, isFinished: false }) - 1;
  }

  job(number: number): Job {
    return must(this.jobs[number], `job ${number} was never produced`);
  }

  /** Resolves with the job's receipt. Rejects while the service is down. */
  async call(number: number): Promise<string> {
    const { latencyMs } = this;
    if (latencyMs > 0)
      await delay(this.#clock, latencyMs - (this.#clock.monotonicMs() % latencyMs));
    const outcome = this.isDown ? "failures" : "successes";
    this[outcome]++;
    this.job(number)[outcome]++;
    if (this.isDown) throw this.#errorFor(number);
    return receiptOf(number);
  }

  #errorFor(number: number): Error {
    const random = this.#random;
    const address = `10.0.${randomBelow(random, 4)}.${randomBelow(random, 250)}:443`;
    const texts = [
      `connect ECONNREFUSED ${address}`,
      `no response from ${address} after ${5_000 + randomBelow(random, 100)} ms`,
      `503 Service Unavailable: {"error":"no healthy upstream","request":"${randomUuid(random)}"}`,
    ];
    const cause = new Error(texts[randomBelow(random, texts.length)]);
    return new Error(`cannot charge order ${number} of customer${random.u32()}@example.org`, {
      cause,
    });
  }
}

export function receiptOf(number: number): string {
  return `the receipt of order ${number}`;
}
