/** Ends an unacknowledged delivery. The task is requeued or replaced, or it expires or dies. */
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { present, without } from "../../../base/present.ts";
import {
  leaseExpired,
  noReason,
  tooManyLossesText,
  unsettledTask,
  unstoredResult,
  workerLost,
  workerStopped,
} from "../../../protocol/reason.ts";
import type { TaskFailure } from "../../../protocol/results/queue-results.ts";
import { haveSameFrames } from "../../../protocol/stack.ts";
import type { TaskReply } from "../../../protocol/workflow-history.ts";
import { ownedValue } from "../../../values/reference.ts";
import type { Moment } from "../../machine.ts";
import { isCrashReservation, isReservation } from "../../owner.ts";
import { counters } from "../health/counters.ts";
import { supports } from "../../rule-levels.ts";
import { hasOnlyOneLoss, maxDeliveriesOf, maxLossesOf, runsOnce } from "./attempts.ts";
import { dropCopy, keepCopy, removeDeadTask } from "./dead-tasks.ts";
import { newDeath } from "../rows/delivery-row.ts";
import { noLosses } from "../rows/note-rows.ts";
import { spendCredit } from "./failure-credit.ts";
import { applyKeepRule } from "./kept-tasks.ts";
import { queuedTask, replaceLateDeath } from "./key-rules.ts";
import { lapsedDelivery } from "./late-holder.ts";
import { insertQueue } from "./queue-admin.ts";
import { defaultRules, fittedPriority } from "../rows/queue-rules.ts";
import { wasPurged } from "./recall.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import {
  announce,
  announceEnd,
  cancelled,
  dropTask,
  endTask,
  expired,
  replaced,
} from "./task-end.ts";

export interface GiveBackOptions {
  readonly delayMs: number;
  /** If true, the delivery does not count as an attempt. */
  readonly uncounted: boolean;
  /** If true, no work on the task has begun, so that a purge during the delivery applies to it. */
  readonly unstarted?: boolean;
  /** If true, the task becomes dead even if it has deliveries left. */
  readonly dead?: boolean;
  /** If true, a dead task stays in its queue, whatever `deadLetter` and its own `keepDead` say. */
  readonly stays?: boolean;
  /** The failure reason reported by the holder. */
  readonly reason?: string | undefined;
  readonly stack?: string | undefined;
  /** Of the holder's error. Only the task's run gets them, and only if the task ends now. */
  readonly traits?: string | undefined;
  /** Marks a loss. Recorded if the task has notes or dies, or its queue keeps events. */
  readonly cause?: string;
}

const leaseEnded: GiveBackOptions = {
  delayMs: 0,
  uncounted: false,
  cause: leaseExpired,
};
export const notHandled: GiveBackOptions = { delayMs: 0, uncounted: true };
export const holderDisconnected: GiveBackOptions = {
  ...leaseEnded,
  cause: "the holder's connection ended",
};
const interrupted: GiveBackOptions = { ...leaseEnded, cause: workerStopped };

const droppedAfterPurge = {
  what: "is dropped after a purge",
  why: "its worker held it then and is gone; it may have begun",
};

