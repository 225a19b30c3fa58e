/** The delivery order of a priority queue: its lists, and the numbers of all their tasks. */
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet } from "../number-set.ts";
import type { Order, OrderedTasks } from "./order.ts";
import { PriorityLists } from "./priority-lists.ts";

export class PriorityOrder extends PriorityLists implements Order {
  readonly numbers: NumberSet;

  constructor(order: QueueOrder, heap: HeapMeter, tasks?: OrderedTasks) {
    super(order, heap, tasks?.lists);
    this.numbers = tasks?.numbers ?? new NumberSet(heap);
  }

  override add(priority: Int64, number: number): void {
    super.add(priority, number);
    this.numbers.add(number);
  }

  override leave(priority: Int64, number: number): void {
    super.leave(priority, number);
    this.numbers.delete(number);
  }

  first(): number {
    return this.firstList?.first ?? 0;
  }

  release(): OrderedTasks {
    return { numbers: this.numbers, lists: this.releaseLists() };
  }
}
