/** A queue's waiting tasks in delivery order, with one {@link TaskList} for each priority. */
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet, numberSetBytes } from "../number-set.ts";

/** The size of a list of one task, with its priority. */
export const taskListBytes = numberSetBytes + 32;

export interface Order {
  /** The memory of the order without tasks. Its owner counts this, and the order counts the rest. */
  readonly emptyBytes: number;
  /** The task numbers of all priorities. Only the order changes them. */
  readonly numbers: NumberSet;
  add(priority: Int64, number: number): void;
  /** Removes a task, which must be present. */
  leave(priority: Int64, number: number): void;
  /** Returns the next task without removing it, or 0 if there is none. */
  first(): number;
  /** For a priority without tasks, returns an empty list or `undefined`. */
  listOf(priority: Int64): TaskList | undefined;
  /**
   * Visits the non-empty lists in order until `visit` returns false. It must not modify them.
   * `from` is the priority to begin with, which must have tasks.
   */
  each(visit: (fifo: TaskList) => boolean, from?: Int64): void;
  /** Gives up the tasks, for the constructor of another order. This one must not be used again. */
  release(): OrderedTasks;
}

/** Orders pass on whole lists, so that a long queue changes its type without a stall. */
export interface OrderedTasks {
  readonly numbers: NumberSet;
  /** None is empty. */
  readonly lists: readonly TaskList[];
}

export function listsOf(order: Pick<Order, "each">): TaskList[] {
  const lists: TaskList[] = [];
  order.each((list) => lists.push(list) > 0);
  return lists;
}

/** The waiting tasks of one priority that have rows, sorted by number. */
export class TaskList extends NumberSet {
  readonly priority: Int64;

  constructor(priority: Int64, heap: HeapMeter) {
    super(heap);
    this.priority = priority;
  }
}
