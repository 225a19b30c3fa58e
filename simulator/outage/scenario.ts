/**
 * An outage of the service behind the handlers, for simulated nodes and for real ones (P8).
 *
 *     fill      producers and failing workers run until new data is refused
 *     hold      they go on, and a node is killed; a healthy queue, purge and delete keep working
 *     drain     the service is back: each job ends as done, or as dead after its own attempts
 *     revive    one revive or retry finishes the dead jobs
 *     resume    new data is accepted, and the replicas agree
 */
import { errorText } from "../../src/base/errors.ts";
import type { Random } from "../../src/base/random.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";
import type { Truba } from "../../src/client/truba.ts";
import { Violation } from "../cluster/violation.ts";
import { type Library, flows } from "./flows.ts";
import { Load, type LoadPlan, codeOf } from "./load.ts";
import { Service } from "./service.ts";

export type Resource = "memory" | "disk";

/** The measurements of one node. */
export interface Gauges {
  /** As the metric `truba_memory_fill_ratio`. */
  readonly fillRatio: number;
  readonly freeBytes: number;
  /** Whether it is at the limit of the scenario's resource. */
  readonly isFull: boolean;
}

/** The nodes under test, and a client of them. */
export interface Site {
  readonly library: Library;
  readonly db: Truba;
  readonly clock: Clock;
  readonly random: Random;
  /** Measures the running nodes. Rejects if one has failed. */
  measure(): Promise<readonly Gauges[]>;
  /** Kills a node, and resolves when it runs again. */
  kill(): Promise<void>;
  /** Resolves once all nodes are healthy, and their replicas are equal. */
  checkReplicas(): Promise<void>;
  say(text: string): void;
}

export interface OutagePlan {
  readonly resource: Resource;
  readonly loads: readonly LoadPlan[];
  /** The part of the memory that other data takes, so that fewer jobs fill the rest. */
  readonly ballastRatio: number;
  /** After this time, other data helps to fill the memory. It stays until all jobs have ended. */
  readonly fillMs: number;
  /** How long results and finished runs are kept. */
  readonly keepMs: number;
  /** How long the outage goes on at the limit before the kill. Half as much follows it. */
  readonly holdMs: number;
  /** The longest that a phase may take. */
  readonly phaseMaxMs: number;
}

/** Results may use 105 %. The rest is for writes in flight, and for memory's growth in chunks. */
const fillMaxRatio = 1.2;
const stepMs = 250;
const healthyPlan: LoadPlan = {
  flow: "results",
  payloadBytes: 20,
  jobsPerSecond: 2,
  concurrency: 1,
  latencyMs: 500,
  attempts: undefined,
};

export class Outage {
  readonly counts = { jobs: 0, failures: 0, deadJobs: 0 };
  readonly extremes = { fillRatio: 0, freeBytes: Infinity };
  readonly #site: Site;
  readonly #plan: OutagePlan;
  readonly #loads: Load[] = [];
  /** The last error of Truba that each load's workers have reported. */
  readonly #workerErrors = new Map<string, string>();
  readonly #lateBallast: string[] = [];
  #gauges: readonly Gauges[] = [];
  #isProducing = true;

  constructor(site: Site, plan: OutagePlan) {
    this.#site = site;
    this.#plan = plan;
  }

