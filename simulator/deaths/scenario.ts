/**
 * Pushes good, failing and poison jobs, and judges how they end. The caller supplies the worker
 * processes and the faults.
 */
import type { TrubaError } from "../../src/base/errors.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";
import type { Truba } from "../../src/client/truba.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import { type JobStory, brokenRule, countOf, hasHookEnded } from "./job-judge.ts";
import type { Job, JournalLine, QueuePlan } from "./job-workers.ts";

export interface Site {
  readonly db: Truba;
  readonly clock: Clock;
  readonly random: Random;
  readonly queues: readonly QueuePlan[];
  /** How long any one wait may take without faults. */
  readonly patienceMs: number;
  journal(): readonly JournalLine[];
  /** Repeats a request for as long as a fault lasts. */
  persist<T>(send: () => Promise<T>): Promise<T>;
}

interface Order {
  readonly job: Job;
  readonly queue: QueuePlan;
  mayBePurged: boolean;
  end?: JobStory["end"];
}

export class DeathScenario {
  readonly counts = {
    jobs: 0,
    deadJobs: 0,
    crashes: 0,
    survivors: 0,
    hooksRepeated: 0,
    deadRemoved: 0,
  };
  readonly site: Site;
  /** Not judged yet. */
  #orders: Order[] = [];
  readonly #deadCounts = new Map<QueuePlan, number>();
  #requestsCount = 0;

  constructor(site: Site) {
    this.site = site;
  }

  async createQueues(): Promise<void> {
    const { db, queues } = this.site;
    for (const { name, settings } of queues) {
      const { deadLetter } = settings;
      if (deadLetter !== undefined) await this.write((id) => db.queue(deadLetter).create(id));
      await this.write((id) => db.queue(name, { ...settings, keep: "1d" }).create(id));
    }
  }

  /** Quick jobs let a worker prefetch. The slow ones outlast a poison job, and so share its crash. */
  pushMix(queue: QueuePlan, { hasPoison }: { hasPoison: boolean }): Promise<void> {
    const { random } = this.site;
    const draw = (kind: Job["kind"], handlerMs: number) => {
      const hookMs = pick(random, [0, 0, 300]);
      return { kind, handlerMs, hookMs };
    };
    const some = (count: number, handlerMs: number) =>
      Array.from({ length: count }, () =>
        draw(chance(random, 0.2) ? "failing" : "good", handlerMs),
      );
    const poison = hasPoison ? [draw("poison", pick(random, [0, 50]))] : [];
    return this.push(queue, [
      ...some(randomBelow(random, 20), 0),
      ...some(2, 200),
      ...poison,
      ...some(3, 200),
    ]);
  }

  async push(queue: QueuePlan, jobs: readonly Omit<Job, "id">[]): Promise<void> {
    const handle = this.site.db.queue(queue.name);
    const pushes = jobs.map(async (fields) => {
      const job = { id: `${fields.kind}-${++this.counts.jobs}`, ...fields };
      const order: Order = { job, queue, mayBePurged: false };
      const { task } = await this.write((id) => handle.push(JSON.stringify(job), id));
      this.#orders.push(order);
      this.site
        .persist(() => handle.result(task))
        .then(
          () => (order.end = { state: "done" }),
          (error: TrubaError) => {
            order.end =
              error.code === "TASKFAILED"
                ? (error.cause as JobStory["end"])
                : { state: String(error) };
          },
        );
    });
    await Promise.all(pushes);
  }

  async purge(queue: QueuePlan): Promise<void> {
    for (const order of this.#orders) order.mayBePurged ||= order.queue === queue && !order.end;
    await this.write((id) => this.site.db.queue(queue.name).purge(id));
  }

  write<T>(send: (options: { requestId: string }) => Promise<T>): Promise<T> {
    const requestId = `deaths-${++this.#requestsCount}`;
    return this.site.persist(() => send({ requestId }));
  }

  /** Waits for the jobs since the last call, and for their hooks. Throws Violation. */
  async judge(faults: Pick<JobStory, "isCalm" | "mayBeLost">): Promise<void> {
    const { counts } = this;
    await this.#wait(() => this.#orders.every(({ end }) => end !== undefined));
    await this.#wait(() =>
      this.#stories().every(({ end, lines }) => end?.state !== "dead" || hasHookEnded(lines)),
    );
    const crashes = this.site.journal().filter(({ event }) => event === "crashed");
    const crashed = new Set(crashes.map(({ process }) => process));
    counts.crashes = crashed.size;
    for (const { end, ...story } of this.#stories()) {
      const { job, queue, lines } = story;
      const rule = end ? brokenRule({ ...story, ...faults, end, crashed }) : "it never ends";
      if (rule !== undefined) {
        const details = [queue, job, faults, ...lines, end].map((each) => JSON.stringify(each));
        throw new Violation(-1, [`deaths: ${job.id}: ${rule}`, ...details].join("\n"));
      }
      const wasHit = ({ process }: JournalLine, at: number): boolean =>
        crashed.has(process) &&
        lines[at]?.event === "started" &&
        lines[at + 1]?.event === "started";
      if (end?.state === "done" && lines.some(wasHit)) counts.survivors++;
      if (end?.state !== "dead") continue;
      counts.deadJobs++;
      if (countOf(lines, "hook started") > countOf(lines, "hook failed") + 1)
        counts.hooksRepeated++;
      this.#deadCounts.set(queue, (this.#deadCounts.get(queue) ?? 0) + 1);
    }
    this.#orders = [];
  }

  /** In the end, each queue has exactly the dead tasks that `keepDead` allows. Throws Violation. */
  async judgeKeptTasks(): Promise<void> {
    const { site } = this;
    for (const [{ name, settings }, deadCount] of this.#deadCounts) {
      if (settings.deadLetter !== undefined) continue;
      const { for: age, count = Infinity } = settings.keepDead ?? {};
      const expected = age === undefined ? Math.min(deadCount, count) : 0;
      const kept = async () => (await site.persist(() => site.db.queue(name).count())).dead;
      await this.#wait(async () => (await kept()) <= expected);
      if ((await kept()) !== expected)
        throw new Violation(
          -1,
          `deaths: Q51: ${name} keeps ${await kept()} dead tasks, not ${expected}`,
        );
      this.counts.deadRemoved += deadCount - expected;
    }
  }

  #stories() {
    const stories = new Map(
      this.#orders.map((order) => [order.job.id, { ...order, lines: [] as JournalLine[] }]),
    );
    for (const line of this.site.journal()) stories.get(line.job)?.lines.push(line);
    return [...stories.values()];
  }

  /** Returns when patience ends, too. The caller then finds what is missing. */
  async #wait(holds: () => boolean | Promise<boolean>): Promise<void> {
    const { clock, patienceMs } = this.site;
    const endMs = clock.monotonicMs() + patienceMs;
    while (!(await holds()) && clock.monotonicMs() < endMs) await delay(clock, 250);
  }
}
