/**
 * The payload bytes that a cautious subscription may still prefetch. A consumer starts its tasks in
 * order, so those that it has not begun are the last ones delivered, and its credit shows how many.
 */
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";

export class PrefetchBudget {
  /** The value of {@link #totalBytes} before each of the last deliveries, oldest first. */
  readonly #before = new Fifo<number>();
  #totalBytes = 0;

  delivered(tasks: readonly DeliveredTask[]): void {
    for (const { payload } of tasks) {
      if (this.#before.length === limits.prefetchMaxCount) this.#before.shift();
      this.#before.push(this.#totalBytes);
      this.#totalBytes += payload.length;
    }
  }

  /** What is left while the consumer holds the last `count` tasks. */
  leftBytes(count: number): number {
    if (count > limits.prefetchMaxCount) return 0;
    const { length } = this.#before;
    if (count <= 0 || length === 0) return limits.prefetchMaxBytes;
    const heldBytes = this.#totalBytes - this.#before.at(Math.max(0, length - count));
    return Math.max(0, limits.prefetchMaxBytes - heldBytes);
  }
}
