/** The tasks that a search examines, in order of their numbers. */
import { HeapMeter } from "../../state/heap-meter.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { NumberSet, type SortedNumbers } from "../number-set.ts";
import { taskStates } from "./rows/delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

type Selection = Pick<RequestOf<"queue.peek">, "state" | "hasPriority">;

export class SearchedTasks {
  readonly #sets: readonly SortedNumbers[];
  /** Subsets of `#sets`. No index has the tasks with a priority, so they are a difference. */
  readonly #excluded: readonly SortedNumbers[];

  constructor(tables: QueueTables, queue: QueueState, { state, hasPriority }: Selection) {
    const plain = hasPriority === undefined ? [] : withoutPriority(tables, queue);
    const all = hasPriority === false ? plain : inState(tables, queue, state);
    this.#sets = hasPriority ? all.filter((set) => !plain.includes(set)) : all;
    this.#excluded = hasPriority ? plain.filter((set) => !all.includes(set)) : [];
  }

  /** The next task after `last`, which may be an excluded one. After the end, 0 or Infinity. */
  following(last: number, newest: boolean): number {
    return newest
      ? this.#sets.reduce((most, set) => Math.max(most, set.previousBelow(last)), 0)
      : this.#sets.reduce((least, set) => Math.min(least, set.nextAbove(last)), Infinity);
  }

  excludes(number: number): boolean {
    return this.#excluded.some((set) => set.nextAbove(number - 1) === number);
  }

  /** Moves the cursor `last` past `count` tasks. It counts whole blocks, and visits no task. */
  skip(last: number, newest: boolean, count: number): number {
    let low = newest ? 0 : last;
    let high = Math.max(low, this.following(newest ? last : Infinity, true));
    const total = this.#countBetween(low, high);
    if (count >= total) return newest ? 1 : high;
    // The wanted task is above `low`, up to `high`, and has this index among those tasks.
    let index = newest ? total - 1 - count : count;
    while (high - low > 1) {
      const middle = low + Math.floor((high - low) / 2);
      const lowerCount = this.#countBetween(low, middle);
      if (index < lowerCount) high = middle;
      else [low, index] = [middle, index - lowerCount];
    }
    return newest ? high + 1 : low;
  }

  #countBetween(after: number, max: number): number {
    const countIn = (sets: readonly SortedNumbers[]): number =>
      sets.reduce((sum, set) => sum + set.countBetween(after, max), 0);
    return countIn(this.#sets) - countIn(this.#excluded);
  }
}

function inState(
  tables: QueueTables,
  queue: QueueState,
  wanted: Selection["state"],
): SortedNumbers[] {
  const isWanted = (state: Selection["state"]): boolean => wanted === state || wanted === "any";
  const sets: (SortedNumbers | undefined)[] = taskStates.flatMap((name, state) =>
    isWanted(name) ? queue.setsOf(state) : [],
  );
  if (isWanted("dead")) sets.push(tables.deadLetters.get(queue.number));
  if (isWanted("done")) sets.push(tables.done.byQueue.get(queue.number));
  return sets.filter(hasNumbers);
}

/** The waiting tasks with priority 0. Only the grouped ones have to be visited. */
function withoutPriority({ tasks }: QueueTables, queue: QueueState): SortedNumbers[] {
  if (queue.waitingWith(0) === 0) return [];
  const { groups } = queue;
  let grouped = groups?.waiting;
  if (groups !== undefined && groups.waitingWith(0) < groups.waiting.size) {
    const some = (grouped = new NumberSet(new HeapMeter()));
    groups.waiting.each(0, (number) => {
      if (tasks.priorityOf(tasks.find(number)) === 0) some.add(number);
      return true;
    });
  }
  return [queue.order.listOf(0), queue.bundles.get(0), grouped].filter(hasNumbers);
}

function hasNumbers<Numbers extends SortedNumbers>(set: Numbers | undefined): set is Numbers {
  return set !== undefined && set.size > 0;
}