  /** Rejects with Violation, or with the error of a call that must succeed. */
  async play(): Promise<void> {
    const healthy = await this.#prepare();
    await Promise.all([
      this.#outage(healthy).finally(() => (this.#isProducing = false)),
      ...this.#loads.map((load) => this.#keepProducing(load)),
    ]);
    this.counts.deadJobs = await this.#drain("the backlog has drained");
    for (const { flow } of this.#loads) await flow.revive();
    await this.#finish("the revived jobs have ended");
    for (const id of this.#lateBallast) await this.#site.db.workflows("ballast").remove(id);
    for (const load of this.#loads)
      await this.#until(`${load.name} accepts new jobs`, () => load.produce(1));
    await this.#finish("the new jobs have ended");
    await this.#site.checkReplicas();
    for (const { service } of this.#loads) {
      this.counts.jobs += service.jobs.filter(({ isFinished }) => isFinished).length;
      this.counts.failures += service.failures;
    }
  }

  /** Resolves with the healthy load. Its backlog outlasts the time in which pushes are refused. */
  async #prepare(): Promise<Load> {
    const { db } = this.#site;
    const { loads, ballastRatio, phaseMaxMs } = this.#plan;
    await db.queue("spare").create();
    await db.queue("spare").push("a task to purge");
    const healthy = await this.#start("healthy", healthyPlan);
    await healthy.produce(phaseMaxMs / healthyPlan.latencyMs);
    for (const plan of loads) (await this.#start(plan.flow, plan)).service.isDown = true;
    while (this.extremes.fillRatio < ballastRatio) {
      await this.#addBallast();
      await this.#measure();
    }
    return healthy;
  }

  /** Resolves with the id of a run, whose input stays in memory. */
  async #addBallast(): Promise<string> {
    return (await this.#site.db.workflows("ballast").start("~".repeat(100_000), { delay: "30d" }))
      .id;
  }

  async #start(name: string, plan: LoadPlan): Promise<Load> {
    const { library, db, clock, random } = this.#site;
    const { concurrency, attempts } = plan;
    const service = new Service(clock, random);
    service.latencyMs = plan.latencyMs;
    const onError = (error: unknown): void => {
      if (codeOf(error) !== undefined) this.#workerErrors.set(name, errorText(error).slice(0, 120));
    };
    const settings = { attempts, keepMs: this.#plan.keepMs, worker: { concurrency, onError } };
    const flow = await flows[plan.flow]({ library, db, name, service, ...settings });
    const load = new Load({ name, plan, flow, service });
    this.#loads.push(load);
    return load;
  }

  /** After a refusal, a producer tries a single job. */
  async #keepProducing(load: Load): Promise<void> {
    const count = Math.ceil((load.plan.jobsPerSecond * stepMs) / 1_000);
    let isAccepted = true;
    while (this.#isProducing) {
      isAccepted = await load.produce(isAccepted ? count : 1);
      await delay(this.#site.clock, stepMs);
    }
  }

  async #fill(): Promise<void> {
    const { clock } = this.#site;
    const { resource, fillMs } = this.#plan;
    const code = resource === "memory" ? "MEMORYFULL" : "DISKFULL";
    const lateMs = clock.monotonicMs() + fillMs;
    await this.#until(`the ${resource} is full`, async () => {
      try {
        if (resource === "memory" && clock.monotonicMs() > lateMs)
          this.#lateBallast.push(await this.#addBallast());
      } catch (error) {
        if (codeOf(error) !== code) throw error;
      }
      const isRefused = this.#loads.some(({ refusals }) => refusals.has(code));
      const fullCount = this.#gauges.filter(({ isFull }) => isFull).length;
      // Two nodes are the majority of a partition.
      return isRefused && fullCount >= Math.min(2, this.#gauges.length);
    });
  }

  async #outage(healthy: Load): Promise<void> {
    const { holdMs } = this.#plan;
    await this.#fill();
    await this.#hold(holdMs, healthy);
    await this.#site.kill();
    await this.#hold(holdMs / 2, healthy);
    const spare = this.#site.db.queue("spare");
    if ((await spare.purge()) !== 1 || !(await spare.delete()))
      throw this.#violation("a purge or a deletion has had no effect");
    if (this.#loads.every(({ service }) => service.failures === 0))
      throw this.#violation("no handler has failed");
    for (const { service } of this.#loads) {
      service.isDown = false;
      service.latencyMs = 0;
    }
    this.#site.say("the service is back");
    await this.#pass(1_000);
  }

  async #hold(ms: number, { service }: Load): Promise<void> {
    await this.#pass(ms);
    // This is more than its worker holds, so results must have been stored.
    const goal = service.successes + 4;
    const maxMs = this.#plan.phaseMaxMs / 4;
    await this.#until("the healthy queue goes on", () => service.successes >= goal, maxMs);
  }

  /** Waits until no job is open, and checks all jobs. Resolves with the number of dead ones. */
  async #drain(goal: string): Promise<number> {
    await this.#until(goal, async () => {
      for (const { flow, name } of this.#loads) {
        const open = await flow.open();
        if (open !== undefined) return `${name} has ${open}`;
      }
      return true;
    });
    let count = 0;
    for (const load of this.#loads) {
      const dead = await load.flow.dead();
      load.check(dead);
      count += dead.length;
    }
    return count;
  }

  async #finish(goal: string): Promise<void> {
    const count = await this.#drain(goal);
    if (count > 0) throw this.#violation(`${goal}, but ${count} are dead`);
  }

  /** `check` may return a text that says what is missing. */
  async #until(
    goal: string,
    check: () => boolean | Promise<boolean | string>,
    maxMs = this.#plan.phaseMaxMs,
  ): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += stepMs) {
      const found = await check();
      if (found === true) return this.#site.say(`${goal}: ${this.#state}`);
      if (waitedMs >= maxMs)
        throw this.#violation(
          `timed out waiting until ${goal}${found === false ? "" : `: ${found}`}`,
        );
      if (waitedMs > 0 && waitedMs % 10_000 === 0) this.#site.say(`waiting: ${this.#state}`);
      await this.#pass(stepMs);
    }
  }

  async #pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      await delay(this.#site.clock, stepMs);
      await this.#measure();
    }
  }

  async #measure(): Promise<void> {
    const { extremes } = this;
    this.#gauges = await this.#site.measure();
    for (const { fillRatio, freeBytes } of this.#gauges) {
      extremes.fillRatio = Math.max(extremes.fillRatio, fillRatio);
      extremes.freeBytes = Math.min(extremes.freeBytes, freeBytes);
    }
    if (extremes.fillRatio > fillMaxRatio) throw this.#violation("the data outgrows the memory");
  }

  get #state(): string {
    const nodes = this.#gauges.map(({ fillRatio, freeBytes }) =>
      this.#plan.resource === "memory"
        ? `${Math.round(100 * fillRatio)} % full`
        : `${Math.round(freeBytes / 1_024)} KiB free`,
    );
    const loads = this.#loads.map(({ name, service: { jobs, failures } }) => {
      const accepted = jobs.filter(({ answer }) => answer === "accepted");
      const done = accepted.filter(({ isFinished }) => isFinished);
      return `${name} ${done.length}/${accepted.length} done, ${failures} failures`;
    });
    return [nodes.join(", "), ...loads].join("; ");
  }

  #violation(text: string): Violation {
    const errors = [...this.#workerErrors].map(
      ([name, error]) => `\n  last error of ${name}: ${error}`,
    );
    return new Violation(-1, `P8: ${text}\n  ${this.#state}${errors.join("")}`);
  }
}
