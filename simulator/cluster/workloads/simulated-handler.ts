/**
 * The handler of a simulated cluster. It is stateless: a session's records determine the next step.
 * Until healed, it sometimes goes down, hangs, fails, resets connections or sends invalid
 * responses.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { pick } from "../../draws.ts";

/** The `data` of a request. */
export type Posted =
  | { readonly task: number; readonly lease: number; readonly payload: { readonly text: string } }
  | {
      readonly session: string;
      readonly epoch: number;
      readonly attempt: number;
      readonly records: readonly { readonly text: string }[];
    };

export type Conduct = { readonly afterMs: number } & (
  | { readonly error: "ECONNREFUSED" | "ECONNRESET" }
  | { readonly status: number; readonly body: string; readonly storeMs?: number }
);

/** The kind's silence timeout and the queue's lease. Slow jobs exceed it on every attempt. */
export const holdMs = 1_500;
const slowMs = 2_000;
export const timeoutMs = 3_000;

const replacingStep = 2;
const lastStep = 4;
const nonsense = ["", "<html>", '{"delete":false}', '{"delete":true,"store":"1s"}', '{"append":1}'];

/** A record is `JOB STEP`; a payload is `JOB 0`. */
export function progressOf(posted: Posted): { job: number; step: number } {
  const last = "task" in posted ? posted.payload : posted.records.at(-1);
  const [job, step] = (last?.text ?? "").split(" ");
  return { job: Number(job), step: Number(step) };
}

/** The records of a session in which each step up to this one took effect once. */
export function recordsAt(job: number, step: number): string[] {
  const first = step < replacingStep ? 0 : replacingStep;
  return Array.from({ length: step - first + 1 }, (_, i) => `${job} ${first + i}`);
}

export class SimulatedHandler {
  /** Jobs that it has declared done. */
  readonly finished = new Set<number>();
  readonly #time: Clock;
  readonly #random: Random;
  #faultShare: number;
  #downUntilMs = 0;

  constructor(time: Clock, random: Random) {
    this.#time = time;
    this.#random = random;
    this.#faultShare = pick(random, [0.02, 0.1, 0.3]);
  }

  heal(): void {
    this.#faultShare = 0;
    this.#downUntilMs = 0;
  }

  answer(posted: Posted): Conduct {
    const random = this.#random;
    const nowMs = this.#time.monotonicMs();
    if (chance(random, this.#faultShare / 20))
      this.#downUntilMs = nowMs + randomBelow(random, 6_000);
    const afterMs = 1 + randomBelow(random, 40);
    if (nowMs < this.#downUntilMs) return { afterMs, error: "ECONNREFUSED" };
    if (!chance(random, this.#faultShare)) return this.#work(posted, afterMs);
    return pick<Conduct>(random, [
      { afterMs, error: "ECONNRESET" },
      { afterMs: 1e9, error: "ECONNRESET" },
      { afterMs, status: pick(random, [302, 404, 500, 503]), body: '{"delete":true}' },
      { afterMs, status: "task" in posted ? 500 : 200, body: pick(random, nonsense) },
      { afterMs, status: "task" in posted ? 500 : 202, body: "" },
    ]);
  }

  #work(posted: Posted, usualMs: number): Conduct {
    const { job, step } = progressOf(posted);
    const afterMs = job % 16 === 0 && step === 0 ? slowMs : usualMs;
    const says = (next: object) => ({ afterMs, status: 200, body: JSON.stringify(next) });
    if ("task" in posted || step === lastStep) {
      this.finished.add(job);
      return says({ delete: true });
    }
    if (posted.attempt === 1 && chance(this.#random, 0.2)) {
      const storeMs = randomBelow(this.#random, 3_000);
      return { ...says({ store: `${storeMs}ms` }), storeMs };
    }
    return says({ [step + 1 === replacingStep ? "replace" : "append"]: `${job} ${step + 1}` });
  }
}
