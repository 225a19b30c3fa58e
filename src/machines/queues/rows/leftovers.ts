/**
 * Removes what a deleted queue leaves besides its tasks: events with their results and kept tasks,
 * dedup ids, and rate windows. Below feature level 4 these stay until they expire.
 *
 * A leftover is any such row whose queue does not exist. Nothing else records the deletion, so the
 * rule also covers queues that were deleted before the upgrade.
 */
import { must } from "../../../base/assert.ts";
import { type Steps, eachInSteps } from "../../../base/time/steps.ts";
import type { HeapMeter } from "../../../state/heap-meter.ts";
import type { MachineContext } from "../../notices.ts";
import { NumberSet } from "../../number-set.ts";
import { supports } from "../../rule-levels.ts";

export interface RowsOfQueues {
  /** Its keys are the numbers of the queues that have rows. */
  readonly queues: ReadonlyMap<number, unknown>;
  /** Removes the same row on every replica, and returns the number of items in it. */
  removeFirstOf(queue: number): number;
}

export class Leftovers {
  readonly #context: MachineContext;
  readonly #tables: readonly RowsOfQueues[];
  /** All deleted queues that have rows, and some whose rows are gone since. */
  readonly #queues: NumberSet;

  constructor(context: MachineContext, heap: HeapMeter, tables: readonly RowsOfQueues[]) {
    this.#queues = new NumberSet(heap);
    this.#context = context;
    this.#tables = tables;
  }

  *loaded(exists: (queue: number) => boolean): Steps {
    for (const { queues } of this.#tables)
      yield* eachInSteps(queues.keys(), (queue) => {
        if (!exists(queue)) this.queueDeleted(queue);
      });
  }

  queueDeleted(queue: number): void {
    if (!this.#has(queue) && this.#tableOf(queue) !== undefined) this.#queues.add(queue);
  }

  /** A failed group brings back the queue that it has deleted. */
  queueCreated(queue: number): void {
    if (this.#has(queue)) this.#queues.delete(queue);
  }

  isDue(): boolean {
    const queues = this.#queues;
    while (queues.size > 0 && this.#tableOf(queues.first) === undefined)
      queues.delete(queues.first);
    return queues.size > 0 && supports(this.#context.level(), "wholeQueueDeletion");
  }

  /** Removes one batch, oldest queue first. Returns how much of `maxRows` it has used. */
  remove(maxRows: number): number {
    let rows = 0;
    while (rows < maxRows && this.isDue()) {
      const queue = this.#queues.first;
      rows += must(this.#tableOf(queue)).removeFirstOf(queue);
    }
    return Math.min(rows, maxRows);
  }

  #has(queue: number): boolean {
    return this.#queues.nextAbove(queue - 1) === queue;
  }

  #tableOf(queue: number): RowsOfQueues | undefined {
    return this.#tables.find(({ queues }) => queues.has(queue));
  }
}