/** Ends the delivery of a leased task. */
export function giveBack(
  tables: QueueTables,
  moment: Moment,
  number: number,
  end: GiveBackOptions,
): void {
  const task = tables.tasks.find(number);
  assert(task !== 0, "a leased task has no row");
  const queue = tables.queueOf(task);
  if (queue.wasDeleted) {
    dropTask(tables, moment, number);
    return;
  }
  const lease = tables.deliveries.leaseAt(tables.deliveries.find(number));
  const isProvisional = tables.notes.maybeEndProvisional(number, lease);
  const isExcused = isProvisional && end.cause !== undefined;
  let given = end;
  // A task that has not begun cannot have crashed its worker. A first repeat may have.
  if (isExcused && !hasOnlyOneLoss(tables, number)) given = notHandled;
  else if (end === notHandled && !isProvisional && runsOnce(tables, queue, number))
    given = interrupted;
  const lapsed =
    mayResume(tables, number, end) && lapsedDelivery(tables, number, end === leaseEnded);
  const asked = countLoss(tables, queue, number, given, isExcused);
  const { replies } = tables;
  const isOfRun = replies.has(number) && supports(tables.context.level(), "taskStops");
  const reply = isOfRun ? replyOf(asked) : undefined;
  if (isOfRun && replies.stopOf(number) !== undefined) {
    const why = present({ reason: asked.reason ?? asked.cause });
    return endTask(tables, moment, number, { ...cancelled, reply: { ...why, ...reply } });
  }
  // The count of deliveries omits uncounted ones, and a move resets it.
  if (isOfRun && reply?.hadNoEffect !== true) replies.markActed(number);
  const counted = tables.deliveries.deliveriesAt(tables.deliveries.find(number));
  const maxDeliveries = maxDeliveriesOf(tables, queue, number);
  if (!given.uncounted) {
    tables.context.work.tasks.failed++;
    const leasedAtMs = tables.deliveries.leasedAt(tables.deliveries.find(number));
    const why = given.reason ?? asked.cause ?? noReason;
    tables.meter.failed(queue, { task: number, reason: why, leasedAtMs });
  } else if (given.delayMs === 0) tables.meter.returned(queue);
  const delayMs = spendCredit(tables, moment, { queue, number }, asked);
  const options = delayMs === undefined ? asked : { ...notHandled, delayMs };
  const deliveries = options.uncounted ? Math.max(0, counted - 1) : counted;
  const expiry = tables.tasks.expiresAtMs(task);
  const notes = tables.notes.of(number);
  // After `maxDeliveries` was lowered, a task may be over the limit before this delivery.
  const isSpared = options.uncounted && supports(tables.context.level(), "taskLosses");
  const dies =
    options.dead === true || (!isSpared && maxDeliveries > 0 && deliveries >= maxDeliveries);
  const recordsCause =
    notes !== undefined ||
    queue.rules.keepMs !== null ||
    (dies && supports(tables.context.level(), "causeOfDeath"));
  const reason = options.reason ?? (recordsCause ? options.cause : undefined);
  const earlier = notes?.failures ?? [];
  const mustNotGrow = earlier.length > 0 && tables.context.pressure.has("limitsFailures");
  if (reason !== undefined) {
    const { stack } = options;
    const failure = { delivery: counted, atMs: moment.timestamp, reason, ...present({ stack }) };
    tables.notes.setFailures(number, withFailure(earlier.slice(mustNotGrow ? 1 : 0), failure));
  }
  const detail = reason === undefined ? undefined : Buffer.from(reason, "utf8");
  if (!options.uncounted) announce(tables, moment, queue, number, { type: "failed", detail });
  const key = tables.tasks.uniqueKeyOf(task);
  const isPurged =
    (end.cause !== undefined || end === notHandled) &&
    wasPurged(queue, number, lease) &&
    supports(tables.context.level(), "purgedLosses");
  if (dies) {
    tables.meter.count(queue, counters.dead);
    tables.notes.setLosses(number, noLosses);
    const why = unseenCause(options);
    if (why !== undefined)
      tables.context.notices.warn({ queue: queue.name, task: number, what: "is dead", why });
    announceEnd(tables, moment, number, task, { type: "dead", detail, reply });
    const ownKey = key && Buffer.from(key);
    deadLetterTask(tables, moment, {
      number,
      task,
      queue,
      deliveries,
      stays: options.stays === true,
    });
    if (ownKey !== undefined) replaceLateDeath(tables, moment, queue, ownKey);
  } else if (isPurged) {
    tables.context.notices.warn({ queue: queue.name, task: number, ...droppedAfterPurge });
    dropTask(tables, moment, number);
  } else if (expiry !== 0 && expiry <= moment.timestamp) endTask(tables, moment, number, expired);
  else if (key !== undefined && queuedTask(tables, moment, queue, key) !== 0)
    endTask(tables, moment, number, replaced);
  else if (options.delayMs > 0)
    tables.deliveries.putDelayed(number, deliveries, moment.timestamp + options.delayMs);
  else {
    tables.meter.ready(queue, number);
    tables.deliveries.putWaiting(number, deliveries);
    if (lapsed === false || (isProvisional && given === notHandled)) return;
    const expiries = end === leaseEnded ? tables.notes.expiriesOf(number) + 1 : undefined;
    tables.notes.set(number, { lapsed, ...present({ expiries }) });
  }
}

/** Whether the holder may still be working. One that has closed its connection is not. */
function mayResume(
  { deliveries, context }: QueueTables,
  number: number,
  end: GiveBackOptions,
): boolean {
  if (!supports(context.level(), "lateResults")) return false;
  if (end !== notHandled) return end.cause !== undefined;
  const delivery = deliveries.find(number);
  return deliveries.isHeld(delivery) && isReservation(deliveries.ownerAt(delivery));
}

/** Ends a delivery whose lease has expired. */
export function expireLease(tables: QueueTables, moment: Moment, number: number): void {
  const { deliveries, context } = tables;
  const delivery = deliveries.find(number);
  if (!deliveries.isHeld(delivery) || !supports(context.level(), "lateResults"))
    return giveBack(tables, moment, number, leaseEnded);
  const owner = deliveries.ownerAt(delivery);
  context.notices.add(owner, { type: "late" });
  giveBack(tables, moment, number, isCrashReservation(owner) ? holderDisconnected : leaseEnded);
}

