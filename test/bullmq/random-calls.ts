/** A scenario of random calls, which records all jobs after each of them. */
import type { Job, JobsOptions, Queue } from "bullmq";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { must } from "../../src/base/assert.ts";
import { chance, type Random, randomBelow } from "../../src/base/random.ts";
import { hourMs, nextMillisecond, type Scenario, type Stage, states } from "./stage.ts";

export function randomCalls({ seed, steps }: { seed: number; steps: number }): Scenario {
  return async (stage) => {
    const caller = new RandomCaller(stage, new SeededRandom(seed));
    for (let step = 1; step <= steps; step++) await caller.step(step);
  };
}

type Call = [description: string, call: () => Promise<unknown>];

class RandomCaller {
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #queue: Queue;
  /** What `add` has returned, including duplicates and jobs that are gone. */
  readonly #added: Job[] = [];
  /** For each active job's name, the function that ends its attempt. */
  readonly #active = new Map<string, (fails: boolean) => void>();
  #stored: Partial<Record<(typeof states)[number], Job[]>> = {};
  #named = 0;
  #started = 0;
  #ended = 0;
  /** After `obliterate`, BullMQ repeats generated ids and keeps some deduplication ids. */
  #obliterations = 0;

  constructor(stage: Stage, random: Random) {
    this.#stage = stage;
    this.#random = random;
    this.#queue = stage.queue();
  }

  async step(number: number): Promise<void> {
    let chosen: Call | undefined;
    while (chosen === undefined) chosen = this.#choose();
    await this.#stage.outcome(`step ${number}: ${chosen[0]}`, chosen[1]);
    const queue = this.#queue;
    const lists = states.map(async (state) => {
      const jobs = await queue.getJobs(state);
      return [state, jobs.toSorted((a, b) => a.data - b.data)] as const;
    });
    const summary = await Promise.all([queue.getJobCounts(), queue.isPaused(), nextMillisecond()]);
    this.#stored = Object.fromEntries(await Promise.all(lists));
    this.#stage.see("then", [summary, this.#stored]);
  }

