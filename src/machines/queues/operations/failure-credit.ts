/** What the failures of tasks cost their queue, and what successes earn (`failures/breakers.ts`). */
import type { Moment } from "../../machine.ts";
import { maxDeliveriesOf } from "./attempts.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";

/** Returns `undefined` if there is room for the failure, or else the delay of the task. */
export function spendCredit(
  tables: QueueTables,
  moment: Moment,
  { queue, number }: { queue: QueueState; number: number },
  asked: { uncounted: boolean; delayMs: number; dead?: boolean; reason?: string | undefined },
): number | undefined {
  if (!tables.context.pressure.has("limitsFailures")) return undefined;
  const { uncounted, delayMs, dead = false } = asked;
  // A delay alone costs memory too, because the queue goes on to unpack its next tasks.
  if (uncounted && delayMs === 0 && !dead) return undefined;
  const { keepMs } = queue.rules;
  const maxDeliveries = maxDeliveriesOf(tables, queue, number);
  const delivery = tables.deliveries.find(number);
  const counted = tables.deliveries.deliveriesAt(delivery);
  const isLast = dead || (!uncounted && maxDeliveries > 0 && counted >= maxDeliveries);
  const hasFailed = tables.notes.hasFailures(number);
  // A bare nack records nothing but the count, unless the task dies.
  const isBareRetry = counted > 1 && asked.reason === undefined && !isLast;
  // A detached worker never runs a task more often than its limits say.
  const mustCount = !uncounted && tables.deliveries.outlastsOwner(delivery);
  const leastDelayMs = tables.breakers.failed(queue.number, moment.timestamp, {
    cost: failureCostIn(queue),
    // A kept event needs memory at every failure.
    isRepeated: keepMs === null && (hasFailed || isBareRetry),
    isFinal: dead || mustCount || (isLast && counted === 1),
  });
  return leastDelayMs && Math.max(delayMs, leastDelayMs);
}

/** Called before a task that has succeeded is removed. */
export function earnCredit(tables: QueueTables, queue: QueueState, number: number): void {
  const hasFailed = tables.deliveries.deliveriesAt(tables.deliveries.find(number)) > 1;
  tables.breakers.succeeded(queue.number, hasFailed ? failureCostIn(queue) : 0);
}

/** The task to deliver next, or 0. Tasks of groups always keep their order. */
export function nextTask({ breakers }: QueueTables, queue: QueueState, nowMs: number): number {
  const triesNewest =
    breakers.count > 0 && breakers.triesNewest(queue.number, nowMs, failureCostIn(queue));
  return (triesNewest && queue.order.numbers.previousBelow(Infinity)) || queue.next();
}

/** A task that leaves its bundle and fails needs the memory of eight bundled ones. */
function failureCostIn(queue: QueueState): number {
  return queue.bundles.size > 0 ? 8 : 1;
}
