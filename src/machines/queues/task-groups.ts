/**
 * The in-memory index of one queue's task groups. It is derived from the rows.
 *
 * Groups that can deliver a task wait in a *line*, ordered by the priority of that task and then by
 * their *place*. The place is the group's turn, or else the number of the task. Both are operation
 * numbers, so groups can be compared directly with ungrouped tasks. `serial-groups.ts` and
 * `fair-groups.ts` decide when a group is in line, and when it gets a new turn.
 */
import { must } from "../../base/assert.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet } from "../number-set.ts";
import { PlaceMap, placeMapBytes } from "./place-map.ts";
import { type DeliveryRows, dead, waiting } from "./rows/delivery-row.ts";
import type { Order } from "./order.ts";
import type { TaskRows } from "./rows/task-row.ts";

/**
 * The pseudo-state of a task before its push and after its removal. It equals `dead`, because dead
 * tasks do not belong to a group either.
 */
export const absent = dead;

export interface TaskGroup {
  readonly name: string;
  /** Its memory without tasks, including its entries in the index. */
  readonly bytes: number;
  /** The task that it delivers next. */
  readonly first: number;
  /** The number of its waiting, delayed and leased tasks. */
  readonly size: number;
  readonly waitingCount: number;
  readonly leasedCount: number;
  /** Its place in line, or 0 while it is not in line. */
  place: number;
  /** The priority with which it has entered the line. */
  priority: Int64;
  /** Frees the memory of its tasks. */
  clear(heap: HeapMeter): void;
}

export interface GroupRows {
  readonly tasks: TaskRows;
  readonly deliveries: DeliveryRows;
}

export abstract class TaskGroups<Group extends TaskGroup = TaskGroup> {
  /** All waiting tasks that belong to a group, including those that are blocked. */
  readonly waiting: NumberSet;
  protected readonly tasks: TaskRows;
  protected readonly deliveries: DeliveryRows;
  protected readonly heap: HeapMeter;
  /** Groups by their leased tasks, so that settling a task needs no lookup by name. */
  protected readonly byLeased = new Map<number, Group>();
  readonly #byName = new Map<string, Group>();
  readonly #byPlace: PlaceMap<Group>;
  #line: Order;
  /** How many waiting tasks have each priority other than 0, and their sum. */
  readonly #prioritized: CountedMap<Int64, number>;
  #prioritizedCount = 0;
  /** The group most recently seen at the front of the line. Its task is usually leased next. */
  #front: Group | undefined;

  constructor(rows: GroupRows, line: Order, heap: HeapMeter) {
    this.waiting = new NumberSet(heap);
    this.#prioritized = new CountedMap(heap, 0);
    this.heap = heap;
    this.#byPlace = new PlaceMap(heap);
    this.tasks = rows.tasks;
    this.deliveries = rows.deliveries;
    this.#line = line;
  }

  /** The memory of the index without groups. */
  get emptyBytes(): number {
    return 700 + placeMapBytes + this.#line.emptyBytes;
  }

  /** The number of groups with unfinished tasks. */
  get count(): number {
    return this.#byName.size;
  }

  get all(): Iterable<TaskGroup> {
    return this.#byName.values();
  }

  /** How many of the waiting tasks are certain to be held back by other tasks of their groups. */
  abstract get blockedCount(): number;

  /** Returns the task of its group that a waiting task has to wait for, or 0. */
  abstract blockerOf(number: number): number;

  /** Records a task's state change. Returns whether its group can deliver more tasks than before. */
  abstract changed(number: number, task: number, from: number, to: number): boolean;

  waitingWith(priority: Int64): number {
    if (priority === 0) return this.waiting.size - this.#prioritizedCount;
    return this.#prioritized.get(priority) ?? 0;
  }

  /** Whether the unfinished task at this address is the only one of its group. */
  isOnlyTask(number: number, task: number): boolean {
    return (this.byLeased.get(number) ?? this.groupFor(number, task)).size === 1;
  }

  /** Frees all memory of the index, which must not be used again. */
  discard(): void {
    for (const group of this.#byName.values()) {
      this.setPlace(group, 0);
      group.clear(this.heap);
      this.heap.bytes -= group.bytes;
    }
    this.waiting.clear();
    this.#prioritized.clear();
    this.heap.bytes -= this.emptyBytes;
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
    const priority = this.tasks.priorityOf(this.tasks.find(single));
    if (priority === group.priority) return single < group.place ? single : group.first;
    const isLower = priority < group.priority;
    return isLower === lowestFirst ? single : group.first;
  }

  /** `task` is the address of its first task. */
  protected abstract newGroup(name: string, task: number): Group;

  /** The number of groups in line. */
  protected get lineLength(): number {
    return this.#byPlace.size;
  }

  protected named(name: string): Group | undefined {
    return this.#front?.name === name ? this.#front : this.#byName.get(name);
  }

  /** Returns the group of an unfinished task, or `undefined` if it has none. */
  protected groupOfTask(number: number): Group | undefined {
    const task = this.tasks.find(number);
    return task !== 0 && this.tasks.isGrouped(task) ? this.groupFor(number, task) : undefined;
  }

  /** Returns the task of the group that was leased last, or 0. If that hangs, they all do. */
  protected newestLeased(group: Group): number {
    const { deliveries } = this;
    const leaseOf = (task: number): number => deliveries.leaseAt(deliveries.find(task));
    let newest = 0;
    for (const [task, holder] of this.byLeased)
      if (holder === group && (newest === 0 || leaseOf(task) > leaseOf(newest))) newest = task;
    return newest;
  }

  /** Returns the group of the task at this address, and creates it if needed. */
  protected groupFor(number: number, task: number): Group {
    if (this.#front?.first === number) return this.#front;
    const name = must(this.tasks.groupOf(task));
    let group = this.#byName.get(name);
    if (group === undefined) {
      group = this.newGroup(name, task);
      this.heap.bytes += group.bytes;
      this.#byName.set(name, group);
    }
    return group;
  }

  /** The group must have no task, and must have left the line. */
  protected dropGroup(group: Group): void {
    this.#byName.delete(group.name);
    if (this.#front === group) this.#front = undefined;
    this.heap.bytes -= group.bytes;
  }

  /** Returns by how much the change increases the number of waiting tasks. */
  protected countWaiting(number: number, priority: Int64, from: number, to: number): number {
    if (from !== waiting && to !== waiting) return 0;
    const sign = to === waiting ? 1 : -1;
    if (to === waiting) this.waiting.add(number);
    else this.waiting.delete(number);
    if (priority === 0) return sign;
    this.#prioritizedCount += sign;
    const count = this.waitingWith(priority) + sign;
    if (count === 0) this.#prioritized.delete(priority);
    else this.#prioritized.set(priority, count);
    return sign;
  }

  /** Moves a group to a place in line, or out of the line if `place` is 0. */
  protected setPlace(group: Group, place: number, priority: Int64 = 0): void {
    if (group.place === place && group.priority === priority) return;
    if (group.place !== 0) {
      this.#line.leave(group.priority, group.place);
      this.#byPlace.delete(group.place);
    }
    group.place = place;
    group.priority = priority;
    if (place === 0) return;
    this.#line.add(priority, place);
    this.#byPlace.set(place, group);
  }
}