/** Updates the task's losses, and returns what `maxLosses` makes of this end of its delivery. */
function countLoss(
  tables: QueueTables,
  queue: QueueState,
  number: number,
  end: GiveBackOptions,
  isExcused: boolean,
): GiveBackOptions {
  const { notes, context } = tables;
  if (end.uncounted || !supports(context.level(), "taskLosses")) return end;
  const { losses, lossesInRow } = notes.lossesOf(number);
  if (end.cause === undefined) {
    if (lossesInRow > 0) notes.setLosses(number, { losses, lossesInRow: 0 });
    return end;
  }
  notes.setLosses(number, { losses: losses + 1, lossesInRow: lossesInRow + 1 });
  const cause = end === holderDisconnected ? workerLost : end.cause;
  const maxLosses = maxLossesOf(tables, queue, number);
  if (isExcused || losses < (maxLosses ?? 0)) return { ...end, cause, uncounted: true };
  if (maxLosses === null) return { ...end, cause };
  return { ...end, cause: tooManyLossesText(cause, losses + 1, maxLosses), dead: true };
}

/** Why a task has died, unless its handler has failed or asked for that, and so knows of it. */
function unseenCause({ cause, reason, dead, stays }: GiveBackOptions): string | undefined {
  if (reason !== undefined) return stays === true || reason === unsettledTask ? reason : undefined;
  return cause ?? (dead === true ? undefined : noReason);
}

/** A death without a reason may be that of a finished task, on a full disk. */
function replyOf({ dead, reason, traits }: GiveBackOptions): Partial<TaskReply> {
  const wasDeclined = dead === true && reason?.startsWith(unstoredResult) === false;
  return { ...present({ traitsJson: traits }), ...(wasDeclined && { hadNoEffect: true }) };
}

/** Most tasks fail in the same place each time, so only the last copy of a stack is kept. */
function withFailure(earlier: readonly TaskFailure[], failure: TaskFailure): TaskFailure[] {
  const isRepeated = ({ stack }: TaskFailure): boolean =>
    stack !== undefined && failure.stack !== undefined && haveSameFrames(stack, failure.stack);
  const kept = earlier.map((each) => (isRepeated(each) ? without(each, "stack") : each));
  return [...kept, failure].slice(-limits.failuresKeptCount);
}

/**
 * Moves a dead task to the dead-letter queue, ignoring that queue's size limit. The task keeps its
 * number, so it can be recognized, but its delivery count restarts. If no dead-letter queue is set
 * or can be created, the task stays in its queue as dead. Either way its expiry is removed, so a
 * dead task is never lost, except by its own `keepDead`.
 */
function deadLetterTask(
  tables: QueueTables,
  moment: Moment,
  dead: {
    readonly number: number;
    readonly task: number;
    readonly queue: QueueState;
    readonly deliveries: number;
    readonly stays: boolean;
  },
): void {
  const { number, task, queue, deliveries, stays } = dead;
  const name = stays ? null : queue.rules.deadLetter;
  const target =
    name === null
      ? undefined
      : (tables.named(name) ?? insertQueue(tables, moment, name, defaultRules));
  dropCopy(tables, queue, number);
  // Without a hook, no lease of an earlier death can be open, so the row stays short.
  const lastLease = queue.rules.onDead
    ? tables.deliveries.leaseAt(tables.deliveries.find(number))
    : 0;
  const death = supports(tables.context.level(), "taskDeaths")
    ? { ...newDeath(deliveries, moment.timestamp), lastLease }
    : newDeath(deliveries, undefined);
  const row = tables.tasks.read(task);
  const { priority } = row;
  if (target === undefined) {
    const isKept = stays || applyKeepRule(tables, moment, task, "dead");
    if (row.expiresAtMs !== 0)
      tables.tasks.put({ ...row, expiresAtMs: 0 }, tables.tasks.payload(task));
    tables.deliveries.putDead(number, death);
    if (isKept === false) removeDeadTask(tables, queue, number);
    return;
  }
  if (queue.rules.onDead) keepCopy(tables, moment, task, death);
  // Without an origin, its key would have to be free there, and its overrides would apply.
  const isMarked = queue.rules.marksDead || row.key !== undefined || row.profile !== undefined;
  const payload = ownedValue(tables.tasks.payload(task));
  tables.removeTask(number, task);
  tables.tasks.put(
    {
      ...row,
      queue: target.number,
      priority: fittedPriority(target.rules, priority),
      expiresAtMs: 0,
      origin: isMarked ? { queue: queue.number, priority, deliveries } : undefined,
    },
    payload,
  );
  tables.meter.ready(target, number);
}