  #choose(): Call | undefined {
    const queue = this.#queue;
    const weighted: [number, () => Call | undefined][] = [
      [20, () => this.#add()],
      [8, () => this.#addBulk()],
      [16, () => this.#start()],
      [40, () => this.#end()],
      [5, () => this.#onJob("remove", this.#pick(states))],
      [6, () => this.#onJob("retry", "failed")],
      [6, () => this.#onJob("promote", "delayed")],
      [5, () => this.#clean()],
      [2, () => this.#retryJobs()],
      [1, () => ["drain", () => queue.drain()]],
      [1, () => ["drain with delayed", () => queue.drain(true)]],
      [1, () => ["pause", () => queue.pause()]],
      [5, () => ["resume", () => queue.resume()]],
      [1, () => ["obliterate", () => queue.obliterate().then(() => this.#obliterations++)]],
    ];
    return this.#pick(weighted.flatMap(([length, make]) => Array.from({ length }, () => make)))();
  }

  #add(): Call {
    const { name, data, opts } = this.#newJob();
    return [
      `add ${name} ${JSON.stringify(opts)}`,
      async () => this.#keep([await this.#queue.add(name, data, opts)]),
    ];
  }

  #addBulk(): Call {
    const jobs = Array.from({ length: this.#pick([2, 3, 4]) }, () => this.#newJob());
    return [
      `addBulk ${JSON.stringify(jobs)}`,
      async () => this.#keep(await this.#queue.addBulk(jobs)),
    ];
  }

  #keep(jobs: Job[]): Job[] {
    this.#added.push(...jobs);
    return jobs;
  }

  #newJob(): { name: string; data: number; opts: JobsOptions } {
    const data = ++this.#named;
    const retention = [true, false, 1, 3, ...[2, 99].map((count) => ({ age: 3_600, count }))];
    const modes = [
      {},
      { ttl: hourMs },
      { replace: true },
      { ttl: hourMs, extend: true, replace: true },
    ];
    const choices = {
      jobId: ["a", "b", "c", "d"],
      priority: [1, 2, 3],
      delay: [hourMs, 2 * hourMs],
      attempts: [2, 3],
      backoff: [hourMs, { type: "exponential", delay: hourMs }],
      deduplication: modes.flatMap((mode) =>
        ["x", "y"].map((id) => ({ id: id + this.#obliterations, ...mode })),
      ),
      removeOnComplete: retention,
      removeOnFail: retention,
    };
    const opts: Record<string, unknown> = this.#obliterations > 0 ? { jobId: `id-${data}` } : {};
    for (const [option, values] of Object.entries(choices))
      if (chance(this.#random, 0.3)) opts[option] = this.#pick<unknown>(values);
    // In BullMQ, an id with a ttl would pass to the next job with this jobId.
    if (opts["deduplication"] && choices.jobId.includes(String(opts["jobId"])))
      opts["deduplication"] = { id: "z", replace: chance(this.#random, 0.5) };
    return { name: `job-${data}`, data, opts };
  }

  /** Starts a worker that takes some jobs, holds them, and then takes no more. */
  #start(): Call | undefined {
    const { length } = this.#ready();
    if (length === 0) return undefined;
    const concurrency = this.#isOrderShared() ? 1 + randomBelow(this.#random, length) : length;
    const start = async (): Promise<void> => {
      if (await this.#queue.isPaused()) return;
      const worker = this.#stage.worker((job) => this.#hold(job), {
        concurrency,
        lockDuration: hourMs,
      });
      await this.#stage.emitted((this.#started += concurrency), "Worker active");
      void worker.close();
    };
    return [`start ${concurrency}`, start];
  }

  async #hold(job: Job): Promise<unknown> {
    const gate = this.#stage.gate();
    let error: Error | undefined;
    this.#active.set(job.name, (fails) => {
      if (fails) error = new Error(`failure ${this.#ended}`);
      gate.open();
    });
    await gate.opened;
    this.#active.delete(job.name);
    if (error !== undefined) throw error;
    return job.data;
  }

  #end(): Call | undefined {
    if (this.#active.size === 0) return undefined;
    const name = this.#pick([...this.#active.keys()].toSorted());
    const fails = chance(this.#random, 0.6);
    const end = (): Promise<void> => {
      must(this.#active.get(name))(fails);
      return this.#stage.attempts(++this.#ended);
    };
    return [`${fails ? "fail" : "complete"} ${name}`, end];
  }

  /** Calls a method of a job that is mostly in the given state. */
  #onJob(method: "remove" | "retry" | "promote", state: (typeof states)[number]): Call | undefined {
    const jobs = chance(this.#random, 0.8) ? (this.#stored[state] ?? []) : this.#added;
    if (jobs.length === 0) return undefined;
    const job = this.#pick(jobs);
    return [`${method} ${job.name}`, () => job[method]()];
  }

  #clean(): Call | undefined {
    const [state, limit] = [this.#pick(states), this.#pick([0, 1, 2])];
    if ((state === "waiting" || state === "prioritized") && !this.#isOrderShared())
      return undefined;
    return [`clean ${limit} ${state}`, () => this.#queue.clean(0, limit, state)];
  }

  /** In BullMQ, this call ignores priorities. */
  #retryJobs(): Call | undefined {
    if (this.#stored.failed?.some((job) => job.priority > 0)) return undefined;
    return ["retryJobs", () => this.#queue.retryJobs()];
  }

  #ready(): Job[] {
    return [...(this.#stored.waiting ?? []), ...(this.#stored.prioritized ?? [])];
  }

  /** In Truba, a retried or formerly delayed job keeps its original place. */
  #isOrderShared(): boolean {
    return this.#ready().every((job) => job.attemptsMade === 0 && job.opts.delay === undefined);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return must(items[randomBelow(this.#random, items.length)]);
  }
}
