/**
 * `keepFailed`: finds the failed runs to remove, oldest first (feature level 4). The deadlines follow
 * from the times of the failures and today's setting, so a new setting also covers earlier failures.
 *
 * A run that is still needed when its turn comes is marked as *spared*, and no longer counts. A retry
 * or a cancel removes the mark, and so does the end or restart of its parent.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { notUndoneHeading } from "../../protocol/reason.ts";
import { isFinished } from "../../protocol/verbs/workflow-fields.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { CountedMap, type HeapMeter } from "../../state/heap-meter.ts";
import { SortedRows, sortedRowsBytes } from "../sorted-rows.ts";
import type { RunNotes } from "./run-notes.ts";
import type { IndexedRun, RunRow, RunRows } from "./run-row.ts";
import type { WorkflowRows } from "./workflow-rows.ts";

interface Removal {
  readonly atMs: number;
  readonly number: number;
}

interface FailedTables {
  readonly workflows: WorkflowRows;
  readonly runs: RunRows;
  readonly notes: RunNotes;
}

export class FailedRuns {
  /** By kind: the failed runs that are not spared, by end time and number. No set is empty. */
  readonly #byKind: Map<number, SortedRows>;
  /** By parent and number. */
  readonly #spared: SortedRows;
  readonly #tables: FailedTables;
  readonly #heap: HeapMeter;
  #next: Removal | undefined;

  constructor(heap: HeapMeter, tables: FailedTables) {
    this.#byKind = new CountedMap(heap, sortedRowsBytes);
    this.#spared = new SortedRows(2, heap);
    this.#tables = tables;
    this.#heap = heap;
    tables.workflows.onChange = () => (this.#next = undefined);
  }

  /** Only the change hook of the runs calls this, so a rollback restores the indexes too. */
  index({ number, kind, parent, endedAtMs, isSpared }: IndexedRun, change: "add" | "delete"): void {
    if (isSpared) return this.#spared[change](parent, number);
    const failed = this.#byKind.get(kind) ?? new SortedRows(2, this.#heap);
    failed[change](endedAtMs, number);
    if (failed.size > 0) this.#byKind.set(kind, failed);
    else this.#byKind.delete(kind);
    this.#next = undefined;
  }

  nextDue(): number {
    return (this.#next ??= this.#nextRemoval()).atMs;
  }

  /** The run whose turn comes at {@link nextDue}. The caller removes or spares it. */
  due(): RunRow {
    return must(this.#tables.runs.get((this.#next ?? this.#nextRemoval()).number));
  }

  /** For a run that finishes, restarts or is removed. Returns the number of rows changed. */
  releaseChildren({ number }: RunRow): number {
    if (this.#spared.size === 0) return 0;
    const { runs } = this.#tables;
    const children: number[] = [];
    this.#spared.each(number - 1, (parent, child) => parent === number && children.push(child) > 0);
    for (const child of children) runs.put({ ...must(runs.get(child)), isSpared: false });
    return children.length;
  }

  /** What the removal of a failed run would lose or double, as far as its row shows. */
  whySpared(run: RunRow): string | undefined {
    const { runs, notes, workflows } = this.#tables;
    const parent = runs.get(run.parent);
    // Its retry would start the child anew, and its cancel would not undo the child's steps.
    if (parent !== undefined && !isFinished(parent) && parent.restarts === run.parentRestarts)
      return `${runText({ workflow: workflows.nameOf(parent.kind), id: parent.id })} may still retry or cancel it`;
    if (run.cancelRequested || notes.outcome(run)?.includes(notUndoneHeading))
      return "its undo is incomplete; follow the advice in its error, or remove it";
    if (run.signalsCount > 0)
      return "it has unconsumed signals; retry it, or drop them by a cancel or remove";
    return undefined;
  }

  /** The order of the kinds differs between replicas, so the run's number breaks a tie. */
  #nextRemoval(): Removal {
    const { failedKeepMinMs: stepMs } = limits;
    let next = { atMs: Infinity, number: 0 };
    for (const [kind, failed] of this.#byKind) {
      const { keepFailedMs = Infinity, keepFailedCount = Infinity } =
        this.#tables.workflows.settings(kind);
      const keptMs = Math.max(stepMs, failed.size > keepFailedCount ? 0 : keepFailedMs);
      // One operation removes the failures of a whole step.
      const atMs = Math.ceil((failed.first() + keptMs) / stepMs) * stepMs;
      const number = failed.first(1);
      if (atMs < next.atMs || (atMs === next.atMs && number < next.number)) next = { atMs, number };
    }
    return next;
  }
}
