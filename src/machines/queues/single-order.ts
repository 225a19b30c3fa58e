/** The delivery order of a FIFO queue, which has a single priority. */
import type { Int64 } from "../../protocol/requests.ts";
import { type Order, TaskList } from "./order.ts";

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
