/**
 * The groups of a queue without `groupConcurrency`. A group delivers one task at a time, oldest
 * first. It is in line while none of its tasks is leased and its oldest task is waiting. It gets a
 * new turn when a task ends, and the delivery row of the next task stores that turn.
 */
import { must } from "../../base/assert.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { type HeapMeter, mapEntryBytes, stringBytes } from "../../state/heap-meter.ts";
import { NumberSet, numberSetBytes } from "../number-set.ts";
import { leased, waiting } from "./rows/delivery-row.ts";
import { type TaskGroup, TaskGroups, absent } from "./task-groups.ts";

/** The numbers of the waiting, delayed and leased tasks of one group. */
class SerialGroup extends NumberSet implements TaskGroup {
  readonly name: string;
  waitingCount = 0;
  /** Above 1 only for the leases from before the queue lost its `groupConcurrency`. */
  leasedCount = 0;
  place = 0;
  priority: Int64 = 0;

  constructor(name: string, heap: HeapMeter) {
    super(heap);
    this.name = name;
  }

  get bytes(): number {
    return numberSetBytes + 40 + stringBytes(this.name) + mapEntryBytes;
  }
}

export class SerialGroups extends TaskGroups<SerialGroup> {
  get blockedCount(): number {
    return this.waiting.size - this.lineLength;
  }

  /** Returns the task that gets the group's turn when this one is removed, or 0 if none does. */
  successor(number: number, task: number): number {
    const holder = this.byLeased.get(number);
    const group = holder ?? this.named(must(this.tasks.groupOf(task)));
    if (group === undefined || group.size === 1) return 0;
    const isLastBlocker = holder
      ? group.leasedCount === 1
      : group.leasedCount === 0 && group.first === number;
    if (!isLastBlocker) return 0;
    return group.first === number ? group.nextAbove(number) : group.first;
  }

  blockerOf(number: number): number {
    const group = this.groupOfTask(number);
    if (group === undefined) return 0;
    const blocker = group.leasedCount > 0 ? this.newestLeased(group) : group.first;
    return blocker === number ? 0 : blocker;
  }

  changed(number: number, task: number, from: number, to: number): boolean {
    if (from === to) return false;
    const group = from === leased ? must(this.byLeased.get(number)) : this.groupFor(number, task);
    if (from === absent) group.add(number);
    const isBehind = number !== group.first && from !== leased && to !== leased;
    if (to === absent) group.delete(number);
    group.waitingCount += this.countWaiting(number, this.tasks.priorityOf(task), from, to);
    if (isBehind) return false;
    group.leasedCount += Number(to === leased) - Number(from === leased);
    if (from === leased) this.byLeased.delete(number);
    if (to === leased) this.byLeased.set(number, group);
    this.setPlace(group, 0);
    if (group.size > 0) return this.#maybeEnterLine(group);
    this.dropGroup(group);
    return false;
  }

  protected newGroup(name: string): SerialGroup {
    return new SerialGroup(name, this.heap);
  }

  #maybeEnterLine(group: SerialGroup): boolean {
    if (group.leasedCount > 0) return false;
    const { first } = group;
    const delivery = this.deliveries.find(first);
    if (this.deliveries.stateAt(delivery) !== waiting) return false;
    const place = this.deliveries.turnAt(delivery) || first;
    this.setPlace(group, place, this.tasks.priorityOf(this.tasks.find(first)));
    return true;
  }
}
