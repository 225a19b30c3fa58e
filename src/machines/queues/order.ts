/** A queue's waiting tasks in delivery order, with one {@link TaskList} for each priority. */
import type { Int64 } from "../../protocol/requests.ts";
import { NumberSet } from "../number-set.ts";

export interface Order {
  add(priority: Int64, number: number): void;
  /** A task that is there waits no more. */
  leave(priority: Int64, number: number): void;
  /** The task that is next, or 0. It stays. */
  first(): number;
  /** The lowest number of all, or 0. */
  lowest(): number;
  /** Visits non-empty lists in order until `visit` returns false. Nothing may change meanwhile. */
  each(visit: (fifo: TaskList) => boolean): void;
}

/** The tasks of one priority that wait, by number. */
export class TaskList extends NumberSet {
  readonly priority: Int64;

  constructor(priority: Int64) {
    super();
    this.priority = priority;
  }
}
