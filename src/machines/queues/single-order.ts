/** The delivery order of a FIFO queue, which has a single priority. */
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { HeapMeter } from "../../state/heap-meter.ts";
import { type Order, type OrderedTasks, TaskList, listsOf, taskListBytes } from "./order.ts";

export class SingleOrder implements Order {
  readonly numbers: TaskList;
  readonly emptyBytes = taskListBytes;

  constructor(heap: HeapMeter, tasks?: OrderedTasks) {
    this.numbers = tasks?.lists[0] ?? new TaskList(0, heap);
    tasks?.numbers.clear();
  }

  add(_priority: Int64, number: number): void {
    this.numbers.add(number);
  }

  leave(_priority: Int64, number: number): void {
    this.numbers.delete(number);
  }

  first(): number {
    return this.numbers.first;
  }

  listOf(): TaskList {
    return this.numbers;
  }

  each(visit: (fifo: TaskList) => boolean): void {
    if (this.numbers.size > 0) visit(this.numbers);
  }

  release(): OrderedTasks {
    return { numbers: this.numbers.copy(), lists: listsOf(this) };
  }
}
