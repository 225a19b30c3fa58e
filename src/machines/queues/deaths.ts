/**
 * Indexes dead tasks by their time of death, for `keepDead` and `onDead`. A death is *reported* once
 * a hook has succeeded for it, or was given up.
 *
 * A dead letter may be acknowledged before the hook of its former queue has run. So that queue keeps
 * a *copy* under a number of its own, with a delivery row and notes like any dead task. A task
 * that a keep rule or a push removes before its hook has ended becomes a copy under its old number.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import type { State } from "../../state/state.ts";
import { NumberSet, changeSet, numberSetBytes } from "../number-set.ts";
import { SortedRows, sortedRowsBytes } from "../sorted-rows.ts";
import type { QueueState } from "./queue.ts";
import type { Death, DeliveryRows } from "./rows/delivery-row.ts";
import type { QueueRules } from "./rows/queue-rules.ts";
import { isCounted, keepRuleIn, keepTimeOf } from "./rows/task-profile.ts";
import { TaskRows, taskReferences } from "./rows/task-row.ts";

export const deadCopyReferences = {
  ...taskReferences,
  id: 61,
  itemOf: () => "copy of a dead task for onDead",
};

/** Watchers of this task number wake when a death can be reported. */
export const anyDeath = -1;

interface DeathParts {
  readonly deliveries: DeliveryRows;
  /** Returns `undefined` for a deleted queue. */
  queueOf(number: number): QueueState | undefined;
  onReady(queue: string): void;
}

/** When a dead task or copy is due, and its number. */
type Deadline = readonly [dueMs: number, number: number];

const never: Deadline = [Infinity, 0];

export class Deaths {
  readonly copies: TaskRows;
  /** Rows of (time, number) for the next removal in each queue. */
  readonly removals: SortedRows;
  /** Rows of (end of a hook's lease or back-off, number). */
  readonly hookDeadlines: SortedRows;
  /** Rows of (time at which its own `keepDead.for` ends, number of a dead task). */
  readonly deadlines: SortedRows;
  /** The copies of removed tasks, by the number of their queue. */
  readonly removed: CountedMap<number, NumberSet>;
  /** Rows of (number of a dead letter, number of its copy). */
  readonly #copyNumbers: SortedRows;
  readonly #byQueue: CountedMap<number, QueueDeaths>;
  readonly #parts: DeathParts;

  constructor(state: State, parts: DeathParts) {
    this.#parts = parts;
    this.removals = new SortedRows(2, state.heap);
    this.hookDeadlines = new SortedRows(2, state.heap);
    this.deadlines = new SortedRows(2, state.heap);
    this.removed = new CountedMap(state.heap, numberSetBytes);
    this.#copyNumbers = new SortedRows(2, state.heap);
    this.#byQueue = new CountedMap(state.heap, 4 * sortedRowsBytes + 2 * numberSetBytes);
    this.copies = new TaskRows(state, deadCopyReferences.id);
    this.copies.table.onChange = (before, after) => {
      if (before !== 0) this.indexRow(this.copies, before, "delete");
      if (after !== 0) this.indexRow(this.copies, after, "add");
    };
  }

  *loaded(): Steps {
    yield* this.copies.table.eachInSteps((address) => this.indexRow(this.copies, address, "add"));
  }

  /** The numbers of the first tasks and copies whose hook can start. */
  ready(queue: number, maxCount: number): number[] {
    return this.#byQueue.get(queue)?.ready(maxCount) ?? [];
  }

  /** The task that died first. The queue must have a dead task. */
  oldest(queue: number): { diedAtMs: number; number: number } {
    const rows = must(this.#byQueue.get(queue)).oldest;
    return { diedAtMs: rows.first(), number: rows.first(1) };
  }

  /** Returns the counted task that died first, if the queue has at least `count`, or else 0. */
  firstBeyondCount(queue: number, count: number): number {
    return this.#byQueue.get(queue)?.firstBeyondCount(count) ?? 0;
  }

  /** Returns the number of the queue's copy of a dead letter, or 0. */
  copyOf(queue: number, task: number): number {
    let found = 0;
    this.#copyNumbers.each(task - 1, (letter, copy) => {
      if (letter === task && this.copies.queueOf(this.copies.find(copy)) === queue) found = copy;
      return letter === task;
    });
    return found;
  }

  /** Indexes a dead task or a copy, by default with its current delivery row. */
  indexRow(rows: TaskRows, task: number, change: "add" | "delete", delivery?: number): void {
    const { deliveries } = this.#parts;
    const number = rows.numberOf(task);
    const queue = rows.queueOf(task);
    const death = deliveries.deathAt(delivery ?? deliveries.find(number));
    let deaths = this.#byQueue.get(queue);
    if (deaths === undefined)
      this.#byQueue.set(queue, (deaths = new QueueDeaths(this.#byQueue.heap)));
    deaths.index(number, death, change);
    if (death.copyOf === 0) {
      const rule = keepRuleIn(rows.overridesOf(task), "dead");
      const dueMs = death.diedAtMs + keepTimeOf(rule);
      if (dueMs < Infinity) this.deadlines[change](dueMs, number);
      if (!isCounted(rule)) deaths.uncounted[change](number);
      else if (change === "add") deaths.noteCounted(death.diedAtMs);
    } else this.#copyNumbers[change](death.copyOf, number);
    if (death.copyOf === number) changeSet(this.removed, queue, change, number);
    if (death.hookUntilMs !== 0) this.hookDeadlines[change](death.hookUntilMs, number);
    const name = change === "add" && isReady(death) && this.#parts.queueOf(queue)?.name;
    if (name) this.#parts.onReady(name);
    this.planRemoval(queue);
    if (deaths.isEmpty) this.#byQueue.delete(queue);
  }

  /** Call after the queue was created, altered or deleted. */
  planRemoval(queue: number): void {
    const deaths = this.#byQueue.get(queue);
    if (deaths === undefined) return;
    if (deaths.planned[0] < Infinity) this.removals.delete(...deaths.planned);
    deaths.planned = deaths.nextRemoval(this.#parts.queueOf(queue)?.rules);
    if (deaths.planned[0] < Infinity) this.removals.add(...deaths.planned);
  }
}

