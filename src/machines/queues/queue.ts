/** A queue in memory: its row, task counts and order. All can be rebuilt from the tables. */
import type { Int64 } from "../../protocol/requests.ts";
import { NumberSet } from "../number-set.ts";
import { dead, delayed, leased, waiting } from "./delivery-row.ts";
import type { Order } from "./order.ts";
import { PriorityOrder } from "./priority-order.ts";
import type { QueueRow } from "./queue-row.ts";
import type { QueueRules } from "./queue-rules.ts";
import { RangeOrder } from "./range-order.ts";
import { SingleOrder } from "./single-order.ts";
import type { TaskGroups } from "./task-groups.ts";

export class QueueState {
  readonly number: number;
  readonly nameBytes: Buffer;
  readonly name: string;
  #row: QueueRow;
  /** It has no row any more: its tasks are dropped, slice by slice. */
  gone = false;
  /** By state. */
  readonly counts: number[] = [0, 0, 0, 0];
  /** Payloads of all its tasks. */
  payloadBytes = 0;
  /**
   * The log time at which it last got a task to offer, had a limit lifted, or ended a lease. Not
   * part of the state: a loaded queue begins at the time of its checkpoint.
   */
  offeredSinceMs = 0;
  /** The waiting tasks without a group. */
  readonly order: Order;
  /** Made for its first task with a group. */
  groups: TaskGroups | undefined;
  readonly #delayed = new NumberSet();
  readonly #leased = new NumberSet();
  readonly #dead = new NumberSet();

  constructor(row: QueueRow) {
    this.#row = row;
    this.number = row.number;
    this.nameBytes = row.name;
    this.name = row.name.toString("latin1");
    this.order = orderOf(row.rules);
  }

  get row(): QueueRow {
    return this.#row;
  }

  /** Takes an altered row; type, order and priority range never change. */
  set row(row: QueueRow) {
    this.#row = row;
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

  /** The tasks that count towards `maxSize`. */
  get size(): number {
    return this.count(waiting) + this.count(delayed) + this.count(leased);
  }

  /** Waiting tasks that no earlier task of their group holds back. */
  get unblockedCount(): number {
    return this.count(waiting) - (this.groups?.blockedCount ?? 0);
  }

  get isEmpty(): boolean {
    return this.size === 0 && this.count(dead) === 0;
  }

  /** The task that is handed out next, or 0. */
  next(): number {
    const single = this.order.first();
    return this.groups?.next(single, this.rules.order === "lowest") ?? single;
  }

  /** A task came into a state. `counts` are the caller's. */
  enter(state: number, priority: Int64, number: number): void {
    if (state === waiting) this.order.add(priority, number);
    else this.#numbersIn(state).add(number);
  }

  /** A task left a state. `counts` are the caller's. */
  leave(state: number, priority: Int64, number: number): void {
    if (state === waiting) this.order.leave(priority, number);
    else this.#numbersIn(state).delete(number);
  }

  /** The lowest number of all its tasks; Infinity: it has none. */
  lowest(): number {
    const { order, groups } = this;
    return [
      order.lowest(),
      groups?.waiting.first ?? 0,
      this.#delayed.first,
      this.#leased.first,
      this.#dead.first,
    ].reduce((least, number) => (number === 0 ? least : Math.min(least, number)), Infinity);
  }

  /**
   * Calls `visit` for the waiting tasks with numbers above `after` and up to `upTo`, until it
   * returns false. Tasks without a group come in the order of delivery; the others are merged in by
   * number.
   */
  walkWaiting(after: number, upTo: number, visit: (number: number) => boolean): void {
    let last = after;
    let goesOn = true;
    const visitGrouped = (until: number): boolean => {
      this.groups?.waiting.each(last, (number) => {
        if (number > until) return false;
        last = number;
        return (goesOn = visit(number));
      });
      return goesOn;
    };
    this.#walkSingle(after, upTo, (number) => visitGrouped(number) && (goesOn = visit(number)));
    if (goesOn) visitGrouped(upTo);
  }

  #walkSingle(after: number, upTo: number, visit: (number: number) => boolean): void {
    if (this.order.lowest() > upTo) return;
    this.order.each((fifo) => {
      let goesOn = true;
      fifo.each(after, (number) => {
        if (number > upTo) return false;
        goesOn = visit(number);
        return goesOn;
      });
      return goesOn;
    });
  }

  /** Visits a non-waiting state's tasks above `after`, by number, until `visit` returns false. */
  walk(state: number, after: number, visit: (number: number) => boolean): void {
    this.#numbersIn(state).each(after, visit);
  }

  #numbersIn(state: number): NumberSet {
    if (state === delayed) return this.#delayed;
    return state === leased ? this.#leased : this.#dead;
  }
}

export function orderOf(rules: QueueRules): Order {
  const { implementation, priorityMin, priorityMax } = rules;
  if (implementation === "fifo") return new SingleOrder();
  if (implementation === "range" && priorityMin !== null && priorityMax !== null)
    return new RangeOrder(rules.order, { min: priorityMin, max: priorityMax });
  return new PriorityOrder(rules.order);
}
