/**
 * How many failures and losses a task has left. A loss is a delivery that ends without a word from
 * its holder: the lease expires, or the holder is gone.
 */
import { limits } from "../../../base/limits.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { limitIn, maxLossesIn } from "../rows/task-profile.ts";
import { supports } from "../../rule-levels.ts";

export interface DeliveryFlags {
  last?: true;
  alone?: true;
  losses?: number;
  provisional?: true;
  once?: true;
  awaitsBegin?: true;
}

/** 0 = unlimited. */
export function maxDeliveriesOf(tables: QueueTables, queue: QueueState, number: number): number {
  return limitIn(tables.overridesOf(number)) ?? queue.rules.maxDeliveries;
}

/** `null` if each loss counts as a delivery. */
export function maxLossesOf(tables: QueueTables, queue: QueueState, number: number): number | null {
  return maxLossesIn(tables.overridesOf(number)) ?? queue.rules.maxLosses;
}

/** How many losses in a row a waiting task would survive. */
export function survivedLosses(tables: QueueTables, queue: QueueState, number: number): number {
  const maxLosses = maxLossesOf(tables, queue, number);
  if (maxLosses === null) return survivedFailures(tables, queue, number);
  return Math.max(0, maxLosses - tables.notes.lossesOf(number).losses);
}

/** Whether the task must not start twice, so that even an orderly stop makes it dead. */
export function runsOnce(tables: QueueTables, queue: QueueState, number: number): boolean {
  return (
    maxDeliveriesOf(tables, queue, number) === 1 &&
    !maxLossesOf(tables, queue, number) &&
    supports(tables.context.level(), "singleAttempts")
  );
}

/** The warnings for the consumer of a waiting task, or `undefined` if there is none. */
export function deliveryFlags(
  tables: QueueTables,
  queue: QueueState,
  number: number,
): DeliveryFlags | undefined {
  const last = survivedFailures(tables, queue, number) === 0;
  const { losses, lossesInRow } = tables.notes.lossesOf(number);
  const alone =
    lossesInRow >= limits.taskLossesBeforeIsolationCount ||
    (losses > 0 && survivedLosses(tables, queue, number) === 0);
  if (!(last || losses > 0) || !supports(tables.context.level(), "taskLosses")) return undefined;
  if (losses === 0 && !alone)
    return runsOnce(tables, queue, number) ? { last: true, once: true } : { last: true };
  return { ...(last && { last }), ...(alone && { alone }), ...(losses > 0 && { losses }) };
}

/**
 * One loss is no evidence against a task. So its first repeat does not run alone, even if the next
 * loss would make it dead. Instead it stays provisional, and that loss is forgiven.
 */
export function hasOnlyOneLoss({ notes, context }: QueueTables, number: number): boolean {
  return notes.lossesOf(number).losses === 1 && supports(context.level(), "forgivenLoss");
}

function survivedFailures(tables: QueueTables, queue: QueueState, number: number): number {
  const { deliveries } = tables;
  const maxDeliveries = maxDeliveriesOf(tables, queue, number) || Infinity;
  return Math.max(0, maxDeliveries - deliveries.deliveriesAt(deliveries.find(number)) - 1);
}
