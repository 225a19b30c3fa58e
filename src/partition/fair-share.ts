/**
 * Distributes a queue's tasks among the nodes that have waiters. The leader sees a new task first,
 * so its waiters would otherwise win every race.
 *
 * An empty pop from another node shows that it lost a race. For each loser, the winner yields one
 * later task: with waiters on three nodes, the leader takes one task and yields the next two. A
 * node stops yielding if there is a backlog, or if no other node takes the task within
 * `popYieldMs`.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

interface Debt {
  /** How many pops other nodes may win before this node pops again. */
  turns: number;
  /** Whether the last pop that received tasks was this node's. */
  hasWon: boolean;
  /** The number of {@link FairShare.asksEarly} calls since the last pop from another node. */
  uncontested: number;
  timer: Timer | undefined;
}

/**
 * Beyond this many queues, all debts are cleared, so that those of deleted queues do not pile up.
 */
const debtsMaxCount = 1_024;
/**
 * A node pops early after this many uncontested races. One in this many tasks is still left to a
 * race, so that new waiters on other nodes are noticed.
 */
const raceEveryCount = 8;

export class FairShare {
  readonly #clock: Clock;
  readonly #askAgain: (queue: string) => void;
  readonly #debts = new Map<string, Debt>();

  constructor(clock: Clock, askAgain: (queue: string) => void) {
    this.#clock = clock;
    this.#askAgain = askAgain;
  }

  /** Records that a waiter on this node received tasks. */
  won(queue: string): void {
    const debt = this.#debts.get(queue);
    if (debt !== undefined) {
      debt.hasWon = true;
      return;
    }
    if (this.#debts.size >= debtsMaxCount) this.#debts.clear();
    this.#debts.set(queue, { turns: 0, hasWon: true, uncontested: 0, timer: undefined });
  }

  /** Records that another node's pop received `count` tasks, and that `ready` tasks remain. */
  poppedElsewhere(queue: string, { count, ready }: { count: number; ready: number }): void {
    const debt = this.#debts.get(queue);
    if (debt === undefined) return;
    debt.uncontested = 0;
    if (count > 0) {
      debt.hasWon = false;
      if (debt.turns > 0) this.#lower(queue, debt, ready > 0 ? 0 : debt.turns - 1);
    } else if (debt.hasWon) debt.turns = Math.min(debt.turns + 1, limits.membersMaxCount - 1);
  }

  /** Whether this node yields the ready tasks to other nodes. If so, `askAgain` is called later. */
  yieldsToOthers(queue: string): boolean {
    const debt = this.#debts.get(queue);
    if (debt === undefined || debt.turns === 0) return false;
    debt.timer ??= this.#clock.after(limits.popYieldMs, () => this.#lower(queue, debt, 0));
    return true;
  }

  /** Whether this node may pop a task before the other nodes can know about it. */
  asksEarly(queue: string): boolean {
    const debt = this.#debts.get(queue);
    if (debt?.hasWon !== true || debt.turns > 0) return false;
    return ++debt.uncontested > raceEveryCount && debt.uncontested % raceEveryCount !== 0;
  }

  #lower(queue: string, debt: Debt, turns: number): void {
    debt.turns = turns;
    debt.timer?.cancel();
    debt.timer = undefined;
    this.#askAgain(queue);
  }
}
