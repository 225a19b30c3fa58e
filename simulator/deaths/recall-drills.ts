/**
 * Checks that a prefetched task behaves like a waiting one. The drills limit times, so they need a
 * simulated clock, and a cluster without faults.
 */
import { chance } from "../../src/base/random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Violation } from "../cluster/violation.ts";
import { countOf } from "./job-judge.ts";
import type { QueuePlan } from "./job-workers.ts";
import type { DeathScenario } from "./scenario.ts";

/** The time in which a recall reaches a worker, and its answer is applied. */
const noticeMs = 1_000;
const slowMs = 2 * noticeMs;
/** Enough for default workers to begin prefetching. */
const quickCount = 30;
const slowCount = 20;

export class RecallDrills {
  /** Prefetched tasks at the time of a pause or purge. */
  recalledCount = 0;
  readonly #scenario: DeathScenario;

  constructor(scenario: DeathScenario) {
    this.#scenario = scenario;
  }

  /** Throws Violation. */
  async play(queue: QueuePlan): Promise<void> {
    const scenario = this.#scenario;
    const { site } = scenario;
    const handle = site.db.queue(queue.name);
    const from = site.journal().length;
    const count = (event: "started" | "finished") => countOf(site.journal().slice(from), event);
    const prefetched = async () =>
      (await handle.count()).leased - count("started") + count("finished");
    const fail = (text: string): never => {
      throw new Violation(-1, `recalls: ${text}: ${JSON.stringify(queue)}`);
    };

    await scenario.push(queue, [...goodJobs(quickCount, 0), ...goodJobs(slowCount, slowMs)]);
    while (count("started") <= quickCount) await delay(site.clock, 20);
    await delay(site.clock, noticeMs);
    const heldCount = await prefetched();
    if (queue.work.prefetch === undefined && heldCount > 0)
      fail(`Q62: default workers hold ${heldCount} tasks behind slow handlers`);
    this.recalledCount += heldCount;

    const pauses = chance(site.random, 0.5);
    await (pauses ? handle.pause() : scenario.purge(queue));
    await delay(site.clock, noticeMs / 2);
    const startedCount = count("started");
    await delay(site.clock, slowMs + noticeMs);
    if (count("started") > startedCount)
      fail(`Q64: a task starts after a ${pauses ? "pause" : "purge"}`);
    const waiting = await handle.peek({ count: 100 });
    if (pauses && waiting.length + startedCount !== quickCount + slowCount)
      fail("Q64: a pause has lost a task");
    if (waiting.some(({ deliveries, losses = 0 }) => deliveries + losses > 0))
      fail("Q10: a recall has counted against a task");
    await scenario.purge(queue);
    await handle.resume();
  }
}

function goodJobs(count: number, handlerMs: number) {
  return Array.from({ length: count }, () => ({ kind: "good", handlerMs, hookMs: 0 }) as const);
}
