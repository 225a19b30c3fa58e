/**
 * The histories and events of finished runs: when they move to disk, and when they are dropped
 * before their runs expire. The leader proposes the operations (`partition/history-duty.ts`).
 *
 *     a trim   f64 bytes to drop, oldest first, beside those that exceed `keepBytes`
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { type Operation, operationCodes } from "../../operation.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, hasFeature, isFull } from "../run-tables.ts";
import { isNeededByParent, offloadOperation } from "./offload-operation.ts";

/** The memory of a history on disk: its row, and its entries in two indexes. */
const offloadedMemoryBytes = 100;
/** Rows of small records take this many times their size. */
const rowsMemoryRatio = 1.5;

export class KeptHistories {
  readonly #tables: RunTables;
  /** The last parent that was found to need the results of its children. It is not replicated. */
  #checkedParent = 0;

  constructor(tables: RunTables) {
    this.#tables = tables;
  }

  /** The size of all histories and events, as `keepBytes` counts it. */
  get bytes(): number {
    return this.#tables.index.historiesBytes;
  }

  /** An estimate of the memory that dropping them would free. */
  get memoryBytes(): number {
    const { workflows, index } = this.#tables;
    return workflows.offloads
      ? index.historiesCount * offloadedMemoryBytes
      : this.bytes * rowsMemoryRatio;
  }

  /** The estimated size of the runs that can move to disk now. */
  get readyBytes(): number {
    return this.#tables.offloadQueue.readyBytes;
  }

  /**
   * Takes a run that has just finished, and drops the oldest histories beyond `keepBytes`. That may
   * be more than the run has added, so that a lowered limit is eventually reached too. A full
   * partition keeps no histories, or the end of a run would free nothing.
   */
  add(run: RunRow, resultLength: number): void {
    const { workflows, index, offloadQueue } = this.#tables;
    if (workflows.offloads)
      offloadQueue.put(run.number, { parent: 0, bytes: run.bytes + resultLength });
    const needsRoom = isFull(this.#tables);
    let rows = run.recordsCount + limits.sweepMaxRows;
    let bytes = run.extension.outputKey === 0 ? 0 : run.bytes;
    while (rows > 0 || bytes > 0) {
      const oldest = this.#nextToDrop(run.kind, run.endedAtMs, needsRoom);
      if (oldest === undefined) return;
      const before = index.historiesBytes;
      rows -= this.#drop(oldest);
      bytes -= before - index.historiesBytes;
    }
  }

  /** For a finished run that is removed. The caller removes its events. */
  remove(run: RunRow): void {
    this.#dropRecords(run);
    this.#tables.offloaded.removeResult(run.number);
    this.#tables.offloadQueue.remove(run.number);
  }

  /** Write it before the state changes. `undefined` if there is nothing to move. */
  offloadOperation(
    entryMaxBytes: number,
    { checksParents } = { checksParents: true },
  ): Operation | undefined {
    const runs = checksParents ? this.#releasedChildren() : [];
    this.#tables.offloadQueue.index.each(
      -1,
      (parent, run) => parent === 0 && runs.push(run) < limits.sweepMaxRows,
    );
    return runs.length === 0 ? undefined : offloadOperation(this.#tables, runs, entryMaxBytes);
  }

  /** `undefined` if it would drop nothing at this log time. */
  trimOperation(bytes: number, nowMs: number): Operation | undefined {
    if (this.#oldestToDrop(nowMs, bytes > 0) === undefined) return undefined;
    return { code: operationCodes.workflowTrim, slot: 0, encode: (writer) => writer.f64(bytes) };
  }

  /** Applies one slice of a trim. Returns whether it was cut short. */
  trim(bytes: number, nowMs: number): boolean {
    const maxBytes = this.bytes - bytes;
    for (let rows = 0; rows < limits.offloadMaxRows;) {
      const oldest = this.#oldestToDrop(nowMs, this.bytes > maxBytes);
      if (oldest === undefined) return false;
      // The search has read a row of every workflow.
      rows += this.#tables.index.kindsWithHistories.size + this.#drop(oldest);
    }
    return true;
  }

  /** The children whose results can now leave memory. Each call checks a slice of the parents. */
  #releasedChildren(): number[] {
    const { offloadQueue, runs } = this.#tables;
    const children: number[] = [];
    let after = this.#checkedParent;
    let checks = 0;
    let isAtEnd = false;
    while (!isAtEnd && checks < limits.sweepMaxRows)
      isAtEnd = offloadQueue.index.each(after, (parent, child) => {
        const isNeeded = isNeededByParent(this.#tables, must(runs.get(child)));
        // Its further children have started later, so it needs them too.
        if (isNeeded) after = parent;
        else children.push(child);
        return ++checks < limits.sweepMaxRows && !isNeeded;
      });
    this.#checkedParent = isAtEnd ? 0 : after;
    return children;
  }

  /** The order of the workflows differs between replicas, so the number decides a tie. */
  #oldestToDrop(nowMs: number, needsRoom: boolean): RunRow | undefined {
    const runs = [...this.#tables.index.kindsWithHistories].flatMap(
      (kind) => this.#nextToDrop(kind, nowMs, needsRoom) ?? [],
    );
    return runs.sort((a, b) => a.endedAtMs - b.endedAtMs || a.number - b.number)[0];
  }

  /**
   * Readers learn of a run's last events only at its end, so those stay for a moment. `keepBytes`
   * also spares the events of the newest run, which `eventsBytes` bounds.
   */
  #nextToDrop(kind: number, nowMs: number, needsRoom: boolean): RunRow | undefined {
    const { workflows, runs, index } = this.#tables;
    const { histories, historiesBytes } = index.of(kind);
    if (historiesBytes <= (needsRoom ? 0 : workflows.settings(kind).keepBytes)) return undefined;
    const oldest = must(runs.get(histories.first(1)));
    if (oldest.recordsCount > 0) return oldest;
    const mayHaveReaders = nowMs < oldest.endedAtMs + limits.finishedEventsKeepMs;
    return mayHaveReaders || (histories.size === 1 && !needsRoom) ? undefined : oldest;
  }

  /** Drops the history, or else the events; below level 4, both. Returns the number of rows. */
  #drop(run: RunRow): number {
    const { runs, output } = this.#tables;
    const sparesEvents = run.recordsCount > 0 && hasFeature(this.#tables, "keptHistories");
    const eventRows = sparesEvents ? 0 : output.drop(run);
    this.#dropRecords(run);
    runs.put({ ...run, recordsCount: 0, bytes: output.countsOf(run)?.bytes ?? 0 });
    return run.recordsCount + eventRows;
  }

  #dropRecords({ number, recordsCount }: RunRow): void {
    const { offloaded, sessions } = this.#tables;
    sessions.records.drop(number, offloaded.removeParts(number), recordsCount);
  }
}
