/**
 * The acknowledged tasks of queues with `keepValues`, in the layout of `task-row.ts`. Each stays,
 * with its notes, for as long as its `done` event.
 */
import { CountedMap } from "../../../state/heap-meter.ts";
import type { State } from "../../../state/state.ts";
import { type NumberSet, changeSet, numberSetBytes } from "../../number-set.ts";
import { TaskRows, taskReferences } from "./task-row.ts";

export const doneTaskReferences = { ...taskReferences, id: 38 };

export class DoneTasks {
  readonly rows: TaskRows;
  /** The task numbers, by the number of their queue. */
  readonly byQueue: CountedMap<number, NumberSet>;

  constructor(state: State) {
    this.byQueue = new CountedMap(state.heap, numberSetBytes);
    this.rows = new TaskRows(state, doneTaskReferences.id);
    this.rows.table.onChange = (before, after) => {
      if (before !== 0) this.#index(before, "delete");
      if (after !== 0) this.#index(after, "add");
    };
  }

  loaded(): void {
    this.rows.table.each((address) => this.#index(address, "add"));
  }

  /** Copies a row of the table of tasks. */
  add(tasks: TaskRows, task: number): void {
    this.rows.put(tasks.read(task), tasks.payload(task));
  }

  /** Returns whether the task was kept. */
  maybeRemove(number: number): boolean {
    const task = this.rows.find(number);
    if (task !== 0) this.rows.removeAt(task);
    return task !== 0;
  }

  #index(task: number, change: "add" | "delete"): void {
    changeSet(this.byQueue, this.rows.queueOf(task), change, this.rows.numberOf(task));
  }
}
