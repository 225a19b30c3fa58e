/** A task that a purge, or the deletion of its queue, is about to drop. */
import { must } from "../../base/assert.ts";
import { without } from "../../base/present.ts";
import type { PeekedTask } from "../../protocol/verbs/requests.ts";
import { type Value, isReference } from "../../values/reference.ts";
import type { QueueTables } from "./queue-tables.ts";
import { taskView } from "./task-view.ts";

/** It shares no memory with the tables. */
export interface DroppedTask extends Omit<PeekedTask, "payload"> {
  readonly value: Value;
  /** Whether a workflow run was waiting for it. The run is told that it was cancelled. */
  readonly isOfRun: boolean;
}

/** Returns `undefined` if the task is in another queue. */
export function droppedTask(
  tables: QueueTables,
  name: string,
  number: number,
): DroppedTask | undefined {
  const task = tables.tasks.find(number);
  const queue = tables.queueOf(task);
  if (queue.name !== name) return undefined;
  const value = tables.tasks.payload(task);
  return {
    ...without(must(taskView(tables, queue, number, 0)), "payload"),
    value: isReference(value) ? value : Buffer.from(value),
    isOfRun: tables.replies.has(number),
  };
}
