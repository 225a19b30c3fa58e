/** A queue in memory: its row, task counts and order. All can be rebuilt from the tables. */
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet, type SortedNumbers, numberSetBytes } from "../number-set.ts";
import type { BundleList } from "./bundle-list.ts";
import { type Outcomes, outcomesBytes } from "./health/outcomes.ts";
import type { ReadyTimes } from "./health/ready-times.ts";
import type { BundledTask } from "./rows/bundle-row.ts";
import { dead, delayed, leased, waiting } from "./rows/delivery-row.ts";
import type { Order, OrderedTasks, TaskList } from "./order.ts";
import { PriorityOrder } from "./priority-order.ts";
import { isSameType } from "./queue-priorities.ts";
import type { QueueRow } from "./rows/queue-row.ts";
import { type QueueRules, priorityProblem } from "./rows/queue-rules.ts";
import { RangeOrder } from "./range-order.ts";
import { SingleOrder } from "./single-order.ts";
import type { TaskGroups } from "./task-groups.ts";

/** The objects of a queue and its rules, and its entries in the maps of queues. */
const queueBytes = 1_270;

/** The numbers that a walk of waiting tasks visits. */
interface Walk {
  readonly groupedAfter: number;
  /** The priority to begin with. Default: the first. */
  readonly from?: Int64 | undefined;
  /** The lower bound for the priority that has this place in the walk. */
  readonly afterIn: (place: number) => number;
  readonly upTo: number;
}

export class QueueState {
  readonly number: number;
  readonly nameBytes: Buffer;
  readonly name: string;
  #row: QueueRow;
  /** True once the queue is deleted. Its remaining tasks are then dropped in batches. */
  wasDeleted = false;
  /** Task counts, indexed by state. */
  readonly counts: number[] = [0, 0, 0, 0];
  /** The total payload size of the queue's tasks. */
  payloadBytes = 0;
  /**
   * The log time at which the queue last became able to deliver, had a limit lifted, or ended a
   * lease. Not part of the replicated state: a loaded queue starts with the time of its checkpoint.
   */
  offeredSinceMs = 0;
  /** The queue's newest row in activity-ring.ts. */
  activityRow = -1;
  /** Created with the first figure, and not replicated either. */
  outcomes: Outcomes | undefined;
  /** Present while it has entries. */
  readyTimes: ReadyTimes | undefined;
  /** The delayed tasks that wait for a retry. */
  readonly retrying: NumberSet;
  /** The waiting tasks that are in neither a group nor a bundle. */
  order: Order;
  /** The bundled tasks, by priority. No list is empty. */
  readonly bundles: Map<Int64, BundleList>;
  /** Created when the queue receives its first grouped task. */
  groups: TaskGroups | undefined;
  readonly #delayed: NumberSet;
  readonly #leased: NumberSet;
  readonly #dead: NumberSet;
  readonly #heap: HeapMeter;

  constructor(row: QueueRow, heap: HeapMeter) {
    this.#heap = heap;
    this.bundles = new CountedMap(heap, 2 * numberSetBytes);
    this.#delayed = new NumberSet(heap);
    this.retrying = new NumberSet(heap);
    this.#leased = new NumberSet(heap);
    this.#dead = new NumberSet(heap);
    this.#row = row;
    this.number = row.number;
    this.nameBytes = row.name;
    this.name = row.name.toString("latin1");
    this.order = orderOf(row.rules, heap);
  }

  /** The memory of the queue without tasks. */
  get emptyBytes(): number {
    const optional = (this.groups?.emptyBytes ?? 0) + (this.outcomes ? outcomesBytes : 0);
    return queueBytes + 2 * this.name.length + this.order.emptyBytes + optional;
  }

  get row(): QueueRow {
    return this.#row;
  }

  /** Replaces the row after an alter, or after its undo. The rules must allow all present tasks. */
  set row(row: QueueRow) {
    const keepsOrder = haveSameOrder(this.rules, row.rules);
    this.#row = row;
    if (keepsOrder) return;
    const heap = this.#heap;
    const replace = (order: Order): Order => orderOf(row.rules, heap, order.release());
    heap.bytes -= this.emptyBytes;
    this.order = replace(this.order);
    this.groups?.replaceLine(replace);
    heap.bytes += this.emptyBytes;
  }

  get rules(): QueueRules {
    return this.#row.rules;
  }

  get paused(): boolean {
    return this.#row.paused;
  }

  count(state: number): number {
    return this.counts[state] as number;
  }

  waitingWith(priority: Int64): number {
    if (priorityProblem(this.rules, priority) !== undefined) return 0;
    return (
      (this.order.listOf(priority)?.size ?? 0) +
      (this.bundles.get(priority)?.size ?? 0) +
      (this.groups?.waitingWith(priority) ?? 0)
    );
  }

  /** The tasks that count towards `maxSize`. */
  get size(): number {
    return this.count(waiting) + this.count(delayed) + this.count(leased);
  }

  /** The work that workers still have to do. Planned tasks are not part of it yet. */
  get unfinishedCount(): number {
    return this.count(waiting) + this.count(leased) + this.retrying.size;
  }

  /** The number of waiting tasks that are not blocked by an earlier task in their group. */
  get unblockedCount(): number {
    return this.count(waiting) - (this.groups?.blockedCount ?? 0);
  }

  get isEmpty(): boolean {
    return this.size === 0 && this.count(dead) === 0;
  }

