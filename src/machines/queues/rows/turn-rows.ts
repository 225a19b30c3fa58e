/**
 * The turns of the groups of queues with `groupConcurrency` (`fair-groups.ts`). A group has a row
 * from its first delivery until it has no unfinished task, even if the queue loses that option
 * meanwhile. Rows exist from feature level 5 on.
 *
 *     key    f64 number of the queue, name of the group
 *     body   f64 turn, an operation number
 */
import { viewOf } from "../../../base/bytes.ts";
import { limits } from "../../../base/limits.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import type { TaskRows } from "./task-row.ts";

const tableId = 69;
const queueBytes = 8;
const bodyBytes = 8;

/** `turn` is 0 if the row was removed. */
type TurnListener = (queue: number, group: string, turn: number) => void;

/** Its methods name a group by the address of one of its tasks. */
export class TurnRows {
  readonly table: Table;
  readonly #tasks: TaskRows;
  readonly #key = Buffer.alloc(queueBytes + limits.taskGroupMaxBytes);
  readonly #keyView = viewOf(this.#key);

  constructor(state: State, tasks: TaskRows, onChange: TurnListener) {
    const table = (this.table = state.addMovableTable(tableId));
    this.#tasks = tasks;
    table.onChange = (before, after) => {
      const row = after === 0 ? before : after;
      const start = table.keyStart(row);
      const name = table.slab
        .buffer(row)
        .toString("utf8", start + queueBytes, table.bodyStart(row));
      onChange(table.slab.view(row).getFloat64(start, true), name, this.#turnAt(after));
    };
  }

  /** Returns 0 if the group has no turn. */
  of(task: number): number {
    if (this.table.count === 0) return 0;
    return this.#turnAt(this.table.find(this.#key, 0, this.#writeKey(task)));
  }

  put(task: number, turn: number): void {
    const { table } = this;
    const row = table.prepare(this.#key, 0, this.#writeKey(task), bodyBytes);
    table.slab.view(row).setFloat64(table.bodyStart(row), turn, true);
    table.put(row);
  }

  remove(task: number): void {
    this.table.remove(this.#key, 0, this.#writeKey(task));
  }

  #turnAt(row: number): number {
    return row === 0 ? 0 : this.table.f64(row, 0);
  }

  /** Returns the length of the key. */
  #writeKey(task: number): number {
    this.#keyView.setFloat64(0, this.#tasks.queueOf(task), true);
    return this.#tasks.copyGroup(task, this.#key, queueBytes);
  }
}
