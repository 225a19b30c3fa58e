/** One kind of work with its producer, its workers and its service, and the rules for its jobs. */
import { errorText } from "../../src/base/errors.ts";
import { Violation } from "../cluster/violation.ts";
import type { Flow, FlowName } from "./flows.ts";
import type { Job, Service } from "./service.ts";

export interface LoadPlan {
  readonly flow: FlowName;
  readonly payloadBytes: number;
  readonly jobsPerSecond: number;
  readonly concurrency: number;
  /** How long a call of the service takes during the outage. */
  readonly latencyMs: number;
  /** `undefined` for the default. */
  readonly attempts: number | undefined;
}

const fullCodes = new Set(["MEMORYFULL", "DISKFULL"]);
/** A kill or a full member explains these. */
const passingCodes = new Set([
  "UNKNOWNOUTCOME",
  "NOCONNECTION",
  "NOQUORUM",
  "LOADING",
  "OVERLOADED",
]);

export class Load {
  readonly name: string;
  readonly plan: LoadPlan;
  readonly flow: Flow;
  readonly service: Service;
  /** The codes that its producer has got. */
  readonly refusals = new Set<string>();

  constructor({ name, plan, flow, service }: Pick<Load, "name" | "plan" | "flow" | "service">) {
    this.name = name;
    this.plan = plan;
    this.flow = flow;
    this.service = service;
  }

  /** Resolves with whether all jobs were accepted. */
  async produce(count: number): Promise<boolean> {
    const { batchCount } = this.flow;
    const batches: Promise<boolean>[] = [];
    for (let left = count; left > 0; left -= batchCount)
      batches.push(this.#add(Math.min(left, batchCount)));
    return (await Promise.all(batches)).every(Boolean);
  }

  /** Checks the jobs once none is open. Throws Violation. */
  check(deadNumbers: readonly number[]): void {
    const dead = new Set(deadNumbers.map((number) => this.service.job(number)));
    const { attempts } = this.flow;
    const lostAttempts = (job: Job): number => (dead.has(job) ? attempts - job.failures : 0);
    // The kill may cost one attempt of each job that a worker holds or has prefetched.
    const heldCount = 2 * this.plan.concurrency;
    this.#limit(
      0,
      "are neither done nor dead",
      (job) => job.answer === "accepted" && !job.isFinished && !dead.has(job),
    );
    this.#limit(
      0,
      "were refused, but ran",
      (job) => job.answer === "refused" && job.failures + job.successes > 0,
    );
    this.#limit(0, `are dead long before ${attempts} attempts`, (job) => lostAttempts(job) > 1);
    this.#limit(heldCount, `are dead before ${attempts} attempts`, (job) => lostAttempts(job) > 0);
    this.#limit(heldCount, "have succeeded more than once", (job) => job.successes > 1);
  }

  #limit(maxCount: number, text: string, matches: (job: Job) => boolean): void {
    const { jobs } = this.service;
    const found = jobs.filter(matches);
    if (found.length <= maxCount) return;
    const example = `${jobs.findIndex(matches)}: ${JSON.stringify(found[0])}`;
    throw new Violation(-1, `P8: ${found.length} jobs of ${this.name} ${text}, such as ${example}`);
  }

  async #add(count: number): Promise<boolean> {
    const numbers = Array.from({ length: count }, () => this.service.add());
    const answer = await this.flow
      .add(numbers.map((number) => String(number).padEnd(this.plan.payloadBytes, "~")))
      .then(
        () => "accepted" as const,
        (error: unknown) => this.#answerOf(error),
      );
    for (const number of numbers) this.service.job(number).answer = answer;
    return answer === "accepted";
  }

  #answerOf(error: unknown): Job["answer"] {
    const code = codeOf(error) ?? "";
    this.refusals.add(code);
    if (fullCodes.has(code)) return "refused";
    if (passingCodes.has(code)) return "unknown";
    throw new Violation(-1, `the producer of ${this.name} gets ${code}: ${errorText(error)}`);
  }
}

/** The built package has its own class TrubaError. */
export function codeOf(error: unknown): string | undefined {
  return error instanceof Error && "code" in error ? String(error.code) : undefined;
}