  /** Returns the next task to deliver, or 0 if there is none. */
  next(): number {
    const single = this.order.first();
    return this.groups?.next(single, this.rules.order === "lowest") ?? single;
  }

  bundledTask(number: number): BundledTask | undefined {
    for (const list of this.bundles.values()) {
      const task = list.find(number);
      if (task !== undefined) return task;
    }
    return undefined;
  }

  /** Indexes a task that has entered a state. The caller updates `counts`. */
  enter(state: number, priority: Int64, number: number): void {
    if (state === waiting) this.order.add(priority, number);
    else this.numbersIn(state).add(number);
  }

  /** Removes a task from the index of its previous state. The caller updates `counts`. */
  leave(state: number, priority: Int64, number: number): void {
    if (state === waiting) this.order.leave(priority, number);
    else this.numbersIn(state).delete(number);
  }

  /** Returns the lowest task number in the queue, or Infinity if the queue is empty. */
  lowest(): number {
    const { order, groups } = this;
    return [
      order.numbers.first,
      groups?.waiting.first ?? 0,
      this.#delayed.first,
      this.#leased.first,
      this.#dead.first,
    ].reduce((least, number) => (number === 0 ? least : Math.min(least, number)), Infinity);
  }

  /**
   * Calls `visit` for the waiting tasks with numbers above `after` and up to `upTo`, until it
   * returns false. Ungrouped tasks are visited in delivery order, and grouped tasks are merged in
   * by number.
   */
  walkWaiting(after: number, upTo: number, visit: (number: number) => boolean): void {
    this.#walkWaiting({ groupedAfter: after, afterIn: () => after, upTo }, visit);
  }

  /** Continues a walk of all waiting tasks after this one. A grouped task needs no `priority`. */
  resumeWalk(
    { number, priority }: { number: number; priority?: Int64 },
    visit: (number: number) => boolean,
  ): void {
    // Earlier priorities matter only for the grouped tasks that were merged into them.
    const from = this.groups?.waiting.size ? undefined : priority;
    let groupedAfter = number;
    let passedCount = 0;
    this.order.each((list) => {
      const bundled = this.bundles.get(list.priority)?.previousBelow(Infinity) ?? 0;
      const highest = Math.max(list.nthHighest(1), bundled);
      if (priority === undefined ? highest > number : list.priority === priority) return false;
      groupedAfter = Math.max(groupedAfter, highest);
      passedCount++;
      return true;
    }, from);
    const afterIn = (place: number): number => {
      if (place === passedCount) return number;
      return place < passedCount ? Infinity : 0;
    };
    this.#walkWaiting({ groupedAfter, from, afterIn, upTo: Infinity }, visit);
  }

  #walkWaiting(
    { groupedAfter, from, afterIn, upTo }: Walk,
    visit: (number: number) => boolean,
  ): void {
    let last = groupedAfter;
    let proceed = true;
    const visitGrouped = (until: number): boolean => {
      this.groups?.waiting.each(last, (number) => {
        if (number > until) return false;
        last = number;
        return (proceed = visit(number));
      });
      return proceed;
    };
    const visitUngrouped = (number: number): boolean =>
      number <= upTo && visitGrouped(number) && (proceed = visit(number));
    let place = 0;
    if (this.order.numbers.first <= upTo)
      this.order.each((list) => {
        this.#walkPriority(list, afterIn(place++), visitUngrouped);
        return proceed;
      }, from);
    if (proceed) visitGrouped(upTo);
  }

  /** Visits the tasks of a list and the bundled ones of its priority, by number. */
  #walkPriority(list: TaskList, after: number, visit: (number: number) => boolean): void {
    const bundled = this.bundles.get(list.priority);
    if (bundled === undefined) return void list.each(after, visit);
    let next = bundled.nextAbove(after);
    const visitBundled = (before: number): boolean => {
      for (; next < before; next = bundled.nextAbove(next)) if (!visit(next)) return false;
      return true;
    };
    if (list.each(after, (number) => visitBundled(number) && visit(number))) visitBundled(Infinity);
  }

  /** Visits a non-waiting state's tasks above `after`, by number, until `visit` returns false. */
  walk(state: number, after: number, visit: (number: number) => boolean): void {
    this.numbersIn(state).each(after, visit);
  }

  /** The sets that together hold the tasks of a state. */
  setsOf(state: number): SortedNumbers[] {
    if (state !== waiting) return [this.numbersIn(state)];
    const grouped = this.groups === undefined ? [] : [this.groups.waiting];
    return [this.order.numbers, ...grouped, ...this.bundles.values()];
  }

  /** The tasks of a state other than waiting. The caller must not change the set. */
  numbersIn(state: number): NumberSet {
    if (state === delayed) return this.#delayed;
    return state === leased ? this.#leased : this.#dead;
  }
}

export function orderOf(rules: QueueRules, heap: HeapMeter, tasks?: OrderedTasks): Order {
  const { implementation, priorityMin, priorityMax } = rules;
  if (implementation === "fifo") return new SingleOrder(heap, tasks);
  if (implementation === "range" && priorityMin !== null && priorityMax !== null)
    return new RangeOrder(rules.order, { min: priorityMin, max: priorityMax }, heap, tasks);
  return new PriorityOrder(rules.order, heap, tasks);
}

/** A {@link PriorityOrder} ignores the range, and may have too many lists to pass on quickly. */
function haveSameOrder(a: QueueRules, b: QueueRules): boolean {
  const ignoresRange = a.implementation === "priority" && b.implementation === "priority";
  return ignoresRange ? a.order === b.order : isSameType(a, b);
}
