/** The operations of workflow runs on their tasks. */
import type { Moment } from "../machine.ts";
import { type OperationReader, operationCodes } from "../operation.ts";
import type { CountOutcome, ErrorOutcome, PushedOutcome } from "../outcome.ts";
import { readReplyAddress } from "../reply-address.ts";
import { pushTask } from "./push.ts";
import type { QueueTables } from "./queue-tables.ts";
import { cancelled, endTask } from "./task-end.ts";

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
  else if (operation.code === operationCodes.queueCancelForRun)
    endTask(tables, moment, task, cancelled);
  return { kind: "count", count: task === 0 ? 0 : 1 };
}
