/**
 * The in-memory index of one queue's task groups. A group delivers one task at a time, oldest
 * first.
 *
 * A group is *in line* for delivery while none of its tasks is leased and its oldest task is
 * waiting. Its place in line is that task's turn (`delivery-row.ts`), or else the task's number.
 * Both are operation numbers, so groups can be compared directly with ungrouped tasks. The whole
 * index is derived from the rows.
 */
import { must } from "../../base/assert.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { CountedMap, type HeapMeter, mapEntryBytes, stringBytes } from "../../state/heap-meter.ts";
import { NumberSet, numberSetBytes } from "../number-set.ts";
import { type DeliveryRows, dead, leased, waiting } from "./rows/delivery-row.ts";
import type { Order } from "./order.ts";
import type { TaskRows } from "./rows/task-row.ts";

/**
 * The pseudo-state of a task before its push and after its removal. It equals `dead`, because dead
 * tasks do not belong to a group either.
 */
export const absent = dead;

/** The numbers of the waiting, delayed and leased tasks of one group. */
class TaskGroup extends NumberSet {
  readonly name: string;
  /** Its memory, with its entries by name and by place or lease. */
  readonly bytes: number;
  /** The leased task, or 0. */
  leased = 0;
  /** The group's place in line, or 0 while it is not in line. */
  place = 0;
  priority: Int64 = 0;

  constructor(name: string, heap: HeapMeter) {
    super(heap);
    this.name = name;
    this.bytes = numberSetBytes + 40 + stringBytes(name) + 2 * mapEntryBytes;
  }
}

export class TaskGroups {
  /** All waiting tasks that belong to a group, including those that are blocked. */
  readonly waiting: NumberSet;
  readonly #tasks: TaskRows;
  readonly #deliveries: DeliveryRows;
  #line: Order;
  readonly #heap: HeapMeter;
  readonly #byName = new Map<string, TaskGroup>();
  readonly #byPlace = new Map<number, TaskGroup>();
  /** Groups by their leased task, so that settling a task needs no lookup by name. */
  readonly #byLeased = new Map<number, TaskGroup>();
  /** How many waiting tasks have each priority other than 0, and their sum. */
  readonly #prioritized: CountedMap<Int64, number>;
  #prioritizedCount = 0;
  /** The group most recently seen at the front of the line. Its task is usually leased next. */
  #front: TaskGroup | undefined;

  constructor(
    rows: { readonly tasks: TaskRows; readonly deliveries: DeliveryRows },
    line: Order,
    heap: HeapMeter,
  ) {
    this.waiting = new NumberSet(heap);
    this.#prioritized = new CountedMap(heap, 0);
    this.#heap = heap;
    this.#tasks = rows.tasks;
    this.#deliveries = rows.deliveries;
    this.#line = line;
  }

  /** The memory of the index without groups. */
  get emptyBytes(): number {
    return 900 + this.#line.emptyBytes;
  }

  get count(): number {
    return this.#byName.size;
  }

  /** The number of waiting tasks that are blocked by another task in their group. */
  get blockedCount(): number {
    return this.waiting.size - this.#byPlace.size;
  }

  waitingWith(priority: Int64): number {
    if (priority === 0) return this.waiting.size - this.#prioritizedCount;
    return this.#prioritized.get(priority) ?? 0;
  }

  /** For a queue whose priorities have changed. Each group keeps its place. */
  replaceLine(replace: (line: Order) => Order): void {
    this.#line = replace(this.#line);
  }

  /** Chooses the next task to deliver: `single` (the first ungrouped task, or 0) or a group's. */
  next(single: number, lowestFirst: boolean): number {
    const group = this.#byPlace.get(this.#line.first());
    this.#front = group;
    if (group === undefined) return single;
    if (single === 0) return group.first;
    const priority = this.#tasks.priorityOf(this.#tasks.find(single));
    if (priority === group.priority) return single < group.place ? single : group.first;
    const isLower = priority < group.priority;
    return isLower === lowestFirst ? single : group.first;
  }

  /** Returns the task that gets the group's turn when this one is removed, or 0 if none does. */
  successor(number: number, task: number): number {
    const group = this.#byLeased.get(number) ?? this.#byName.get(must(this.#tasks.groupOf(task)));
    if (group === undefined || group.size === 1) return 0;
    if ((group.leased || group.first) !== number) return 0;
    return group.first === number ? group.nextAbove(number) : group.first;
  }

  /** Returns the task of its group that a waiting task has to wait for, or 0. */
  blockerOf(number: number): number {
    const task = this.#tasks.find(number);
    const name = task === 0 ? undefined : this.#tasks.groupOf(task);
    const group = name === undefined ? undefined : must(this.#byName.get(name));
    const blocker = group === undefined ? number : group.leased || group.first;
    return blocker === number ? 0 : blocker;
  }

  /** Records a task's state change. Returns whether its group has entered the line. */
  changed(number: number, task: number, from: number, to: number): boolean {
    if (from === to) return false;
    const group = from === leased ? must(this.#byLeased.get(number)) : this.#groupOf(number, task);
    if (from === absent) group.add(number);
    const isBehind = number !== group.first && from !== leased && to !== leased;
    if (to === absent) group.delete(number);
    if (from === waiting) this.waiting.delete(number);
    if (to === waiting) this.waiting.add(number);
    if (from === waiting || to === waiting) this.#countPriority(task, to === waiting ? 1 : -1);
    if (isBehind) return false;
    if (from === leased) {
      group.leased = 0;
      this.#byLeased.delete(number);
    } else if (to === leased) {
      group.leased = number;
      this.#byLeased.set(number, group);
    }
    this.#leaveLine(group);
    if (group.size > 0) return this.#maybeEnterLine(group);
    this.#byName.delete(group.name);
    this.#heap.bytes -= group.bytes;
    return false;
  }

  #countPriority(task: number, sign: 1 | -1): void {
    const priority = this.#tasks.priorityOf(task);
    if (priority === 0) return;
    this.#prioritizedCount += sign;
    const count = this.waitingWith(priority) + sign;
    if (count === 0) this.#prioritized.delete(priority);
    else this.#prioritized.set(priority, count);
  }

  #groupOf(number: number, task: number): TaskGroup {
    if (this.#front?.first === number) return this.#front;
    const name = must(this.#tasks.groupOf(task));
    let group = this.#byName.get(name);
    if (group === undefined) {
      group = new TaskGroup(name, this.#heap);
      this.#heap.bytes += group.bytes;
      this.#byName.set(name, group);
    }
    return group;
  }

  #leaveLine(group: TaskGroup): void {
    if (group.place === 0) return;
    this.#line.leave(group.priority, group.place);
    this.#byPlace.delete(group.place);
    group.place = 0;
  }

  #maybeEnterLine(group: TaskGroup): boolean {
    if (group.leased !== 0) return false;
    const { first } = group;
    const delivery = this.#deliveries.find(first);
    if (this.#deliveries.stateAt(delivery) !== waiting) return false;
    group.place = this.#deliveries.turnAt(delivery) || first;
    group.priority = this.#tasks.priorityOf(this.#tasks.find(first));
    this.#line.add(group.priority, group.place);
    this.#byPlace.set(group.place, group);
    return true;
  }
}
