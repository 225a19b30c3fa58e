/**
 * Spreads the tasks of a queue over the nodes that have waiters. The leader sees a new task first,
 * so its waiters would win every race.
 *
 * Another node's empty pop shows a lost race. For each loser, the winner leaves one later task to
 * the others: with waiters at three nodes, the leader takes one task and passes twice. A backlog
 * ends the passing, as does a task that nobody takes within `popYieldMs`.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

interface Debt {
  /** Pops that other nodes may win before this node asks again. */
  turns: number;
  /** The last pop that got tasks was this node's. */
  hasWon: boolean;
  /** Calls of {@link FairShare.asksEarly} since the last pop of another node. */
  uncontested: number;
  timer: Timer | undefined;
}

/** Beyond so many queues all debts are forgotten; deleted queues leave theirs behind. */
const debtsMaxCount = 1_024;
/**
 * A node asks early after so many races without a rival. One of so many tasks still goes to a race,
 * so that new waiters of other nodes are seen.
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

  /** A waiter of this node got tasks. */
  won(queue: string): void {
    const debt = this.#debts.get(queue);
    if (debt !== undefined) {
      debt.hasWon = true;
      return;
    }
    if (this.#debts.size >= debtsMaxCount) this.#debts.clear();
    this.#debts.set(queue, { turns: 0, hasWon: true, uncontested: 0, timer: undefined });
  }

  /** A pop of another node got `count` tasks, and left `ready` ones. */
  poppedElsewhere(queue: string, { count, ready }: { count: number; ready: number }): void {
    const debt = this.#debts.get(queue);
    if (debt === undefined) return;
    debt.uncontested = 0;
    if (count > 0) {
      debt.hasWon = false;
      if (debt.turns > 0) this.#lower(queue, debt, ready > 0 ? 0 : debt.turns - 1);
    } else if (debt.hasWon) debt.turns = Math.min(debt.turns + 1, limits.membersMaxCount - 1);
  }

  /** Whether the ready tasks are left to other nodes. If so, `askAgain` follows. */
  passes(queue: string): boolean {
    const debt = this.#debts.get(queue);
    if (debt === undefined || debt.turns === 0) return false;
    debt.timer ??= this.#clock.after(limits.popYieldMs, () => this.#lower(queue, debt, 0));
    return true;
  }

  /** Whether this node may ask for a task before the others can know of it. */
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