/** One queue's deaths. Each is in one set of (time of death, number), and most need no more memory. */
class QueueDeaths {
  planned = never;
  /** The dead tasks that do not count towards the `count` of a task's own rule. */
  readonly uncounted: NumberSet;
  /** No counted task has died before this time. It spares a search the older uncounted ones. */
  #countedSinceMs = Infinity;
  readonly #untried: SortedRows;
  /** Their hook has started, but they are not reported yet. */
  readonly #tried: SortedRows;
  readonly #reported: SortedRows;
  readonly #copies: SortedRows;
  /** The tried deaths and the copies whose hook can start. */
  readonly #otherReady: NumberSet;

  constructor(heap: HeapMeter) {
    this.uncounted = new NumberSet(heap);
    this.#untried = new SortedRows(2, heap);
    this.#tried = new SortedRows(2, heap);
    this.#reported = new SortedRows(2, heap);
    this.#copies = new SortedRows(2, heap);
    this.#otherReady = new NumberSet(heap);
  }

  get isEmpty(): boolean {
    return this.#deadCount + this.#copies.size === 0;
  }

  get oldest(): SortedRows {
    return older(this.#reported, older(this.#untried, this.#tried));
  }

  index(number: number, death: Death, change: "add" | "delete"): void {
    const rows = this.#setOf(death);
    rows[change](death.diedAtMs, number);
    if (rows !== this.#untried && isReady(death)) this.#otherReady[change](number);
  }

  noteCounted(diedAtMs: number): void {
    this.#countedSinceMs = Math.min(this.#countedSinceMs, diedAtMs);
  }

  firstBeyondCount(count: number): number {
    const { uncounted } = this;
    if (this.#deadCount - uncounted.size < count) return 0;
    let [firstMs, first] = never;
    for (const rows of [this.#untried, this.#tried, this.#reported])
      rows.each(this.#countedSinceMs - 1, (diedAtMs, number) => {
        if (uncounted.nextAbove(number - 1) === number) return diedAtMs <= firstMs;
        if ((diedAtMs - firstMs || number - first) < 0) [firstMs, first] = [diedAtMs, number];
        return false;
      });
    this.#countedSinceMs = firstMs;
    return first;
  }

  ready(maxCount: number): number[] {
    const numbers = this.#otherReady.lowest(maxCount);
    this.#untried.each(0, (_, number) => numbers.length < maxCount && numbers.push(number) > 0);
    return numbers.sort((a, b) => a - b);
  }

  /** A spared task never pushes one of the newest `keepDeadCount` out. */
  nextRemoval(rules: QueueRules | undefined): Deadline {
    const sparedMs = rules?.onDead === true ? limits.onDeadWaitMaxMs : 0;
    const keptMs = rules?.keepDeadMs ?? Infinity;
    const keptCount = rules?.keepDeadCount ?? Infinity;
    const [reported, unreported] = [this.#reported, older(this.#untried, this.#tried)];
    // A task that died below feature level 4 is due for getting its time.
    const needsTimes = sparedMs > 0 || Math.min(keptMs, keptCount) < Infinity;
    if (needsTimes && unreported.first() === 0) return firstAfter(unreported, 0);
    const { oldest } = this;
    const keptMsIn = (rows: SortedRows): number =>
      (rows === oldest ? this.#deadCount : rows.size) > keptCount ? 0 : keptMs;
    return [
      firstAfter(reported, keptMsIn(reported)),
      firstAfter(unreported, Math.max(sparedMs, keptMsIn(unreported))),
      firstAfter(this.#copies, sparedMs),
    ].reduce((earliest, each) => (each[0] < earliest[0] ? each : earliest));
  }

  get #deadCount(): number {
    return this.#untried.size + this.#tried.size + this.#reported.size;
  }

  #setOf({ copyOf, isReported, hookStarts }: Death): SortedRows {
    if (copyOf !== 0) return this.#copies;
    if (isReported) return this.#reported;
    return hookStarts === 0 ? this.#untried : this.#tried;
  }
}

function isReady({ isReported, diedAtMs, hookUntilMs }: Death): boolean {
  return !isReported && diedAtMs !== 0 && hookUntilMs === 0;
}

/** The set with the earlier first death. */
function older(a: SortedRows, b: SortedRows): SortedRows {
  return b.size === 0 || (a.size > 0 && a.isAheadOf(b)) ? a : b;
}

/** Rounds up, so that one `due` operation removes the deaths of a whole second. */
function firstAfter(rows: SortedRows, keptMs: number): Deadline {
  if (rows.size === 0) return never;
  const dueMs = keptMs === 0 ? rows.first() : Math.ceil((rows.first() + keptMs) / 1_000) * 1_000;
  return [dueMs, rows.first(1)];
}
