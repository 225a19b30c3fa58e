/** The calls of an open run, as the node reads them without a worker, and its messages to tasks. */
import type { PushedTask } from "../../protocol/workflow-history.ts";
import { isFinished } from "../../protocol/workflow-verbs.ts";
import { operationCodes } from "../operation.ts";
import { replyAddressOf } from "../reply-address.ts";
import { RecordedCalls, openTasks } from "./rewind-plan.ts";
import { type RunRow, slotOfRun } from "./run-row.ts";
import { type RunTables, hasFeature, sessionOf } from "./run-tables.ts";

/** `undefined` if the history cannot be read. */
export function callsOf(tables: RunTables, run: RunRow): RecordedCalls | undefined {
  const { recordsCount } = sessionOf(tables, run);
  return RecordedCalls.of(tables.sessions.records.summaries(run.number, recordsCount));
}

export function cancelTasks(tables: RunTables, run: RunRow, tasks: readonly PushedTask[]): void {
  const code = hasFeature(tables, "taskStops") ? "queueStopForRun" : "queueCancelForRun";
  for (const task of tasks) send(tables, run, task, operationCodes[code]);
}

/** A backup holds each partition as of its own moment, so it may lack a task and its reply. */
export function checkTasks(tables: RunTables, run: RunRow): void {
  if (isFinished(run)) return;
  for (const task of openTasks(callsOf(tables, run)?.calls ?? []))
    send(tables, run, task, operationCodes.queueCheckForRun);
}

function send(
  { sessions }: RunTables,
  { number, restarts, id }: RunRow,
  task: PushedTask,
  code: number,
): void {
  const slot = slotOfRun(id);
  const { queueSlot, bytes } = replyAddressOf({ number, restarts, slot }, task);
  sessions.context.messages.send({ code, name: task.call, from: slot, to: queueSlot, body: bytes });
}
