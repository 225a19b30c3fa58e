/**
 * The groups of a queue with `groupConcurrency`. A group is in line while it has a waiting task and
 * fewer leases than that limit. Its delayed tasks play no part. Each delivery gives it a new turn,
 * which `turn-rows.ts` stores until the group has no unfinished task.
 */
import { must } from "../../base/assert.ts";
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { type HeapMeter, mapEntryBytes, stringBytes } from "../../state/heap-meter.ts";
import { type Order, TaskList, taskListBytes } from "./order.ts";
import { PriorityLists } from "./priority-lists.ts";
import { leased, waiting } from "./rows/delivery-row.ts";
import type { QueueRules } from "./rows/queue-rules.ts";
import type { TurnRows } from "./rows/turn-rows.ts";
import { type GroupRows, type TaskGroup, TaskGroups, absent } from "./task-groups.ts";

/** Most groups have one priority at a time, and need only one list. */
type WaitingTasks = TaskList | PriorityLists | undefined;

class FairGroup implements TaskGroup {
  readonly name: string;
  size = 0;
  waitingCount = 0;
  leasedCount = 0;
  /** An upper bound of the tasks that it may deliver now, and 0 only if there is none. */
  readyCount = 0;
  /** 0 before its first delivery. */
  turn: number;
  place = 0;
  priority: Int64 = 0;
  #waiting: WaitingTasks;

  constructor(name: string, turn: number) {
    this.name = name;
    this.turn = turn;
  }

  get bytes(): number {
    return 96 + stringBytes(this.name) + mapEntryBytes;
  }

  /** The waiting tasks of the priority that goes first. */
  get firstList(): TaskList | undefined {
    const lists = this.#waiting;
    return lists instanceof PriorityLists ? lists.firstList : lists;
  }

  get first(): number {
    return this.firstList?.first ?? 0;
  }

  add(number: number, priority: Int64, order: QueueOrder, heap: HeapMeter): void {
    if (this.#waiting === undefined) this.#replace(new TaskList(priority, heap), heap);
    else if (this.#waiting instanceof TaskList && this.#waiting.priority !== priority)
      this.#replace(new PriorityLists(order, heap, [this.#waiting]), heap);
    const lists = must(this.#waiting);
    if (lists instanceof TaskList) lists.add(number);
    else lists.add(priority, number);
  }

  /** Keeps no order of priorities beyond its need, because an aborted alter could outdate it. */
  delete(number: number, priority: Int64, heap: HeapMeter): void {
    const lists = must(this.#waiting);
    if (lists instanceof TaskList) {
      lists.delete(number);
      if (lists.size === 0) this.#replace(undefined, heap);
    } else {
      lists.leave(priority, number);
      if (lists.listsCount === 1) this.#replace(lists.releaseLists()[0], heap);
    }
  }

  clear(heap: HeapMeter): void {
    const lists = this.#waiting;
    for (const list of lists instanceof PriorityLists ? lists.releaseLists() : [lists])
      list?.clear();
    this.#replace(undefined, heap);
  }

  #replace(lists: WaitingTasks, heap: HeapMeter): void {
    heap.bytes += emptyBytesOf(lists) - emptyBytesOf(this.#waiting);
    this.#waiting = lists;
  }
}

export class FairGroups extends TaskGroups<FairGroup> {
  readonly #turns: TurnRows;
  #rules: QueueRules;
  /** The sum over all groups. */
  #readyCount = 0;

  constructor(
    rows: GroupRows & { readonly turns: TurnRows },
    line: Order,
    heap: HeapMeter,
    rules: QueueRules,
  ) {
    super(rows, line, heap);
    this.#turns = rows.turns;
    this.#rules = rules;
  }

  /**
   * The node sends a pop for the tasks that are not blocked. Without the second bound, each idle
   * worker would be sent one for the backlog of a group whose slots another pop is about to take.
   */
  get blockedCount(): number {
    return this.waiting.size - Math.min(this.#readyCount, this.lineLength * this.#limit);
  }

  /** After an alter. A group without leases is not affected by the limit. */
  setRules(rules: QueueRules): void {
    const keepsLimit = rules.groupConcurrency === this.#limit;
    this.#rules = rules;
    if (!keepsLimit) for (const group of this.byLeased.values()) this.#update(group);
  }

  blockerOf(number: number): number {
    const group = this.groupOfTask(number);
    return group === undefined || group.leasedCount < this.#limit ? 0 : this.newestLeased(group);
  }

  changed(number: number, task: number, from: number, to: number): boolean {
    if (from === to) return false;
    const group = from === leased ? must(this.byLeased.get(number)) : this.groupFor(number, task);
    const priority = this.tasks.priorityOf(task);
    group.size += Number(from === absent) - Number(to === absent);
    group.leasedCount += Number(to === leased) - Number(from === leased);
    group.waitingCount += this.countWaiting(number, priority, from, to);
    if (from === waiting) group.delete(number, priority, this.heap);
    if (to === waiting) group.add(number, priority, this.#rules.order, this.heap);
    if (from === leased) this.byLeased.delete(number);
    if (to === leased) this.byLeased.set(number, group);
    const { readyCount } = group;
    this.#update(group);
    if (group.size === 0) this.dropGroup(group);
    return group.readyCount > readyCount;
  }

  /** Records that the row of a group's turn has changed. */
  turnChanged(name: string, turn: number): void {
    const group = this.named(name);
    if (group === undefined) return;
    group.turn = turn;
    this.#update(group);
  }

  protected newGroup(name: string, task: number): FairGroup {
    return new FairGroup(name, this.#turns.of(task));
  }

  get #limit(): number {
    return must(this.#rules.groupConcurrency);
  }

  #update(group: FairGroup): void {
    const { leasedCount, waitingCount } = group;
    // Without leases all tasks count, so that a new limit need not visit the idle groups.
    const slots = leasedCount === 0 ? waitingCount : Math.max(0, this.#limit - leasedCount);
    const readyCount = Math.min(waitingCount, slots);
    this.#readyCount += readyCount - group.readyCount;
    group.readyCount = readyCount;
    if (readyCount === 0) return this.setPlace(group, 0);
    const { first, priority } = must(group.firstList);
    this.setPlace(group, group.turn || first, priority);
  }
}

function emptyBytesOf(lists: WaitingTasks): number {
  return lists instanceof TaskList ? taskListBytes : (lists?.emptyBytes ?? 0);
}
