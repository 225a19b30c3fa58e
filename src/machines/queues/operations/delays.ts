/** Ends the delays of tasks: when they are due, or early for all that wait for a retry. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import type { CountOutcome, ErrorOutcome } from "../../outcome.ts";
import type { QueueTables } from "../queue-tables.ts";
import { sweptQueue } from "./sweep.ts";

/**
 * Body: name, f64 highest task number as in a purge, f64 task to start after.
 * `node/requests/sweep.ts` repeats it. With that cursor, a task that fails again meanwhile is not
 * retried twice.
 */
export function retryTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const queue = sweptQueue(tables, operation);
  if ("kind" in queue) return queue;
  const upTo = operation.f64() || moment.number;
  const numbers: number[] = [];
  queue.retrying.each(
    operation.f64(),
    (number) => number <= upTo && numbers.push(number) < limits.sweepMaxRows,
  );
  for (const number of numbers) endDelay(tables, number, moment.timestamp);
  const count = numbers.length;
  return {
    kind: "count",
    count,
    ...(count === limits.sweepMaxRows && { next: must(numbers.at(-1)) }),
  };
}

/** Makes a delayed task wait. It has been due since `dueAtMs`, or since its push if that is later. */
export function endDelay(tables: QueueTables, number: number, dueAtMs: number): void {
  const { deliveries, tasks } = tables;
  const task = tasks.find(number);
  tables.meter.ready(tables.queueOf(task), number, Math.max(dueAtMs, tasks.pushedAtMs(task)));
  deliveries.putWaiting(number, deliveries.deliveriesAt(deliveries.find(number)));
}
