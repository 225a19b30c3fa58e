/**
 * Checks of task keys in a drained queue, where nothing is cancelled or revived. Task and lease
 * numbers are operation numbers, so they order pushes and deliveries.
 */
import type { QueueMachine } from "../../../src/machines/queues/queues.ts";
import type { DeliveredTask, QueueEvent } from "../../../src/protocol/verbs/requests.ts";
import { SimulationError } from "../../node-state.ts";
import { type StateCall, outcomeOf, stepsOf } from "../workloads/state-call.ts";
import { eventsByTask } from "./task-checks.ts";

/** Throws SimulationError. In a run with an upgrade, an early replacement leaves dead tasks. */
export function checkKeys(
  queue: string,
  calls: readonly StateCall[],
  queues: QueueMachine,
  hasUpgrade: boolean,
): void {
  const fail = (text: string): never => {
    throw new SimulationError(`key: in ${queue}, ${text}`);
  };
  const { waiting, delayed, leased } = queues.read("queue.count", { queue });
  if (waiting + delayed + leased > 0) fail(`${waiting + delayed + leased} tasks are never worked`);
  const ends = [...eventsByTask(queues, queue).values()]
    // A later push may cancel a dead task, but its work has ended with its death.
    .flatMap((events) => events.find(({ type }) => type === "dead") ?? events.at(-1) ?? [])
    .filter(({ task }) => task !== 0)
    .sort((a, b) => a.task - b.task);
  const { tasks: dead } = queues.read("queue.peek", { queue, state: "dead", count: 1_000 });
  const deliveries: DeliveredTask[] = [];
  for (const { call, index, step } of stepsOf(calls)) {
    const outcome = outcomeOf(call, index);
    if (outcome?.kind === "tasks") deliveries.push(...outcome.tasks);
    if (outcome?.kind !== "pushed" || step.verb !== "queue.push") continue;
    const { key, ifExists } = step.request;
    if (outcome.duplicate && ifExists === "replace") fail(`a replacement of ${key} was ignored`);
    const hasOlderDead = dead.some((old) => old.key === key && old.task < outcome.task);
    if (ifExists === "replace" && hasOlderDead && !hasUpgrade)
      fail(`a dead task with key ${key} has outlasted its replacement ${outcome.task}`);
    if (!ends.some((end) => end.task === outcome.task && end.key === key))
      fail(`task ${outcome.task} with key ${key} is gone without an event`);
  }
  for (const key of new Set(ends.map((end) => end.key))) {
    const problem = problemOf(
      ends.filter((end) => end.key === key),
      deliveries.filter((delivery) => delivery.key === key),
    );
    if (problem !== undefined) fail(`key ${key}: ${problem}`);
  }
}

/** `ends` has the end of each task of one key, in push order. */
function problemOf(
  ends: readonly QueueEvent[],
  deliveries: readonly DeliveredTask[],
): string | undefined {
  for (const { task, lease, leaseEndsAtMs, leaseMs = 0 } of deliveries) {
    const newer = ends.find((end) => end.task > task && end.task < lease);
    if (newer !== undefined) return `task ${task} still waited after the push of ${newer.task}`;
    const older = ends.find((end) => end.task < task && end.atMs > leaseEndsAtMs - leaseMs);
    if (older !== undefined) return `task ${task} is delivered before ${older.task} has ended`;
  }
  const last = ends.at(-1);
  if (last?.type === "done" || last?.type === "dead") return undefined;
  return `the last task, ${last?.task}, is ${last?.type}`;
}
