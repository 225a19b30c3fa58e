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

/** Order of a queue of type fifo: one priority. */
export class SingleOrder implements Order {
  readonly #fifo = new TaskList(0);

  add(_priority: Int64, number: number): void {
    this.#fifo.add(number);
  }

  leave(_priority: Int64, number: number): void {
    this.#fifo.delete(number);
  }

  first(): number {
    return this.#fifo.first;
  }

  lowest(): number {
    return this.#fifo.first;
  }

  each(visit: (fifo: TaskList) => boolean): void {
    if (this.#fifo.size > 0) visit(this.#fifo);
  }
}
