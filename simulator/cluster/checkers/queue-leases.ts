/**
 * One holder per lease. Between two deliveries, the first lease is over or given back, or its owner
 * is gone. No task returns before its delay, deliveries are counted, and each expiry doubles the
 * next lease. A lease is accepted until the next delivery, even after its end, and never later.
 * Only certain violations are reported: an unknown outcome may have been anything.
 */
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { SimulationError } from "../../node-state.ts";
import type { Delivery, QueueFacts, Settling, Task } from "./queue-facts.ts";
import { told, textOfCall } from "../workloads/state-call.ts";

/** Throws SimulationError. */
export function checkLeases(facts: QueueFacts): void {
  for (const task of facts.tasks) {
    for (const [at, delivery] of task.deliveries.entries()) {
      checkDelay(facts, task, delivery);
      checkCount(facts, task, delivery, at === 0 ? undefined : must(task.deliveries[at - 1]));
      checkLength(facts, task, delivery, task.deliveries.slice(0, at));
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
  const isSpared = ({ call, lease }: Delivery): boolean =>
    facts.world.ownerStopped(call) &&
    !(maxDeliveries === 1 && facts.world.times.hasRule(call.partition, lease, "singleAttempts"));
  const isUncounted = before !== undefined && (given(before.lease) || isSpared(before));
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

/** The lease has the length that was asked for, doubled for each earlier expiry. */
function checkLength(
  facts: QueueFacts,
  task: Task,
  delivery: Delivery,
  earlier: readonly Delivery[],
): void {
  const { askedMs, leaseMs = askedMs, call, by } = delivery;
  const { times } = facts.world;
  let least = 0;
  let most = facts.ghosts(task.queue.name, by).length;
  for (const before of earlier) {
    const own = task.settlings.filter((one) => one.lease === before.lease);
    const hasRule = times.hasRule(call.partition, before.lease, "lateResults");
    if (hasRule === true && !mayEndOtherwise(facts, before, own, by)) least++;
    most += expiriesAtMost(facts, before, own, delivery);
  }
  // A task that dies forgets its expiries.
  if (facts.revived.has(task.queue.name)) least = 0;
  if (times.hasRule(call.partition, delivery.lease, "lateResults") === false) most = 0;
  if (isDoubled(leaseMs, askedMs, { least, most })) return;
  throw new SimulationError(
    `P4: ${nameOf(task)} was leased for ${leaseMs} ms; ${askedMs} ms were asked for, and ${least} to ${most} of its leases had expired: ${textOfCall(call)}`,
  );
}

/** Whether `lengthMs` is `askedMs`, doubled `least` to `most` times, up to the limit. */
export function isDoubled(
  lengthMs: number,
  askedMs: number,
  { least, most }: { readonly least: number; readonly most: number },
): boolean {
  const maxMs = Math.max(askedMs, limits.leaseDoubledMaxMs);
  for (let count = least; count <= most; count++)
    if (lengthMs === Math.min(askedMs * 2 ** count, maxMs)) return true;
  return false;
}

/** How often a lease can have expired before a later delivery. Each late request resumes it. */
function expiriesAtMost(
  facts: QueueFacts,
  delivery: Delivery,
  own: readonly Settling[],
  later: Delivery,
): number {
  const nack = own.find(({ verb, verdict }) => verb === "queue.nack" && verdict === "done");
  const endedBy = nack === undefined ? Infinity : latest(facts, nack);
  const resuming = own.filter((one) => one.verdict !== "lost" && !endsLease(one));
  const ends = resuming.map((one) => Math.max(delivery.atMs, earliest(facts, one)) + one.leaseMs);
  const byMs = Math.min(endedBy, later.atMs);
  return [delivery.leaseEndsAtMs, ...ends].filter((endsAtMs) => endsAtMs <= byMs).length;
}

function endsLease({ verb }: Settling): boolean {
  return verb === "queue.ack" || verb === "queue.nack";
}

/** Checks the calls that ended a lease, and that no other call was wrongly refused or accepted. */
function checkSettled(facts: QueueFacts, task: Task, delivery: Delivery): void {
  const { lease } = delivery;
  const own = task.settlings.filter((one) => one.lease === lease);
  const ends = own.filter((one) => one.verdict === "done" && endsLease(one));
  if (ends.length > 1)
    throw new SimulationError(
      `P2: the lease ${lease} of ${nameOf(task)} was ended twice: ${ends.map((one) => textOfCall(one.call)).join(" and ")}`,
    );
  for (const one of own) {
    if (one.verdict === "done") checkAccepted(facts, task, one);
    const what = told(one.call);
    if (one.verdict !== "lost" || what.kind !== "done" || mayBeSettled(own, what.by, one)) continue;
    const refusedBy = latest(facts, one);
    const until = earliestEnd(delivery, own, what.by, facts);
    if (refusedBy < until && !mayEndOtherwise(facts, delivery, own, what.by, one))
      throw new SimulationError(
        `P4: the lease ${lease} of ${nameOf(task)} holds until ${until}, and was refused by ${refusedBy}: ${textOfCall(one.call)}`,
      );
    if (mustResume(facts, task, delivery, one))
      throw new SimulationError(
        `P4: the late lease ${lease} of ${nameOf(task)} was refused, although nobody else had got the task: ${textOfCall(one.call)}`,
      );
  }
}

function checkAccepted(facts: QueueFacts, task: Task, { lease, call }: Settling): void {
  const { above } = facts.numbers(call);
  const later = task.deliveries.find((one) => one.lease > lease && one.lease <= above);
  if (later === undefined) return;
  throw new SimulationError(
    `P4: two holders: the lease ${lease} of ${nameOf(task)} was accepted after lease ${later.lease}: ${textOfCall(call)}`,
  );
}

/** Whether the task certainly waited, with no delivery since this one, when `late` was applied. */
function mustResume(facts: QueueFacts, task: Task, delivery: Delivery, late: Settling): boolean {
  const { queue, push, deliveries } = task;
  const { lease, call } = delivery;
  const { expiryMs = Infinity } = push.request;
  const { below } = facts.numbers(late.call);
  return (
    facts.world.times.hasRule(call.partition, lease, "lateResults") === true &&
    !facts.world.ownerStopped(call) &&
    delivery.deliveries !== queue.maxDeliveries &&
    !facts.purged.has(queue.name) &&
    !(
      task.atHome &&
      expiryMs < Infinity &&
      delivery.pushedAtMs + expiryMs <= latest(facts, late)
    ) &&
    !deliveries.some(
      (one) => one.lease > lease && one.lease < below && one.call.invoked < doneBy(late),
    ) &&
    facts.ghosts(queue.name, doneBy(late)).length === 0
  );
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
  return mayBeSettled(own, by, but);
}

function mayBeSettled(own: readonly Settling[], by: number, but?: Settling): boolean {
  return own.some(
    (one) => one !== but && one.call.invoked < by && one.verdict !== "lost" && endsLease(one),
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

function latest(facts: QueueFacts, { call }: Settling): number {
  return facts.world.times.latest(call.partition, facts.numbers(call).below);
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
