/** The operations of workflow runs on their tasks. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Moment } from "../../machine.ts";
import { type OperationReader, operationCodes } from "../../operation.ts";
import type { CountOutcome, ErrorOutcome, PushedOutcome } from "../../outcome.ts";
import { readReplyAddress } from "../../reply-address.ts";
import { leased } from "../rows/delivery-row.ts";
import { pushTask } from "./push.ts";
import type { QueueTables } from "../queue-tables.ts";
import { cancelled, endTask, notifyHolder } from "./task-end.ts";

/** Body: u8 bytes and the traceparent, reply address, a push without a key or dedup id. */
export function pushForRun(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): PushedOutcome | ErrorOutcome {
  const traceparent = operation.bytes(operation.u8());
  const address = readReplyAddress(operation);
  const outcome = pushTask(
    tables,
    operation,
    moment,
    traceparent.length === 0 ? undefined : traceparent,
  );
  if (outcome.kind === "pushed") tables.replies.add(outcome.task, address);
  return outcome;
}

/**
 * Checks or cancels a task; the body is its reply address. A task that has ended is reported as
 * lost too. Its real reply has then reached the run already, and only the first one counts.
 */
export function checkForRun(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome {
  const address = readReplyAddress(operation);
  const task = tables.replies.taskOf(address);
  if (task === 0) tables.replies.send(address, { state: "lost" });
  else if (operation.code === operationCodes.queueCancelForRun) {
    if (tables.replies.stopOf(task) === undefined) endTask(tables, moment, task, cancelled);
    // A worker of version 0.6.0 has taken over the run during its stop.
    else stopTask(tables, moment, task, limits.stepGraceDefaultMs);
  }
  return { kind: "count", count: task === 0 ? 0 : 1 };
}

/**
 * Like a cancel, but a leased task ends only with its delivery or its grace, and then counts as 1.
 * Body: reply address, [f64 grace ms; Infinity = no limit].
 */
export function stopForRun(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome {
  const address = readReplyAddress(operation);
  const graceMs = operation.at < operation.end ? operation.f64() : limits.stepGraceDefaultMs;
  const task = tables.replies.taskOf(address);
  if (task === 0) tables.replies.send(address, { state: "lost" });
  else stopTask(tables, moment, task, graceMs);
  return { kind: "count", count: tables.replies.has(task) ? 1 : 0 };
}

/** Cancels a task whose grace has passed. */
export function giveUpTask(tables: QueueTables, moment: Moment, number: number): void {
  const { graceMs } = must(tables.replies.stopOf(number));
  notifyHolder(tables, "cancelled", number);
  endTask(tables, moment, number, { ...cancelled, reply: { givenUpAfterMs: graceMs } });
}

/** The earliest limit holds, so a worker may repeat the stop after a crash. */
function stopTask(tables: QueueTables, moment: Moment, number: number, graceMs: number): void {
  const { deliveries, replies } = tables;
  if (deliveries.stateAt(deliveries.find(number)) !== leased)
    return endTask(tables, moment, number, { ...cancelled, reply: { wasStopped: true } });
  const earlier = replies.stopOf(number);
  const untilMs = moment.timestamp + graceMs;
  if (earlier === undefined) notifyHolder(tables, "stopping", number);
  if (earlier === undefined || untilMs < earlier.untilMs)
    replies.setStop(number, { untilMs, graceMs });
}
