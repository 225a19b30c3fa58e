/**
 * Schedules under faults. Clients create them again and again, and pause and resume some. Each
 * schedule pushes its due times into a queue of its own, and the checker reads that at the end.
 */
import { must } from "../../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { type Schedule, keyOf } from "../../../src/machines/schedules/schedule-row.ts";
import { partitionOfSlot, slotOf } from "../../../src/slots/slots.ts";
import type { AnyRequest } from "../../../src/protocol/verbs/requests.ts";
import type { CheckReport, EndState, MachineWorkload } from "./machine-workload.ts";
import type { Request } from "./request.ts";
import { Violation } from "../violation.ts";

interface Plan {
  readonly queue: string;
  readonly partition: number;
  readonly everySeconds: number;
  readonly catchUp: Schedule["catchUp"];
  readonly pauses: boolean;
  /** A small one makes the queue refuse firings. */
  readonly maxSize: number;
  /** The verbs that were acknowledged. */
  readonly done: Set<string>;
}

const schedule = "tick";
const dayMs = 86_400_000;

export class ScheduleWorkload implements MachineWorkload {
  readonly #slowestWallMs: () => number;
  readonly #plans: readonly Plan[];
  /** The slowest wall clock when all was healed: due times up to here must be handled. */
  #healedAtMs = 0;

  constructor(random: Random, partitions: number, slowestWallMs: () => number) {
    this.#slowestWallMs = slowestWallMs;
    this.#plans = (["all", "all", "one", "none"] as const).map((catchUp, index) => {
      const queue = `scheduled${index}`;
      return {
        queue,
        partition: partitionOfSlot(slotOf(Buffer.from(queue)), partitions),
        everySeconds: 1 + randomBelow(random, 3),
        catchUp,
        pauses: chance(random, 0.25),
        maxSize: chance(random, 0.25) ? 3 : 1_000,
        done: new Set(),
      };
    });
  }

  next(_client: number, random: Random): readonly Request[] {
    return this.#plans.map((plan) => {
      const { verb, request } = nextRequest(plan, random);
      return {
        way: "submit",
        partition: plan.partition,
        repeatable: true,
        submit: (node, { owner }, sink) => node.requests.submit(verb, request, { owner }, sink, 0),
        isAnswer: () => false,
        sent: () => {},
        answered: () => plan.done.add(verb),
        ended: () => {},
      };
    });
  }

  last(): readonly Request[] {
    this.#healedAtMs = this.#slowestWallMs();
    return [];
  }

  check(end: EndState): CheckReport {
    for (const plan of this.#plans.filter(({ done }) => done.has("schedule.create"))) {
      const { queue, partition } = plan;
      const { stack } = must(end.replicas(partition)[0]);
      const row = stack.schedules.table.get(keyOf({ schedule, queue, kind: null }));
      const { tasks } = stack.queues.read("queue.peek", { queue, count: plan.maxSize });
      const problem = row === undefined ? "is lost" : this.#problem(plan, row, tasks);
      if (problem !== undefined)
        throw new Violation(partition, `the schedule of ${queue} ${problem}`);
    }
    return { calls: 0, answered: 0, refused: 0, unknown: 0, histories: 0, undecided: 0 };
  }

  #problem(
    plan: Plan,
    row: Schedule,
    tasks: readonly { payload?: Uint8Array; pushedAtMs: number }[],
  ): string | undefined {
    const missesNone = plan.catchUp === "all" && !plan.pauses;
    let lastMs = 0;
    let owedMs = dueAfter(plan, row.sinceMs);
    for (const { payload, pushedAtMs } of tasks) {
      const dueMs = Date.parse(Buffer.from(must(payload)).toString());
      if (dueAfter(plan, dueMs - 1) !== dueMs) return `fired for ${dueMs}, which is no due time`;
      if (dueMs <= lastMs) return `fired for ${dueMs} after it had fired for ${lastMs}`;
      if (pushedAtMs < dueMs) return `fired early: for ${dueMs} at ${pushedAtMs}`;
      if (missesNone && dueMs > owedMs) return `skipped ${owedMs}`;
      lastMs = dueMs;
      owedMs = dueAfter(plan, dueMs);
    }
    if (missesNone && row.nextAtMs > owedMs) return `skipped ${owedMs}`;
    if (row.firings !== tasks.length)
      return `counts ${row.firings} firings for ${tasks.length} tasks`;
    const mayWait = row.paused || tasks.length === plan.maxSize;
    return mayWait || row.nextAtMs > this.#healedAtMs ? undefined : `is stuck at ${row.nextAtMs}`;
  }
}

function nextRequest(plan: Plan, random: Random): AnyRequest {
  const { queue, maxSize, catchUp, done } = plan;
  if (!done.has("queue.create"))
    return { verb: "queue.create", request: { queue, maxSize, ifAbsent: true } };
  if (done.has("schedule.create") && plan.pauses)
    return {
      verb: chance(random, 0.2) ? "schedule.pause" : "schedule.resume",
      request: { schedule, queue },
    };
  // Runs begin at midnight. With one minute of each day, a jump of the clock leaves a short
  // backlog.
  const cron = `*/${plan.everySeconds} 0 0 * * *`;
  const stamped = { payload: Buffer.from("DUE"), placeholder: "DUE" };
  return { verb: "schedule.create", request: { schedule, queue, cron, catchUp, ...stamped } };
}

/** By arithmetic, independent of the cron library. */
function dueAfter({ everySeconds }: Plan, timeMs: number): number {
  const everyMs = everySeconds * 1_000;
  const nextMs = timeMs - (timeMs % everyMs) + everyMs;
  return nextMs % dayMs < 60_000 ? nextMs : timeMs - (timeMs % dayMs) + dayMs;
}
