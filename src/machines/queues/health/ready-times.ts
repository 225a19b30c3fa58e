/**
 * When the waiting tasks of one queue became ready. A task that has waited since its push needs no
 * entry. The others get one when their delay ends or they return, because their rows keep no such
 * time. Entries are not stored, so no task counts as ready before the loaded checkpoint.
 */
import type { HeapMeter } from "../../../state/heap-meter.ts";
import { SortedRows, sortedRowsBytes } from "../../sorted-rows.ts";

/** The size of the index without entries. Its owner counts this. */
export const readyTimesBytes = 2 * sortedRowsBytes + 48;

/** A read that has to skip more entries than this leaves the rest to later reads. */
const skipMaxCount = 1_000;

export class ReadyTimes {
  /** Rows of (task number, time). */
  readonly #byTask: SortedRows;
  /** Rows of (time, task number). */
  readonly #byTime: SortedRows;
  /** All waiting tasks up to this number have entries. Only a push adds a task without one. */
  #cursor = 0;

  constructor(heap: HeapMeter) {
    this.#byTask = new SortedRows(2, heap);
    this.#byTime = new SortedRows(2, heap);
  }

  get size(): number {
    return this.#byTask.size;
  }

  /** The task with the earliest entry. There must be one. */
  get earliest(): number {
    return this.#byTime.first(1);
  }

  of(task: number): number | undefined {
    let found: number | undefined;
    this.#byTask.each(task - 1, (number, atMs) => {
      if (number === task) found = atMs;
      return false;
    });
    return found;
  }

  set(task: number, atMs: number): void {
    this.take(task);
    this.#byTask.add(task, atMs);
    this.#byTime.add(atMs, task);
  }

  /** Removes the task's entry, if any, and returns its time. */
  take(task: number): number | undefined {
    const atMs = this.of(task);
    if (atMs === undefined) return undefined;
    this.#byTask.delete(task, atMs);
    this.#byTime.delete(atMs, task);
    return atMs;
  }

  /** The lowest waiting task without an entry, or Infinity if none was found. */
  lowestWithout(waitingAbove: (number: number) => number): number {
    for (let count = 0; count < skipMaxCount; count++) {
      const task = waitingAbove(this.#cursor);
      if (task === Infinity || this.of(task) === undefined) return task;
      this.#cursor = task;
    }
    return Infinity;
  }
}
