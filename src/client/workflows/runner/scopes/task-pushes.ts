/**
 * The pushes of a run's tasks that have no outcome in its history. A retry may skip such a push,
 * although its handler has acted or is still running.
 */
import {
  type HistoryEvent,
  idempotencyKeyOfPush,
  keyOfCall,
  type PushedTask,
} from "../../../../protocol/workflow-history.ts";

export class TaskPushes {
  /** Both by the key of the call. */
  readonly #open = new Map<string, readonly PushedTask[]>();
  readonly #last = new Map<string, PushedTask>();

  /** Gets all events, skipped or not. */
  observe(event: HistoryEvent): void {
    if ("renews" in event) for (const key of event.renews) this.#open.delete(key);
    if (!("type" in event) || event.type !== "task") return;
    const key = keyOfCall(event);
    if (event.event === "done") this.#open.delete(key);
    else if (event.event === "begun" && event.task !== undefined) {
      this.#open.set(key, [...this.of(key), event.task]);
      if (event.hasUndo) this.#last.set(key, event.task);
    }
    // Any other error is that of a refused push, or of a handler that has succeeded.
    else if ("error" in event && event.error.code === "TASKFAILED")
      this.#open.set(key, this.of(key).slice(0, -1));
  }

  /** Oldest first. They share one idempotency key. */
  of(key: string): readonly PushedTask[] {
    return this.#open.get(key) ?? [];
  }

  /** The key that the last handler of a task with an undo has got. */
  idempotencyKeyOf(key: string): string | undefined {
    const task = this.#last.get(key);
    return task && idempotencyKeyOfPush(task.call);
  }
}
