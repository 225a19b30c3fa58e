/** Indexes of runs. Only the table's change hook updates them, so a rollback restores them too. */
import type { RunState } from "../../protocol/results/workflow-results.ts";
import { isOpenRun, runStates } from "../../protocol/verbs/workflow-fields.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import { NumberSet, numberSetBytes } from "../number-set.ts";
import { SortedRows, sortedRowsBytes } from "../sorted-rows.ts";
import type { IndexedRun } from "./run-row.ts";

/** The runs of one workflow. */
export interface RunsOfKind {
  readonly byState: Readonly<Record<RunState, NumberSet>>;
  /** Finished runs that still have their history, sorted by end time and number. */
  readonly histories: SortedRows;
  historiesBytes: number;
}

export class RunIndex {
  /** Runs that have ended, by expiry and number. */
  readonly expiries: SortedRows;
  /** Open runs by deadline and number. */
  readonly deadlines: SortedRows;
  /** Failed runs whose error was handled, by parent and number. */
  readonly handled: SortedRows;
  /** The totals of all workflows. */
  historiesCount = 0;
  historiesBytes = 0;
  readonly kindsWithHistories = new Set<number>();
  readonly #kinds: Map<number, RunsOfKind>;
  readonly #heap: HeapMeter;

  constructor(heap: HeapMeter) {
    this.expiries = new SortedRows(2, heap);
    this.deadlines = new SortedRows(2, heap);
    this.handled = new SortedRows(2, heap);
    this.#kinds = new CountedMap(heap, runStates.length * numberSetBytes + sortedRowsBytes);
    this.#heap = heap;
  }

  of(kind: number): RunsOfKind {
    let runs = this.#kinds.get(kind);
    if (runs === undefined) {
      const sets = Object.fromEntries(runStates.map((state) => [state, new NumberSet(this.#heap)]));
      const byState = sets as Record<RunState, NumberSet>;
      runs = { byState, histories: new SortedRows(2, this.#heap), historiesBytes: 0 };
      this.#kinds.set(kind, runs);
    }
    return runs;
  }

  enter(run: IndexedRun): void {
    const { number, kind, state, endedAtMs, expiresAtMs, deadlineAtMs, bytes } = run;
    if (deadlineAtMs > 0 && isOpenRun(state)) this.deadlines.add(deadlineAtMs, number);
    if (run.isHandled) this.handled.add(run.parent, number);
    const runs = this.of(kind);
    runs.byState[state].add(number);
    if (expiresAtMs > 0) this.expiries.add(expiresAtMs, number);
    if (bytes > 0) runs.histories.add(endedAtMs, number);
    if (bytes > 0) this.#countHistory(run, 1);
  }

  leave(run: IndexedRun): void {
    const { number, kind, state, endedAtMs, expiresAtMs, deadlineAtMs, bytes } = run;
    if (deadlineAtMs > 0 && isOpenRun(state)) this.deadlines.delete(deadlineAtMs, number);
    if (run.isHandled) this.handled.delete(run.parent, number);
    const runs = this.of(kind);
    runs.byState[state].delete(number);
    if (expiresAtMs > 0) this.expiries.delete(expiresAtMs, number);
    if (bytes > 0) runs.histories.delete(endedAtMs, number);
    if (bytes > 0) this.#countHistory(run, -1);
  }

  #countHistory({ kind, bytes }: IndexedRun, change: 1 | -1): void {
    const runs = this.of(kind);
    runs.historiesBytes += change * bytes;
    this.historiesBytes += change * bytes;
    this.historiesCount += change;
    if (runs.historiesBytes > 0) this.kindsWithHistories.add(kind);
    else this.kindsWithHistories.delete(kind);
  }

  /** The workflow must have no runs. */
  forget(kind: number): void {
    this.#kinds.delete(kind);
  }

  handledBy(parent: number): number[] {
    const children: number[] = [];
    this.handled.each(parent - 1, (of, child) => of === parent && children.push(child) > 0);
    return children;
  }

  /** The lowest number above `after` among the runs in these states; Infinity if none. */
  above(kind: number, states: readonly RunState[], after: number): number {
    const { byState } = this.of(kind);
    return states.reduce((low, state) => Math.min(low, byState[state].nextAbove(after)), Infinity);
  }

  /** The highest number below `before` among the runs in these states; 0 if none. */
  below(kind: number, states: readonly RunState[], before: number): number {
    const { byState } = this.of(kind);
    return states.reduce((high, state) => Math.max(high, byState[state].previousBelow(before)), 0);
  }
}
