/**
 * One holder per lease. Between two deliveries, the first lease is over or given back, or its owner
 * is gone. No task returns before its delay, deliveries are counted, and a valid lease is not
 * refused. Only certain violations are reported: an unknown outcome may have been anything.
 */
import { must } from "../../../src/base/assert.ts";
import { SimulationError } from "../../node-state.ts";
import type { Delivery, QueueFacts, Settling, Task } from "./queue-facts.ts";
import { told, textOfCall } from "../workloads/state-call.ts";

/** Throws SimulationError. */
export function checkLeases(facts: QueueFacts): void {
  for (const task of facts.tasks) {
    for (const [at, delivery] of task.deliveries.entries()) {
      checkDelay(facts, task, delivery);
      checkCount(facts, task, delivery, at === 0 ? undefined : must(task.deliveries[at - 1]));
      checkSettled(facts, task, delivery);
      const next = task.deliveries[at + 1];
      if (next !== undefined) checkRedelivery(facts, task, delivery, next);
    }
  }
}

export function nameOf({ number, queue, push }: Task): string {
  return `task ${number} of ${queue.name} (#${push.stamp})`;
}

function checkDelay(facts: QueueFacts, task: Task, { atMs, pushedAtMs, call }: Delivery): void {
  const { delayMs = 0, expiryMs } = task.push.request;
  // Neither delay nor expiry applies to a dead letter.
  if (!task.atHome) return;
  if (atMs < pushedAtMs + delayMs)
    throw new SimulationError(
      `P4: early: ${nameOf(task)} was pushed at ${pushedAtMs} with a delay of ${delayMs} ms and handed out at ${atMs}: ${textOfCall(call)}`,
    );
  // A revived task does not expire.
  if (facts.revived.has(task.queue.name)) return;
  if (expiryMs === undefined || atMs < pushedAtMs + expiryMs) return;
  throw new SimulationError(
    `expired: ${nameOf(task)} was pushed at ${pushedAtMs} for ${expiryMs} ms and handed out at ${atMs}: ${textOfCall(call)}`,
  );
}

function checkCount(
  facts: QueueFacts,
  task: Task,
  delivery: Delivery,
  before: Delivery | undefined,
): void {
  const { maxDeliveries } = task.queue;
  const given = (lease: number): boolean =>
    task.settlings.some(
      (one) =>
        one.verb === "queue.nack" && one.uncounted && one.lease === lease && one.verdict !== "lost",
    );
  const isUncounted =
    before !== undefined && (given(before.lease) || facts.world.ownerStopped(before.call));
  const counted = isUncounted ? 0 : 1;
  const ghosts = facts.ghosts(task.queue.name, delivery.by).length;
  // A revived task counts as never delivered.
  const revived = facts.revived.has(task.queue.name);
  const least = revived ? 1 : (before?.deliveries ?? 0) + counted;
  const most = (before?.deliveries ?? 0) + 1 + ghosts;
  const { deliveries } = delivery;
  if (
    deliveries >= least &&
    deliveries <= most &&
    (maxDeliveries === 0 || deliveries <= maxDeliveries)
  )
    return;
  throw new SimulationError(
    `P4: ${nameOf(task)} was handed out as delivery ${deliveries}; earlier deliveries imply ${least} to ${most}, of ${maxDeliveries} at most: ${textOfCall(delivery.call)}`,
  );
}

/** Checks the calls that ended a lease, and refusals of a valid lease. */
function checkSettled(facts: QueueFacts, task: Task, delivery: Delivery): void {
  const { lease, call } = delivery;
  const own = task.settlings.filter((one) => one.lease === lease);
  const ends = own.filter(
    ({ verb, verdict }) => verdict === "done" && (verb === "queue.ack" || verb === "queue.nack"),
  );
  if (ends.length > 1)
    throw new SimulationError(
      `P2: the lease ${lease} of ${nameOf(task)} was ended twice: ${ends.map((one) => textOfCall(one.call)).join(" and ")}`,
    );
  for (const one of own) {
    if (one.verdict !== "lost") continue;
    const what = told(one.call);
    if (what.kind !== "done" || mayEndOtherwise(facts, delivery, own, what.by, one)) continue;
    const latest = facts.world.times.latest(call.partition, facts.numbers(one.call).below);
    const until = earliestEnd(delivery, own, what.by, facts);
    if (latest >= until) continue;
    throw new SimulationError(
      `P4: the lease ${lease} of ${nameOf(task)} holds until ${until}, and was refused by ${latest}: ${textOfCall(one.call)}`,
    );
  }
}

