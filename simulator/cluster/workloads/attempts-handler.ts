/**
 * The handler for `--attempts` runs, which also tracks each job. Poison jobs fail on every attempt
 * and other jobs never fail, but the handler is throttled and has outages.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import type { Endpoint, Reply } from "../../../src/delivery/endpoint.ts";
import { pick } from "../../draws.ts";

/** `slow` jobs outlast the grace period of a stopping node. `late` ones get 504 from a proxy. */
export type Nature = "good" | "slow" | "throws" | "hangs" | "late" | "unavailable";

export const graceMs = 500;
export const timeoutMs = 3_000;
const slowMs = 1_500;
const windowMs = 1_000;

export interface Job {
  readonly id: number;
  readonly nature: Nature;
  readonly enteredMs: number;
  isDone: boolean;
  /** The highest attempt that was posted. */
  attempt?: number;
  /** How often a handler has begun to work on it. */
  startsCount: number;
}

export function isPoison({ nature }: Job): boolean {
  return nature !== "good" && nature !== "slow";
}

type Outcome = Pick<Reply, "status" | "retryAfter"> | "refused" | "hangs";

export class AttemptsHandler {
  readonly jobs: Job[] = [];
  /** The end of the current or most recent outage. */
  downUntilMs = 0;
  readonly #time: Clock;
  readonly #random: Random;
  readonly #retryAfter: string | undefined;
  readonly #perWindow: number;
  #window = { number: 0, count: 0 };
  #outage: Outcome = "refused";

  constructor(time: Clock, random: Random) {
    this.#time = time;
    this.#random = random;
    this.#retryAfter = chance(random, 0.5) ? String(windowMs / 1_000) : undefined;
    this.#perWindow = pick(random, [8, 15, Infinity]);
  }

  /** A proxy's status uses up an only attempt, so such jobs meet only refused connections. */
  beginOutage(hasOneAttempt: boolean): void {
    const statuses = hasOneAttempt ? [] : [410, 502, 503].map((status) => ({ status }));
    this.#outage = pick<Outcome>(this.#random, ["refused", "refused", ...statuses]);
    this.downUntilMs = this.#time.monotonicMs() + 1_000 + randomBelow(this.#random, 8_000);
  }

  jobOf(text: string): Job {
    const job = this.jobs[Number(text)];
    if (job === undefined) throw new Error(`there is no job ${text}`);
    return job;
  }

  /** Runs a job as a library worker would. Outages do not affect workers. */
  async work(clock: Clock, text: string): Promise<void> {
    const job = this.jobOf(text);
    job.startsCount++;
    await new Promise<void>((resolve) => clock.after(this.#workMs(job), resolve));
    if (isPoison(job)) throw new Error(`job ${job.id} is poison`);
    job.isDone = true;
  }

  /** The handler's endpoint for a process with this clock. */
  endpoint(clock: Clock): Endpoint {
    const post: Endpoint["post"] = ({ body }, signal) =>
      new Promise((resolve, reject) => {
        const job = this.jobOf(/"text":"(\d+)"/.exec(body.toString())?.[1] ?? "");
        const outcome = this.#outcome(job);
        signal.addEventListener("abort", () => reject(signal.reason as Error));
        const { attempt } = (JSON.parse(body.toString()) as { data: { attempt: number } }).data;
        job.attempt = Math.max(job.attempt ?? 0, attempt);
        if (outcome === "hangs") return;
        const isWork = outcome !== "refused" && outcome.status === 200;
        if (isWork) job.startsCount++;
        clock.after(isWork ? this.#workMs(job) : 2, () => {
          job.isDone ||= isWork;
          if (outcome !== "refused") resolve({ ...outcome, body: Buffer.from('{"delete":true}') });
          else reject(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
        });
      });
    return { post, close() {} };
  }

  #outcome({ nature }: Job): Outcome {
    const nowMs = this.#time.monotonicMs();
    if (nowMs < this.downUntilMs) return this.#outage;
    const number = Math.floor(nowMs / windowMs);
    if (number !== this.#window.number) this.#window = { number, count: 0 };
    if (++this.#window.count > this.#perWindow)
      return { status: 429, retryAfter: this.#retryAfter };
    if (nature === "hangs") return "hangs";
    return { status: { good: 200, slow: 200, throws: 500, late: 504, unavailable: 503 }[nature] };
  }

  #workMs({ nature }: Job): number {
    return nature === "slow" ? slowMs : 1 + randomBelow(this.#random, 40);
  }
}
