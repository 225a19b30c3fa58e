/**
 * Checks of groups, limits and results. Answers tell when a delivery began, and the queue's events
 * tell when it ended. Deliveries whose answer was lost are unknown, which only hides violations.
 */
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import type { QueueMachine } from "../../../src/machines/queues/queues.ts";
import type { DeliveredTask, QueueEvent, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { SimulationError } from "../../node-state.ts";
import { type StateCall, outcomeOf, stepsOf, textOfCall } from "../workloads/state-call.ts";

export interface TaskPlan {
  readonly settings: RequestOf<"queue.create">;
  /**
   * A blocking pop may return tasks unobserved, and they then lose their place in the turn order.
   */
  readonly waits: boolean;
  /** A revived task comes after later tasks of its group. */
  readonly revives: boolean;
}

interface Delivery extends DeliveredTask {
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether the task was dead before this delivery. */
  readonly hasDied: boolean;
}

/** Throws SimulationError. */
export function checkTasks(
  plan: TaskPlan,
  calls: readonly StateCall[],
  queues: QueueMachine,
  ownerStopped: (call: StateCall) => boolean,
): void {
  const { queue } = plan.settings;
  const events = eventsByTask(queues, queue);
  const deliveries: Delivery[] = [];
  for (const { call, index, step } of stepsOf(calls)) {
    const outcome = outcomeOf(call, index);
    for (const task of outcome?.kind === "tasks" ? outcome.tasks : []) {
      const delivery = deliveryOf(task, events.get(task.task));
      // An uncounted return leaves no event, so assume that it happened immediately.
      deliveries.push(ownerStopped(call) ? { ...delivery, toMs: delivery.fromMs } : delivery);
    }
    if (outcome?.kind === "pushed" && step.verb === "queue.pushmany")
      for (const i of step.request.payloads.keys()) checkKnown(queues, queue, outcome.task + i);
    if (outcome?.kind !== "settled" || step.verb !== "queue.ack") continue;
    const { task, lease } = must(step.request.leases[0]);
    const results = events.get(task)?.flatMap(({ result }) => result?.toString() ?? []);
    if (results?.join() !== String(lease))
      throw new SimulationError(
        `P3: results: [${results?.join()}] are kept of ${textOfCall(call)}`,
      );
  }
  deliveries.sort((a, b) => a.lease - b.lease);
  checkLimits(plan, deliveries);
  const { groupConcurrency } = plan.settings;
  if (typeof groupConcurrency === "number") checkFairGroups(plan, groupConcurrency, deliveries);
  else checkGroups(plan, deliveries);
  const { waiting, delayed, leased, rate } = queues.read("queue.stats", { queue });
  if (waiting > 0 && delayed + leased === 0 && rate === undefined && queues.readyCount(queue) === 0)
    throw new SimulationError(
      `liveness: ${waiting} tasks of ${queue} are waiting although nothing blocks them`,
    );
}

export function eventsByTask(queues: QueueMachine, queue: string): Map<number, QueueEvent[]> {
  const byTask = new Map<number, QueueEvent[]>();
  for (let after = 0; ;) {
    const { events, last, missed } = queues.read("queue.events", { queue, after });
    if (missed > 0) throw new SimulationError(`P1: ${missed} events of ${queue} are missing`);
    if (events.length === 0) return byTask;
    for (const event of events) byTask.getOrInsert(event.task, []).push(event);
    after = last;
  }
}

function deliveryOf(task: DeliveredTask, events: readonly QueueEvent[] = []): Delivery {
  const fromMs = task.leaseEndsAtMs - must(task.leaseMs);
  const end = events.find((one) => one.atMs >= fromMs && one.deliveries === task.deliveries);
  const hasDied = events.some(({ type, atMs }) => type === "dead" && atMs <= fromMs);
  return { ...task, fromMs, toMs: end?.atMs ?? Infinity, hasDied };
}

function checkKnown(queues: QueueMachine, queue: string, task: number): void {
  try {
    queues.read("queue.task", { queue, task });
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    throw new SimulationError(`P4: orphan: task ${task} of ${queue} is gone without an event`);
  }
}

function checkLimits({ settings }: TaskPlan, deliveries: readonly Delivery[]): void {
  const { queue, concurrency, rate, ratePeriodMs } = settings;
  let held: Delivery[] = [];
  for (const [at, one] of deliveries.entries()) {
    held = [...held.filter(({ toMs }) => toMs > one.fromMs), one];
    if (held.length > (concurrency ?? Infinity))
      throw new SimulationError(
        `concurrency: ${queue} allows ${concurrency}, and ${held.length} tasks are leased at ${one.fromMs}`,
      );
    const spanMs = one.fromMs - (deliveries[at - (rate ?? Infinity)]?.fromMs ?? -Infinity);
    if (spanMs < must(ratePeriodMs))
      throw new SimulationError(
        `rate: ${queue} allows ${rate} in ${ratePeriodMs} ms, and one more came after ${spanMs} ms, at ${one.fromMs}`,
      );
  }
}

/** A revived task counts its deliveries from 1 again. */
function isFirstOfSingle({ group, deliveries, hasDied }: Delivery): boolean {
  return group === undefined && deliveries === 1 && !hasDied;
}

function checkGroups(
  { settings, waits, revives }: TaskPlan,
  deliveries: readonly Delivery[],
): void {
  const singles = deliveries.filter(isFirstOfSingle);
  const last = new Map<string, Delivery>();
  for (const one of deliveries) {
    if (one.group === undefined) continue;
    const before = last.get(one.group);
    last.set(one.group, one);
    if (before === undefined) continue;
    const name = `task ${one.task} of group ${one.group} of ${settings.queue}`;
    if (before.toMs > one.fromMs)
      throw new SimulationError(`group: ${name} is handed out while ${before.task} is leased`);
    if (revives) continue;
    if (before.task > one.task)
      throw new SimulationError(`group: ${name} is handed out after task ${before.task}`);
    if (waits || one.deliveries > 1) continue;
    const passed = singles.find(({ task, lease }) => task < before.lease && lease > one.lease);
    if (passed !== undefined)
      throw new SimulationError(
        `turns: ${name} had a second turn before task ${passed.task} had one`,
      );
  }
}

function checkFairGroups(
  { settings, waits }: TaskPlan,
  limit: number,
  deliveries: readonly Delivery[],
): void {
  const singles = deliveries.filter(isFirstOfSingle);
  for (const [at, one] of deliveries.entries()) {
    if (one.group === undefined) continue;
    const earlier = deliveries.slice(0, at).filter(({ group }) => group === one.group);
    const name = `task ${one.task} of group ${one.group} of ${settings.queue}`;
    if (earlier.filter(({ toMs }) => toMs > one.fromMs).length >= limit)
      throw new SimulationError(`group: ${name} is handed out beyond the limit of ${limit}`);
    const before = earlier.at(-1);
    // A revived task may find that its group has no turn, and then has its old position.
    if (before === undefined || waits || one.hasDied) continue;
    const passed = singles.find(({ task, lease }) => task < before.lease && lease > one.lease);
    if (passed !== undefined)
      throw new SimulationError(
        `turns: ${name} had a second turn before task ${passed.task} had one`,
      );
  }
}