/** Whether anything other than a timeout may have ended the lease by moment `by`. */
function mayEndOtherwise(
  facts: QueueFacts,
  delivery: Delivery,
  own: readonly Settling[],
  by: number,
  but?: Settling,
): boolean {
  const { call } = delivery;
  if (!call.detached && facts.world.ownerEnded(call) < by) return true;
  return own.some(
    (one) =>
      one !== but &&
      one.call.invoked < by &&
      one.verdict !== "lost" &&
      (one.verb === "queue.ack" || one.verb === "queue.nack"),
  );
}

/** The earliest time at which the lease can run out. Calls made after `by` are ignored. */
function earliestEnd(
  delivery: Delivery,
  own: readonly Settling[],
  by: number,
  facts: QueueFacts,
): number {
  const extensions = own.filter(
    ({ verb, verdict, call }) => verb === "queue.extend" && verdict !== "lost" && call.invoked < by,
  );
  const ends = extensions.map((one) => ({
    from: one.call.invoked,
    to: doneBy(one),
    // An extension with an unknown outcome started no earlier than the delivery.
    endsAtMs:
      one.verdict === "done"
        ? one.endsAtMs
        : Math.max(delivery.atMs, earliest(facts, one)) + one.leaseMs,
  }));
  ends.push({ from: -1, to: delivery.by, endsAtMs: delivery.leaseEndsAtMs });
  // Only the last extension counts, so skip any that was certainly superseded.
  const replaced = (one: { to: number }): boolean =>
    ends.some((other) => other !== one && other.from > one.to && other.to < by);
  return Math.min(...ends.filter((one) => !replaced(one)).map(({ endsAtMs }) => endsAtMs));
}

function earliest(facts: QueueFacts, { call }: Settling): number {
  return facts.world.times.earliest(call.partition, facts.numbers(call).above);
}

function doneBy({ call }: Settling): number {
  const what = told(call);
  return what.kind === "done" ? what.by : Infinity;
}

/** Checks two consecutive deliveries of a task. */
function checkRedelivery(facts: QueueFacts, task: Task, first: Delivery, second: Delivery): void {
  const own = task.settlings.filter((one) => one.lease === first.lease);
  for (const one of own) {
    if (one.verb !== "queue.ack") continue;
    const seen = `${nameOf(task)} was handed out again with lease ${second.lease} after lease ${first.lease}: ${textOfCall(second.call)}`;
    if (one.verdict === "done")
      throw new SimulationError(
        `P4: acknowledged, and back: ${seen}; it was acknowledged by ${textOfCall(one.call)}`,
      );
    if (one.call.group)
      facts.world.evidence.didNot(one.call, "P4: acknowledged, and back", () => seen);
  }
  const nack = own.find(({ verb, verdict }) => verb === "queue.nack" && verdict === "done");
  if (nack !== undefined) {
    // The task died after its last delivery and was revived, which reset its count.
    if (facts.revived.has(task.queue.name) && second.deliveries <= first.deliveries) return;
    const from = Math.max(first.atMs, earliest(facts, nack));
    if (second.atMs >= from + nack.delayMs) return;
    throw new SimulationError(
      `P4: early: ${nameOf(task)} was given back at ${from} or later with a delay of ${nack.delayMs} ms and handed out at ${second.atMs}: ${textOfCall(nack.call)}; ${textOfCall(second.call)}`,
    );
  }
  if (second.lease !== first.lease) {
    if (mayEndOtherwise(facts, first, own, second.by)) return;
    const until = earliestEnd(first, own, second.by, facts);
    if (second.atMs >= until) return;
    throw new SimulationError(
      `P4: two holders: ${nameOf(task)} is leased until ${until} by ${textOfCall(first.call)}; at ${second.atMs} it was handed out by ${textOfCall(second.call)}`,
    );
  }
  throw new SimulationError(
    `P4: two holders: ${nameOf(task)} was handed out twice with lease ${first.lease}: ${textOfCall(first.call)} and ${textOfCall(second.call)}`,
  );
}
