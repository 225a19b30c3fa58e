/**
 * The acknowledged tasks that `keepValues` or `keepDone` keeps, in the layout of `task-row.ts`. Each
 * has its notes, and a `done` event. Add the event first, and remove it last.
 */
import type { Steps } from "../../../base/time/steps.ts";
import { CountedMap } from "../../../state/heap-meter.ts";
import type { State } from "../../../state/state.ts";
import { type NumberSet, changeSet, numberSetBytes } from "../../number-set.ts";
import { SortedRows } from "../../sorted-rows.ts";
import type { EventRows } from "./event-rows.ts";
import { KeptKeys } from "./kept-keys.ts";
import { type KeepLimits, isCounted, keepRuleIn, keepTimeOf } from "./task-profile.ts";
import { TaskRows, taskReferences } from "./task-row.ts";

export const doneTaskReferences = { ...taskReferences, id: 38 };

export class DoneTasks {
  readonly rows: TaskRows;
  readonly keys: KeptKeys;
  /** The task numbers, by the number of their queue. */
  readonly byQueue: CountedMap<number, NumberSet>;
  /** Rows of (time at which its own `keepDone.for` ends, task number). */
  readonly deadlines: SortedRows;
  /** The numbers of their events, which give the order of their ends. See `isCounted`. */
  readonly #countedEnds: CountedMap<number, NumberSet>;
  readonly #otherEnds: CountedMap<number, NumberSet>;
  readonly #events: EventRows;

  constructor(state: State, events: EventRows) {
    this.#events = events;
    this.byQueue = new CountedMap(state.heap, numberSetBytes);
    this.deadlines = new SortedRows(2, state.heap);
    this.#countedEnds = new CountedMap(state.heap, numberSetBytes);
    this.#otherEnds = new CountedMap(state.heap, numberSetBytes);
    this.rows = new TaskRows(state, doneTaskReferences.id);
    this.keys = new KeptKeys(this.rows, "done", state.heap);
    this.rows.table.onChange = (before, after) => {
      if (before !== 0) this.#index(before, "delete");
      if (after !== 0) this.#index(after, "add");
    };
  }

  *loaded(): Steps {
    yield* this.rows.table.eachInSteps((address) => this.#index(address, "add"));
  }

  has(queue: number, number: number): boolean {
    const task = this.rows.find(number);
    return task !== 0 && this.rows.queueOf(task) === queue;
  }

  /** When its own rule removes a kept task, or Infinity. */
  deadlineOf(number: number): number {
    const task = this.rows.find(number);
    const queue = this.rows.queueOf(task);
    const { atMs } = this.#events.factsOf(queue, this.#events.lastEndRow(queue, number));
    return atMs + keepTimeOf(keepRuleIn(this.rows.overridesOf(task), "done"));
  }

  /** How many tasks of the queue count towards a rule's `count`. */
  countedIn(queue: number): number {
    return this.#countedEnds.get(queue)?.size ?? 0;
  }

  /** Returns the counted task that ended first, if the queue has at least `count`, or else 0. */
  firstBeyondCount(queue: number, count: number): number {
    const ends = this.#countedEnds.get(queue);
    return ends === undefined || ends.size < count
      ? 0
      : this.#events.factsOf(queue, ends.first).task;
  }

  /** The rule of feature level 4, at which both limits apply to all done tasks of the queue. */
  firstBeyond(queue: number, { forMs, count }: KeepLimits, nowMs: number): number {
    const size = this.byQueue.get(queue)?.size;
    if (size === undefined) return 0;
    const firsts = [this.#countedEnds, this.#otherEnds].map((ends) => ends.get(queue)?.first);
    const first = Math.min(...firsts.map((event) => event ?? Infinity));
    const { task, atMs } = this.#events.factsOf(queue, first);
    return size >= count || atMs + forMs <= nowMs ? task : 0;
  }

  /** Copies a row of the table of tasks. */
  add(task: number): void {
    this.rows.table.put(this.rows.table.prepareCopy(task));
  }

  /** Returns whether the task was kept. */
  maybeRemove(number: number): boolean {
    const task = this.rows.find(number);
    if (task !== 0) this.rows.removeAt(task);
    return task !== 0;
  }

  #index(task: number, change: "add" | "delete"): void {
    const queue = this.rows.queueOf(task);
    const number = this.rows.numberOf(task);
    changeSet(this.byQueue, queue, change, number);
    const rule = keepRuleIn(this.rows.overridesOf(task), "done");
    const event = this.#events.lastEndRow(queue, number);
    changeSet(isCounted(rule) ? this.#countedEnds : this.#otherEnds, queue, change, event);
    const keptMs = keepTimeOf(rule);
    if (keptMs < Infinity)
      this.deadlines[change](this.#events.factsOf(queue, event).atMs + keptMs, number);
    this.keys.index(task, change);
  }
}
